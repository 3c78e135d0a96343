package ledgerdriver

import (
	"iter"
	"maps"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// Prices returns the reports of a price round for prices in whole USD, sorted by asset.
func Prices(s *ledger.State, round uint64, usd map[string]uint64) (reports []ledger.PriceReport) {
	for _, asset := range slices.Sorted(maps.Keys(usd)) {
		reports = append(reports, ledger.PriceReport{Asset: asset, Round: round, Price: fixed.New(usd[asset] * 1e8), Observed: s.Millis})
	}
	return reports
}

// GasAsks returns the open requests for gas estimates in a fixed order, so that a seed reproduces its run.
func GasAsks(s *ledger.State) iter.Seq2[string, ledger.GasAsk] {
	return func(yield func(string, ledger.GasAsk) bool) {
		asks := s.GasAsks()
		for _, of := range slices.Sorted(maps.Keys(asks)) {
			if !yield(of, asks[of]) {
				return
			}
		}
	}
}

// FundFloats attests a float for a chain's gas vault and for its hot vault, and reports whether both exist.
func FundFloats(s *ledger.State, chain string, amount fixed.Int, attest Attest) bool {
	both := true
	for _, role := range []string{address.RoleGas, address.RoleHot} {
		if vault, ok := s.Vault(chain, role); ok {
			attest(ledger.KindFloat, ledger.FloatFact{Chain: chain, Address: vault.Address, Amount: amount})
		} else {
			both = false
		}
	}
	return both
}

// Deposit returns the fact of a deposit at its chain's attested height, and whether the account has an address
// on that chain. The caller sets the ID and the block.
func Deposit(s *ledger.State, account ledger.AccountID, asset string, purpose ledger.Purpose, amount fixed.Int) (ledger.InflowFact, bool) {
	a, _ := s.Asset(asset)
	tip, _ := s.Tips.Get(a.Chain)
	w, ok := s.AddressOf(account, a.Chain, purpose)
	return ledger.InflowFact{Chain: a.Chain, Address: w.Address, Asset: asset, Amount: amount, Height: tip.Height}, ok
}

// Payments returns the open payment batches, oldest first.
func Payments(s *ledger.State) (batches []ledger.Batch) {
	for id := range s.Live.All() {
		if b, _ := s.Batches.Get(id); b.Kind == ledger.BatchPay {
			batches = append(batches, b)
		}
	}
	return batches
}

// Final completes f for the newest transaction of a batch. On Bitcoin, the planned fee replaces f.Fee.
func Final(b ledger.Batch, f ledger.FinalFact) ledger.FinalFact {
	a := b.Newest()
	f.Batch, f.Body = b.ID, a.Body
	if a.Bitcoin != nil {
		f.Fee = fixed.New(a.Bitcoin.Fee)
	}
	return f
}

// Spent returns the fact that the transaction of f was mined, which members attest before its finality.
func Spent(f ledger.FinalFact) ledger.SpentFact {
	return ledger.SpentFact{Batch: f.Batch, Body: f.Body, Height: f.Height, Block: f.Block}
}
