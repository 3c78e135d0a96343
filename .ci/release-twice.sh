#!/usr/bin/env bash
# A release is the same wherever it is built, and its programs start. CI cannot reach the
# vulnerability database, and its result must not depend on the day.
set -euo pipefail
cd "$(dirname "$0")/.."
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT

# The second build has another path and another umask. It shares the build cache, so it links and packs again.
for at in here elsewhere/deeper; do
	mkdir -p "$tmp/$at"
	git clone -q . "$tmp/$at/coffer"
	"$tmp/$at/coffer/.ci/release" --no-vulncheck "$tmp/$at/out"
	umask 077
done
cmp "$tmp/here/out/SHA256SUMS" "$tmp/elsewhere/deeper/out/SHA256SUMS"
go test -C .ci/pack -count=1 -timeout 0 . -image "$tmp"/here/out/coffer-*-image.tar

target=$(go env GOOS)-$(go env GOARCH)
for archive in "$tmp"/here/out/*-"$target".tar.gz; do tar -xzf "$archive" -C "$tmp"; done
diff -r cmd/coffer/operator "$tmp"/coffer-*-"$target"/operator
cd "$tmp"/coffer-*-"$target" # one folder with all programs; what they do there, TestDemo shows
env -i ./coffer version
env -i ./coffer-btcd --version
{ env -i ./coffer-ethnode 2>&1 || true; } | grep "no data directory"
bash -c '. completions/coffer.bash && complete -p coffer'
for part in 'github.com/hashicorp/raft v.*: LICENSE' '^## svelte '; do grep -m1 "$part" THIRD-PARTY-LICENSES; done
