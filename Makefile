# `make run` starts a durable single node, `make test` runs everything CI checks. Both install what they need.
SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.ONESHELL:
DATA ?= ./cambium-data
CLUSTER_DATA ?= ./cambium-cluster

.PHONY: run cluster test applications bench soak package server console install

run: server
	@. scripts/env
	echo "The web console will be at http://127.0.0.1:8080/" >&2
	exec "$$CARGO_TARGET_DIR/release/cambium" start --data "$(DATA)"

# Three nodes on this machine, PostgreSQL ports 5432 to 5434 or from SQL_PORT on; a further start goes on with their data.
cluster: server
	@. scripts/env
	exec scripts/cluster "$$CARGO_TARGET_DIR/release/cambium" "$(CLUSTER_DATA)"

test: install
	scripts/test

# Real PostgreSQL applications, unmodified. It rewrites their table in docs/compatibility.md.
applications: server
	@. scripts/env
	CAMBIUM_PROFILE=release scripts/applications --write

bench: install
	scripts/bench

# The long forms of the campaigns: crashes, chaos, failover, fuzzing.
soak: install
	scripts/soak

# A .deb and a tarball in dist/.
package: console server
	scripts/package

# Without npm's registry the server is still built, and its page says what is missing. `make package` then fails.
server: install
	@scripts/console build || echo "!! THE WEB CONSOLE COULD NOT BE BUILT: THE SERVER WILL HAVE AN OLD ONE, OR NONE" >&2
	. scripts/env
	cargo build --release --locked --package frontend --bin cambium

# The web console's bundle, which the next build of the server embeds.
console: install
	@scripts/console build

# What a build needs, not Cambium itself: see docs/install.md for that.
install:
	@scripts/install
