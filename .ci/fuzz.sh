#!/usr/bin/env bash
# Parsers, codec and Apply against random input, briefly.
set -euo pipefail
cd "$(dirname "$0")/.."
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT

# Why not go test -fuzz: it compiles the standard library once more, to be guided by its branches too.
guided=('-gcflags=all=-d=libfuzzer -dwarf=false' -gcflags=std=-dwarf=false)

fuzz() { # PACKAGE NAME=COUNT...
	local at=$tmp/${1//\//-}
	go test "${guided[@]}" -c -o "$at.test" "$1"
	for target in "${@:2}"; do
		echo "$1 $target"
		(cd "$1" && "$at.test" -test.run '^$' -test.fuzz "^${target%=*}\$" -test.fuzztime "${target#*=}x" \
			-test.fuzzminimizetime 10x -test.fuzzcachedir "$tmp/$1") 2>&1 | tee "$at.said"
		grep -q 'new interesting' "$at.said" || { echo "no such target, or coverage did not guide it"; exit 1; }
	done
}

# Counts, what five seconds did and more, and no times: at the end of a time the fuzzer fails now
# and then without an input that failed (golang/go#75804, until Go 1.27).
fuzz ./ledger/address FuzzParse=310000 FuzzVerify=110000 FuzzBIP322=40000 FuzzParseCAIP10=140000 & # beside the others: each target begins on one processor
beside=$!
fuzz ./ledger/address/typed FuzzAddress=15000 FuzzCause=2500
fuzz ./ledger FuzzCommandDecode=60000 FuzzApply=10000 FuzzReadState=2000
fuzz ./internal/bounded FuzzJSON=500 FuzzBitcoinTx=10000
fuzz ./chains/icp/wire FuzzCandid=25000 FuzzCertificate=25000
fuzz ./chains/icp FuzzBlocks=25000
fuzz ./node/api/client/escrowwallet FuzzFiles=8000
wait "$beside"
