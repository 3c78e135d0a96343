#!/usr/bin/env bash
# Tests the hosted notifier with a testnet, a browser and the mail server Mailpit, all on loopback.
# Unless mailpit is in PATH, micromamba installs it from conda-forge. COFFER can name a built program.
set -euo pipefail
cd "$(dirname "$0")/.."
version=1.30.1

if ! mailpit=$(command -v mailpit); then
	at=${XDG_CACHE_HOME:-$HOME/.cache}/coffer/mailpit-$version
	mailpit=$at/bin/mailpit
	if [ ! -x "$mailpit" ] && ! micromamba create -y -q -p "$at" -c conda-forge "mailpit=$version" >/dev/null; then
		echo "Mailpit is missing: put it into PATH, or install micromamba" >&2
		exit 1
	fi
fi

dir=$(mktemp -d)
trap '{ kill $(jobs -p); wait; } 2>/dev/null || true; rm -rf "$dir"' EXIT
trap 'exit 143' TERM INT HUP
[ -n "${COFFER:-}" ] || go build -o "$dir/coffer" ./cmd/coffer
port=$((10000 + RANDOM % 1000 * 8)) # below the ports of the testnets
export COFFER=${COFFER:-$dir/coffer} COFFER_TESTNET=$dir/net NOTIFIER=127.0.0.1:$port
export MAILPIT=127.0.0.1:$((port + 1)) MAILPIT_SMTP=127.0.0.1:$((port + 2))

env -i MP_SMTP_AUTH=coffer:hushhush "$mailpit" --listen "$MAILPIT" --smtp "$MAILPIT_SMTP" --database "$dir/mail.db" --quiet \
	--disable-version-check --smtp-disable-rdns --smtp-auth-allow-insecure --smtp-allowed-recipients '@example\.org$' &
: >"$dir/log"
"$COFFER" testnet --settings model --chains btc,eth --dir "$COFFER_TESTNET" --notifier "http://$NOTIFIER" >"$dir/log" 2>&1 &
SECONDS=0
until link=$(grep -om1 'http://127.0.0.1:[0-9]*/#/?t=[0-9a-f]*' "$dir/log"); do
	if ! kill -0 $! 2>/dev/null || ((SECONDS > 300)); then
		echo "the testnet did not start:" >&2
		cat "$dir/log" >&2
		exit 1
	fi
	sleep 1
done
cd web
ONLY=notifier COFFER_APP=$link npm run -s browser
