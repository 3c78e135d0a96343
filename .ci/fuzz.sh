#!/usr/bin/env bash
# Runs the fuzz targets briefly, guided by coverage. An argument multiplies the number of inputs.
set -euo pipefail
cd "$(dirname "$0")/.."
factor=${1:-1}
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT

# Why not go test -fuzz: it compiles the standard library once more, to be guided by its branches too.
guided=('-gcflags=all=-d=libfuzzer -dwarf=false' -gcflags=std=-dwarf=false)

fuzz() { # PACKAGE NAME=COUNT...
	local at=$tmp/${1//\//-}
	go test "${guided[@]}" -c -o "$at.test" "$1"
	for target in "${@:2}"; do
		echo "$1 $target"
		(cd "$1" && "$at.test" -test.run '^$' -test.fuzz "^${target%=*}\$" -test.fuzztime "$((${target#*=} * factor))x" \
			-test.fuzzminimizetime 10x -test.fuzzcachedir "$tmp/$1") 2>&1 | tee "$at.said"
		grep -q 'new interesting' "$at.said" || { echo "no such target, or coverage did not guide it"; exit 1; }
	done
}

# Counts, what five seconds did and more, and no times: at the end of a time the fuzzer fails now
# and then without an input that failed (golang/go#75804, until Go 1.27).
fuzz ./ledger/address FuzzParse=310000 FuzzVerify=110000 FuzzBIP322=40000 FuzzParseCAIP10=140000 & # beside the others: each target begins on one processor
beside=$!
fuzz ./ledger/address/typed FuzzAddress=15000 FuzzCause=2500
fuzz ./ledger FuzzCommandDecode=60000 FuzzApply=10000 FuzzReadState=2000 FuzzCertifiedBooks=2000 FuzzAccountProof=5000
fuzz ./ledger/internal/accounts FuzzPackedAccount=10000
fuzz ./internal/bounded FuzzJSON=500 FuzzBitcoinTx=10000 FuzzPSBT=10000
fuzz ./internal/cborshape FuzzShape=10000
fuzz ./consensus FuzzFrameLimit=10000 FuzzSnapshotSink=2000 FuzzHolding=5000 FuzzEntry=10000 FuzzConfiguration=5000
fuzz ./tss FuzzFrame=5000 FuzzPayload=5000 FuzzCase=5000
fuzz ./chains/bitcoin FuzzBlock=10000
fuzz ./chains/ethereum FuzzBlock=5000 FuzzTransaction=5000 FuzzReceipt=10000
fuzz ./chains/solana FuzzTransaction=10000
fuzz ./chains/icp/wire FuzzCandid=25000 FuzzCertificate=25000
fuzz ./chains/icp FuzzBlocks=25000
fuzz ./node/p2p FuzzMessage=10000 FuzzSession=10000 FuzzGossip=10000 FuzzAddressReport=10000
fuzz ./node/venues FuzzTicker=10000
fuzz ./node/internal/logarchive FuzzPage=10000
fuzz ./node/internal/archive FuzzLinks=5000 FuzzRequest=5000
fuzz ./node/internal/journal FuzzObjectName=10000 FuzzSnapshot=2000
fuzz ./node/guardian FuzzArchiveLink=10000
fuzz ./node/api/client FuzzEventStream=5000 FuzzResponse=5000
fuzz ./node/api/client/escrowwallet FuzzFiles=8000
fuzz ./cmd/coffer/internal/notify FuzzLedgerFrame=5000 FuzzPoll=5000
wait "$beside"
