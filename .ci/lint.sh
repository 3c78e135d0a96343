#!/usr/bin/env bash
# Vets everything, and lints what is new since the last release with golangci-lint's usual set. Of a
# file that was moved only what changed is new. A missing linter is installed.
set -euo pipefail
cd "$(dirname "$0")/.."
version=2.12.2 since=6dae4d2

if ! lint=$(command -v golangci-lint); then
	at=${XDG_CACHE_HOME:-$HOME/.cache}/coffer/golangci-lint-$version
	lint=$at/bin/golangci-lint
	if [ ! -x "$lint" ] && ! { command -v micromamba >/dev/null && micromamba create -y -q -p "$at" -c conda-forge "golangci-lint=$version" >/dev/null; }; then
		echo "golangci-lint is not here, and micromamba, which could install it, is not either"
		[ -z "${CI:-}" ] || exit 1
		echo "SKIPPED: nothing is linted"
		go vet ./...
		exit 0
	fi
fi
run() { "$lint" run --config .ci/golangci.yml --max-issues-per-linter 0 --max-same-issues 0 "$@" ./...; }
run --new-from-rev "$since"
# Why not go vet: it would read all packages that ours import once more, for eight times as long.
run --enable-only govet
