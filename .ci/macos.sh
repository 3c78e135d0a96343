#!/usr/bin/env bash
# Checks on Linux what can be checked of macOS.
#
#     macos.sh        tests the code for other systems, which the build tag nonlinux selects
#     macos.sh cross  compiles every package and its tests for darwin/arm64
set -euo pipefail
cd "$(dirname "$0")/.."

whole="./consensus/raftlog ./node/secret ./testnet/internal/processes ./tss/child"
partly="./node ./testnet ./testnet/host" tests='^Test(Proc|Picked|Control|FreeDisk)'
case ${1:-} in
cross) GOOS=darwin GOARCH=arm64 exec go list -export -test ./... >/dev/null ;;
"") ;;
*) echo "usage: .ci/macos.sh [cross]" >&2 && exit 2 ;;
esac

twins=$(git ls-files | sort -f | uniq -di)
[ -z "$twins" ] || { echo "macOS cannot tell these files from others whose names differ only in case: $twins"; exit 1; }
command -v ps >/dev/null || { apt-get -qq update && apt-get -qq install -y procps; }

# As on macOS, the temporary directory has a long path that leads through a symbolic link, and a
# process starts with a limit of 256 open files.
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
mkdir "$tmp/private"
export TMPDIR=$tmp/a-symbolic-link-with-a-name-as-long-as-on-macos/
ln -s private "${TMPDIR%/}"
ulimit -Sn 256

go test -tags nonlinux -short $whole
go test -tags nonlinux -run "$tests" $partly
go test -tags nonlinux -run 'TestScripts/(control|vote)$' ./cmd/coffer
