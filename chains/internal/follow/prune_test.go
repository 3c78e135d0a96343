package follow

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

// The custody balance on Bitcoin is the sum of Coins, so they outlast the arrivals that brought them.
func TestObsoleteArrivalsAreForgottenButNotTheirCoins(t *testing.T) {
	src := newSource(5_000)
	for height := range uint64(1_000) {
		src.pays[height] = "vault"
	}
	src.pays[4_990] = "vault"
	v := watch("vault", 0)
	v.Counted, v.Obsolete = func(string) bool { return false }, func(ledger.InflowFact) bool { return true }
	s, err := Load(nil, "c", 0)
	if err != nil {
		t.Fatal(err)
	}
	s.Coins.arrive(Coin{TxID: [32]byte{1}, Height: 1, Sats: 1})
	for s.Next < 5_000 {
		s = step(t, s, v, src)
	}
	if len(s.Inflows) != 1 || !s.Coins.has([32]byte{1}, 0) {
		t.Errorf("%d arrivals and %d coins are kept, want the recent arrival and the unspent coin", len(s.Inflows), s.Coins.Len())
	}
}
