#!/usr/bin/env bash
# Checks the app and the SDK. It needs Go, Node.js 20.19 and git.
#
#     check.sh          runs everything
#     check.sh --quick  runs the linters, types, unit tests and the claim page, and only one journey on the testnet
#
# PICTURES=DIR keeps pictures of the journeys there. Seconds are those since the start.
set -euo pipefail
case $* in
"") quick= ;;
--quick) quick=yes ;;
*) echo "usage: web/check.sh [--quick]" >&2 && exit 2 ;;
esac
cd "$(dirname "$0")/.."
tmp=$(mktemp -d)
installs=()
trap '{ kill $(jobs -p); wait; } 2>/dev/null || true; rm -rf "$tmp"' EXIT
trap 'exit 143' TERM INT HUP

step() { printf '\n%4d s  %s\n' "$SECONDS" "$*"; }
fail() { printf '%s\n' "$*" >&2 && exit 1; }

start_testnet() {
	: >"$tmp/log"
	"$tmp/coffer" testnet "$@" >"$tmp/log" 2>&1 &
	net=$!
}

# Sets link once the testnet is ready, or fails at the given second.
await_testnet() {
	until link=$(grep -om1 'http://127.0.0.1:[0-9]*/#/?t=[0-9a-f]*' "$tmp/log"); do
		kill -0 "$net" 2>/dev/null && [ "$SECONDS" -lt "$1" ] || fail "the testnet did not start:" "$(cat "$tmp/log")"
		sleep 1
	done
}

for program in go git node npm; do
	command -v $program >/dev/null || fail "$program is missing"
done
node -e 'const [a, b] = process.versions.node.split("."); process.exit(a > 20 || (a == 20 && b >= 19) ? 0 : 1)' ||
	fail "Node.js $(node --version) is too old: 20.19 or later is required"
if [ -z "${CHROMIUM:-}" ] && ! command -v chromium chromium-browser google-chrome >/dev/null; then
	step "install chromium"
	{ apt-get -qq update && apt-get -qq install -y --no-install-recommends chromium fonts-liberation >/dev/null; } ||
		fail "chromium is missing and cannot be installed here: set CHROMIUM to the path of a browser"
fi

step "start a testnet in the background"
go build -o "$tmp/coffer" ./cmd/coffer
start_testnet --settings model --dir "$tmp/net"

step "install packages"
for folder in sdk web; do
	(cd $folder && npm ci --ignore-scripts --no-audit --no-fund --loglevel=error) &
	installs+=($!)
done
for install in "${installs[@]}"; do wait "$install"; done

step "lint, types, unit tests, build"
(cd sdk && npm run -s lint && npm run -s types && npm run -s manifest && npm run -s build)
(cd web && npm run -s build -- --outDir "$tmp/dist" --emptyOutDir && npm run -s check && npm run -s unit)
# Not in place: Go embeds web/dist, and may be compiling.
diff -rq "$tmp/dist" web/dist || fail "web/dist does not match its sources: run npm run build in web"
changed=$(git ls-files --modified --deleted --others --exclude-standard package.json sdk/src/api.ts web/dist | sort -u)
[ -z "$changed" ] || fail "these generated files differ from the committed ones: add them to the commit" "$changed"

if [ -n "$quick" ]; then
	step "test the SDK without a testnet"
	(cd sdk && COFFER_TESTNET= npm test -s)
else
	step "install the SDK as the manual says"
	bash sdk/test/readme.sh install "$tmp/readme"
fi

step "type-check the SDK's examples of this and the last release"
COFFER_SDK=1 go test -count=1 -run '^TestSDKExamples$' ./internal/compat

step "run the SDK through hostile histories"
COFFER_SDK=1 go test -count=1 -run '^Test(PaymentsOfThe)?SDK' ./node/api/client

step "file claims with a guardian in a browser"
COFFER_BROWSER=1 go test -count=1 -run '^TestClaimPageInABrowser$' ./node/guardian

step "wait for the testnet"
await_testnet 480

if [ -n "$quick" ]; then
	step "take a loan in a browser"
	(cd web && ONLY=journey COFFER_APP=$link npm run -s browser)
	step "all quick checks passed"
	exit
fi

step "test the SDK and the programs of the manual against the testnet"
PATH=$tmp:$PATH bash sdk/test/readme.sh run "$tmp/readme" "$tmp/net" &
readme=$!
(cd sdk && COFFER_TESTNET=$tmp/net npm test -s)

step "test the app in a browser"
(cd web && COFFER_APP=$link COFFER_TESTNET=$tmp/net npm run -s browser)
wait "$readme"

step "test liquidations, expiry, refunds and halts in a browser"
kill "$net"
wait "$net" || true
start_testnet --chains btc,eth,icp --dir "$tmp/endings"
await_testnet $((SECONDS + 240))
(cd web && PATH=$tmp:$PATH ONLY=endings COFFER_APP=$link COFFER_TESTNET=$tmp/endings npm run -s browser)

step "test the app against a testnet with a rollup"
kill "$net"
wait "$net" || true
start_testnet --chains btc,eth,base --dir "$tmp/rollup"
await_testnet $((SECONDS + 240))
(cd web && ONLY=networks COFFER_APP=$link COFFER_TESTNET=$tmp/rollup npm run -s browser)

if command -v litecoind >/dev/null; then
	step "test the app against a testnet with Litecoin"
	kill "$net"
	wait "$net" || true
	start_testnet --chains btc,eth,ltc --dir "$tmp/litecoin"
	await_testnet $((SECONDS + 240))
	(cd web && ONLY=litecoin COFFER_APP=$link npm run -s browser)
else
	step "skip the tests with Litecoin, because litecoind is missing"
fi

step "test the app against a testnet with escrow loans"
kill "$net"
wait "$net" || true
start_testnet --escrow --chains btc,eth --dir "$tmp/escrow"
await_testnet $((SECONDS + 240))
(cd web && ONLY=borrow COFFER_APP=$link npm run -s browser)
# The second suite lowers the price of bitcoin, so it comes last.
(cd web && ONLY=escrow-nodes COFFER_APP=$link npm run -s browser)
(cd web && ONLY=escrow COFFER_APP=$link npm run -s browser)

step "follow the manual's first loan in a browser"
kill "$net"
wait "$net" || true
start_testnet --chains btc,eth --settings model --dir "$tmp/manual"
await_testnet $((SECONDS + 240))
(cd web && ONLY=manual COFFER_APP=$link npm run -s browser)
step "all checks passed"
