package stress

import (
	"crypto/ed25519"
	"encoding/hex"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"
)

// delays are a chain's confirmation times, in rounds from the broadcast of a transaction.
type delays struct {
	mined    int // 0 if the chain reports only finality
	credited int // An exchange credits a payout.
	final    int
	deposit  int // The members attest a deposit. Its sweep, if it needs one, follows.
}

var chainDelays = map[string]delays{
	ledger.Bitcoin:  {mined: 10 * minuteRounds, credited: 30 * minuteRounds, final: 60 * minuteRounds, deposit: 20 * minuteRounds},
	ledger.Litecoin: {mined: 5 * minuteRounds / 2, credited: 30 * minuteRounds, final: 60 * minuteRounds, deposit: 60 * minuteRounds},
	ledger.Ethereum: {mined: 1, credited: 5 * minuteRounds, final: 15 * minuteRounds, deposit: 3 * minuteRounds},
	ledger.Solana:   {credited: minuteRounds, final: 2, deposit: 2},
	ledger.ICP:      {credited: minuteRounds, final: 1, deposit: 1},
}

func (w *world) delaysOf(chain string) delays {
	d := chainDelays[address.FamilyOf(chain).Name] // A rollup's blocks become final with Ethereum's.
	if w.opening {
		return delays{mined: min(d.mined, 1), credited: 1, final: 1, deposit: 1}
	}
	return d
}

// broadcastPayments confirms the transactions that the ledger has planned. An Ethereum transaction
// waits while its fee cap is below the base fee, and so do the later ones of the same sender.
func (w *world) broadcastPayments() {
	var ready []ledger.Batch
	stuckAt := map[string]uint64{} // the lowest nonce that waits, by chain and sender
	for id := range w.state.Live.All() {
		if w.broadcast[id] {
			continue
		}
		batch, _ := w.state.Batches.Get(id)
		if batch.Kind != ledger.BatchPay {
			continue
		}
		ready = append(ready, batch)
		if tx := batch.Newest().Ethereum; tx != nil && tx.FeeCap < w.baseFeeOn(batch.Chain) {
			if nonce, stuck := stuckAt[batch.Chain+tx.From]; !stuck || tx.Sequence < nonce {
				stuckAt[batch.Chain+tx.From] = tx.Sequence
			}
		}
	}
	for _, batch := range ready {
		if tx := batch.Newest().Ethereum; tx != nil {
			if nonce, stuck := stuckAt[batch.Chain+tx.From]; stuck && tx.Sequence >= nonce {
				continue
			}
		}
		w.broadcast[batch.ID] = true
		w.confirm(batch)
	}
}

// confirm schedules the confirmations of a batch's newest transaction.
func (w *world) confirm(batch ledger.Batch) {
	attempt, d := batch.Newest(), w.delaysOf(batch.Chain)
	final := ledgerdriver.Final(batch, ledger.FinalFact{
		Outcome: ledger.OutcomePaid, Fee: fixed.New(numberedFee),
		TxID: hex.EncodeToString(seeds.Seed("transaction", int(batch.ID))), Height: w.height(batch.Chain) + 1, Block: "block",
	})
	if tx := attempt.Ethereum; tx != nil {
		used := w.gasFor(ledger.GasAsk{Data: tx.Data})
		final.Fee = fixed.New(min(used, tx.Gas) * min(tx.FeeCap, w.baseFeeOn(batch.Chain)+tx.Tip))
	}
	if attempt.Cancels() {
		final.Outcome = ledger.OutcomeSelf
	}
	if d.mined > 0 {
		w.after(d.mined, func() { w.attest(ledger.KindSpent, ledgerdriver.Spent(final)) })
	}
	w.after(d.final, func() {
		if now, open := w.state.Batches.Get(batch.ID); open && batch.Chain == ledger.Solana {
			final.Body = now.Newest().Body // Members know of an attempt that was planned in the meantime.
		}
		w.attest(ledger.KindFinal, final)
		delete(w.broadcast, batch.ID)
	})
	for _, id := range batch.Outflows {
		if outflow, _ := w.state.Outflows.Get(id); !attempt.Cancels() {
			w.after(d.credited, func() { w.onArrival(outflow) })
		}
	}
}

// maxFeeShare is the largest part of a payout that a user accepts as its network fee.
const maxFeeShare = 0.25

// payOut requests a withdrawal or a loan, to be paid to an exchange.
func (w *world) payOut(u user, action string, a *asset, coins float64) ledger.Code {
	chain, _ := w.state.Chain(a.Chain)
	to, err := exchangeAddress(chain)
	if err != nil {
		w.fail("create a payout address on %s: %w", chain.CAIP2, err)
	}
	return w.request(u, address.Command{
		Action: action, Pool: a.ID, To: to, Amount: w.amount(a, a.units(coins)), MaxFee: w.amount(a, a.units(coins*maxFeeShare)),
	})
}

func exchangeAddress(chain ledger.ChainParam) (address.CAIP10, error) {
	to, err := address.SplitCAIP10(chain.CAIP2 + ":x")
	if err != nil {
		return to, err
	}
	seed := seeds.Seed("exchange", 0)
	switch address.FamilyOf(chain.Name).Name {
	case ledger.Bitcoin, ledger.Litecoin:
		to.Address, err = address.P2WPKH(to.Network(), secp256k1.PrivKeyFromBytes(seed).PubKey().SerializeCompressed())
	case ledger.Ethereum:
		to.Address = address.EthereumAddress([20]byte(seed))
	case ledger.Solana:
		to.Address = address.SolanaAddress(ed25519.NewKeyFromSeed(seed).Public().(ed25519.PublicKey))
	case ledger.ICP:
		principal, wrong := address.ICPPrincipalOf(ed25519.NewKeyFromSeed(seed).Public().(ed25519.PublicKey))
		to.Address, err = address.Principal(principal), wrong
	}
	return to, err
}
