#!/usr/bin/env bash
# Looks for data races where things run concurrently.
set -euo pipefail
cd "$(dirname "$0")/.."

# What tests build themselves is as everywhere else. The detector need not wait a second for more at each end.
plain="env CGO_ENABLED=0 'GOFLAGS=${GOFLAGS:=}' GORACE=atexit_sleep_ms=50"
export GOFLAGS CGO_ENABLED=1 CGO_CFLAGS=-O0
# These compute on values of their own; watched, they take up to four times as long as all else. Not so the
# curves whose points our code holds: they change them in place, where goroutines could meet.
for alone in github.com/agl/ed25519 github.com/decred/dcrd/dcrec/edwards crypto/internal/fips140/edwards25519 golang.org/x/crypto/scrypt; do
	GOFLAGS+=" -gcflags=$alone/...=-race=false"
done
# Large, and little of them runs: watched like all else, but not optimised.
for large in github.com/{coffer-network/coffer/node,ethereum,cockroachdb,gogo,goccy,pion,libp2p,prometheus,syndtr,huin,stretchr} \
	go.mongodb.org go.opentelemetry.io google.golang.org; do
	GOFLAGS+=" '-gcflags=$large/...=-N -l -dwarf=false'"
done
# The long tests run too, except those that -short leaves out.
export COFFER_LONG=1
# testnet/sim is one goroutine.
others=$(go list ./node/... ./chains/... | grep -v /node/internal/)

# These packages run many goroutines in virtual time. The timers of a synctest bubble share one context of the detector,
# which crashes if two threads fire timers that are already due (see golang/go#78156). One thread avoids that, and the
# detector still reports accesses that nothing orders.
go test -race -short -cpu 1 -timeout 60m -exec "$plain" ./consensus/... ./node/internal/...
go test -race -short -timeout 30m -exec "$plain" ./tss/... # alone: its sessions have deadlines
go test -race -short -timeout 60m -exec "$plain" $others
# Readers share a view of the ledger. And in the only build with cgo libsecp256k1 agrees with what is without.
go test -race -run 'TestReadersChangeNothing|TestWalletSignatureVectors|TestLendingVectors' ./ledger ./ledger/address ./ledger/internal/lending
