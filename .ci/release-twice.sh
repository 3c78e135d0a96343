#!/usr/bin/env bash
# A release is the same wherever it is built, and its programs start. CI cannot reach the
# vulnerability database, and its result must not depend on the day.
set -euo pipefail
cd "$(dirname "$0")/.."
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT

for at in here elsewhere/deeper; do
	mkdir -p "$tmp/$at"
	git clone -q . "$tmp/$at/coffer"
	"$tmp/$at/coffer/.ci/release" --no-vulncheck "$tmp/$at/out"
done
cmp "$tmp/here/out/SHA256SUMS" "$tmp/elsewhere/deeper/out/SHA256SUMS"
for archive in "$tmp"/here/out/*.tar.gz; do tar -xzf "$archive" -C "$tmp"; done
cd "$tmp"/coffer-*-linux-* # one folder with all programs; what they do there, TestDemo shows
env -i ./coffer version
env -i ./coffer-btcd --version
{ env -i ./coffer-ethnode 2>&1 || true; } | grep "no data directory"
