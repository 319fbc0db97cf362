"""MediaWiki, whose search rests on triggers and text search."""

import json
from pathlib import Path
from typing import Any
from urllib.parse import urlencode
from urllib.request import ProxyHandler, build_opener

from harness import Job, Program, expect, free_port, wait_until
from registries import add_to_system, unpack_from_debian

VERSION = "1.39"
ROOT = "usr/share/mediawiki"
# Debian's defaults write to /var.
SETTINGS = """
$wgCacheDirectory = __DIR__ . '/cache';
$wgDBerrorLog = __DIR__ . '/database-errors.log';
$wgDebugLogGroups = [];
$wgShowExceptionDetails = true;
$wgPingback = false;
$wgEnableEmail = false;
$wgJobRunRate = 0;
"""


def install(home: Path) -> None:
    unpack_from_debian(home, f"mediawiki=1:{VERSION}.*", f"mediawiki-classes=1:{VERSION}.*")
    add_to_system("php-cli", "php-intl", "php-mbstring", "php-pgsql", "php-xml")


def maintain(job: Job, script: str, *arguments: str | int | Path, stdin: str = "") -> str:
    return job.run("php", job.home / ROOT / f"maintenance/{script}.php", *arguments, stdin=stdin)


def ask(port: int, **parameters: str) -> Any:
    query = urlencode({"action": "query", "format": "json", **parameters})
    with build_opener(ProxyHandler({})).open(f"http://127.0.0.1:{port}/api.php?{query}", timeout=120) as response:
        answer = json.load(response)
    expect("the error of the API", answer.get("error"), None)
    return answer["query"]


def titles(port: int, listing: str, **parameters: str) -> list[str]:
    return [page["title"] for page in ask(port, list=listing, **parameters)[listing]]


def run(job: Job) -> None:
    database, port = job.database, free_port()
    maintain(job, "install", "--dbtype", "postgres", "--dbserver", database.host, "--dbport", database.port,
             "--dbname", database.dbname, "--dbuser", database.user, "--dbpass", database.password,
             "--installdbuser", database.user, "--installdbpass", database.password, "--confpath", job.work,
             "--server", f"http://127.0.0.1:{port}", "--scriptpath", "", "--pass", "a-long-test-phrase", "Orchard", "Admin")
    settings = job.work / "LocalSettings.php"
    settings.write_text(settings.read_text() + SETTINGS)
    job.environment["MW_CONFIG_FILE"] = str(settings)
    maintain(job, "update", "--quick")

    for title, text in [("Template:Fruit", "A fruit."), ("Apple", "{{Fruit}} It grows."), ("Pear", "Not an [[Apple]]."),
                        ("Apple", "{{Fruit}} It ripens in autumn."), ("Template:Fruit", "A fruit. [[Category:Fruit]]")]:
        maintain(job, "edit", "--user", "Admin", title, stdin=text)
    maintain(job, "runJobs")
    expect("the jobs that are left", maintain(job, "showJobs").strip(), "0")

    with job.background("php", "-S", f"127.0.0.1:{port}", "-t", job.home / ROOT) as server:
        wait_until("PHP serves", lambda: "started" in (job.work / "background-0.log").read_text(), server)
        expect("the search", titles(port, "search", srsearch="ripening", srwhat="text"), ["Apple"])
        expect("the links to Apple", titles(port, "backlinks", bltitle="Apple"), ["Pear"])
        # Only a job can have put Apple there.
        expect("the category", titles(port, "categorymembers", cmtitle="Category:Fruit", cmnamespace="0"), ["Apple"])
        expect("the recent edits", titles(port, "recentchanges", rctype="edit"), ["Template:Fruit", "Apple"])
    errors = job.work / "database-errors.log"
    expect("the logged errors", errors.read_text() if errors.exists() else "", "")


PROGRAM = Program(
    name="MediaWiki", version=VERSION, registry="Debian",
    scenario="install.php, update.php, edits, the job queue, search and links through the API", install=install, run=run)
