# `make run` starts a durable single node, `make test` runs everything CI checks. Both install what they need.
SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.ONESHELL:
DATA ?= ./cambium-data
CLUSTER_DATA ?= ./cambium-cluster

.PHONY: run cluster test bench soak package server install

run: server
	@. scripts/env
	exec "$$CARGO_TARGET_DIR/release/cambium" start --data "$(DATA)"

# Three nodes on this machine, PostgreSQL ports 5432 to 5434 or from SQL_PORT on; a further start goes on with their data.
cluster: server
	@. scripts/env
	exec scripts/cluster "$$CARGO_TARGET_DIR/release/cambium" "$(CLUSTER_DATA)"

test: install
	scripts/test

bench: install
	scripts/bench

# The long forms of the campaigns: crashes, chaos, failover, fuzzing.
soak: install
	scripts/soak

# A .deb and a tarball in dist/.
package: server
	scripts/package

server: install
	@. scripts/env
	cargo build --release --locked --package frontend --bin cambium

# What a build needs, not Cambium itself: see docs/install.md for that.
install:
	@scripts/install
