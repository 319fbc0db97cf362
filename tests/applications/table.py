"""The table of results in docs/compatibility.md."""

from dataclasses import dataclass, field
from pathlib import Path

from harness import Program

DOCUMENT = Path(__file__).resolve().parents[2] / "docs/compatibility.md"
START, END = "<!-- applications -->", "<!-- /applications -->"
HEADER = ["| program | version | result |", "|---|---|---|"]


@dataclass
class Result:
    """How a program did."""

    program: Program
    # Whether it passed, by the number of nodes. A run that was skipped has no entry.
    passed: dict[int, bool] = field(default_factory=dict)
    remark: str | None = None

    def row(self) -> str:
        if set(self.passed) == {1, 3} and all(self.passed.values()):
            verdict = "passes on one node and on three"
        else:
            verdict = ", ".join(("passes" if passed else "**fails**") + (" on three nodes" if nodes == 3 else "")
                                for nodes, passed in self.passed.items())
        program, remark = self.program, f": {self.remark}" if self.remark else ""
        return f"| {program.name} | {program.version} ({program.registry}) | {verdict}{remark} |"


def write(results: list[Result], names: set[str]) -> None:
    """Replaces the rows of the programs that were run. Other rows stay, if their program is still among `names`."""
    before, start, rest = DOCUMENT.read_text().partition(START)
    old, end, after = rest.partition(END)
    if not (start and end):
        raise SystemExit(f"!! {DOCUMENT} lacks {START} or {END}")
    rows = {row.split("|")[1].strip(): row for row in old.strip().splitlines()[len(HEADER):]}
    rows |= {result.program.name: result.row() for result in results if result.passed}
    lines = [*HEADER, *(rows[name] for name in sorted(names & set(rows), key=str.lower))]
    DOCUMENT.write_text(before + "\n".join([START, "", *lines, "", END]) + after)
