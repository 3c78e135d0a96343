#!/usr/bin/env bash
# What .ci/run does with processors that its tests leave idle. It may stand still for minutes,
# so no check here has a deadline or uses the network.
set -euo pipefail
cd "$(dirname "$0")/.."

# Why not nice: nodes make their keys at its lowest priority. And Linux divides time among sessions
# first, a browser's among them, so this script is started as a session and lowers that too.
chrt --idle --pid 0 $$
read -r _ _ _ _ _ session _ </proc/$$/stat
if [ "$session" = $$ ] && [ -w /proc/self/autogroup ]; then echo 19 >/proc/self/autogroup || true; fi

# ahead does what a later step does anyway, so that step says what is wrong. The first job builds the last release.
ahead() { "$@" >/dev/null 2>&1 || echo "left to a later step: $*"; }

for job in \
	"ahead go test -timeout 0 -run TestReleasedClient ./testnet/cluster" \
	"ahead go list -export -test ./..." \
	"bash .ci/race.sh build" "bash .ci/fuzz.sh build" \
	"ahead go run $(sed -n 's/^nfpm=//p' .ci/release) --version" \
	"ahead go list -C .ci/pack -export -test ." "ahead bash .ci/macos.sh build" \
	"go mod verify" "bash .ci/lint.sh" "bash .ci/release-twice.sh" "bash .ci/macos.sh cross"; do
	TIMEFORMAT="$job: %0U + %0S s of processor time"
	time $job
done
