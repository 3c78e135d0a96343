package payouts

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// Key rotation on UTXO chains (spec: outflows §11.2). A batch has one key, and a batch under a retired
// key plans only two kinds of transactions, which both pay nothing but the newest vault of its role:
//
//   - A cancel takes back the coins of an open batch, or gives an heir its successor.
//   - A move spends up to MaxInputs coins to one output.
//
// Unlike a payment, a move has no fixed amount or payee. Each replacement sends whatever the batch
// still holds to the newest vault. A move therefore survives a bump, the theft of a further input
// and another rotation without ever being cancelled.

func (bitcoinPlanner) planMoves(x *Execution, chain string) { x.EvacuateBitcoin(chain, ^uint64(0)) }

// unmoved also counts the coins of open batches, and so their change. It uses the last agreed fee
// rate, however old that is.
func (bitcoinPlanner) unmoved(s *State, chain string) bool {
	return s.BitcoinUnmoved(chain, ^uint64(0))
}

// BitcoinUnmoved reports whether retired keys still hold coins up to a height that are worth moving.
func (s *State) BitcoinUnmoved(chain string, until uint64) bool {
	rate := s.Rates.At(chain).Rate
	groups := s.retiredCoins(chain, rate, func(k custody.Coin) bool { return k.State != custody.CoinSpent && k.Height <= until })
	return slices.ContainsFunc(groups, func(coins []custody.Coin) bool {
		return s.worthMoving(coins[:min(len(coins), MaxInputs)], rate)
	})
}

// EvacuateBitcoin plans the next transactions that take coins away from retired keys. It leaves
// uncredited deposits above the height depositsUntil where they are.
func (x *Execution) EvacuateBitcoin(chain string, depositsUntil uint64) {
	s := x.State
	if !s.newKeysProven() {
		return
	}
	for _, id := range s.OnHold.Keys() {
		if b := s.Batches.At(id); b.Chain == chain && s.Custody.Retired(b.Key) {
			x.releaseHeld(b)
		}
	}
	rate, ok := s.FreshRate(chain)
	if !ok {
		return
	}
	for _, id := range s.Live.Keys() {
		if b := s.Batches.At(id); b.Chain == chain && b.Spent == nil && s.Custody.Retired(b.Key) && !s.Evacuates(b) {
			x.redirect(b)
		}
	}
	x.moveHeirs(chain, rate.Rate)
	x.moveCoins(chain, rate.Rate)
	x.moveDeposits(chain, rate.Rate, depositsUntil)
}

func (s *State) newKeysProven() bool {
	r, _ := s.Committee.Rotation()
	return r.Proven
}

// isBitcoinMove reports whether a batch is a move of coins or of an uncredited deposit.
func (s *State) isBitcoinMove(b batches.Batch) bool {
	return core.IsUTXO(b.Chain) && s.Outflows.At(b.Outflows[0]).Kind == core.OutflowMove
}

// evacuatesBitcoin is Evacuates for a Bitcoin batch.
func (s *State) evacuatesBitcoin(b batches.Batch) bool {
	vault, _ := s.Custody.VaultOf(b)
	elsewhere := func(out batches.BitcoinOut) bool { return out.Address != vault.Address }
	return s.Custody.Retired(b.Key) && (b.Newest().Cancels() || s.isBitcoinMove(b)) && !slices.ContainsFunc(b.Newest().Bitcoin.Outputs, elsewhere)
}

// redirect replaces the newest transaction of a batch with one that pays the newest vault. A
// payment whose coins cannot pay for a cancel continues unchanged, and its change is moved later.
func (x *Execution) redirect(b batches.Batch) {
	s := x.State
	if s.isBitcoinMove(b) {
		x.Replace(b, batches.AttemptBump)
		return
	}
	if x.Replace(b, batches.AttemptCancel) && b.Cancel == "" && !b.Newest().Cancels() {
		b = s.Batches.At(b.ID)
		b.Cancel = core.VoteRequeue // Its accounts are not to blame, so they do not pay for it.
		s.Batches.Put(b.ID, b)
	}
}

// releaseHeld lets the further inputs of a batch on hold move without waiting for the vote. What
// becomes of a user's payout is still for the members to decide. A batch that is held for a fork
// keeps its coins, because its transaction has spent them on one of the branches.
func (x *Execution) releaseHeld(b batches.Batch) {
	s := x.State
	switch {
	case b.Freed:
	case b.Held == batches.HeldForeign:
		defer x.Moves(b.Chain, b.HeldAt)()
		x.anchorGone(b, core.OutflowAct{})
		if s.isBitcoinMove(b) {
			x.dropMove(s.Outflows.At(b.Outflows[0]))
			s.OnHold.Delete(b.ID)
		}
	case b.Held == batches.HeldUndone:
		for _, in := range b.Newest().Bitcoin.Inputs[1:] {
			if k := s.Coins.At(in.Outpoint); k.Batch == b.ID {
				k.State, k.Batch, k.Frozen = custody.CoinReusable, 0, 0
				s.Coins.Put(k.Outpoint, k)
			}
		}
	}
}

// dropMove closes a move whose anchor is gone. A later move takes the remaining coins.
func (x *Execution) dropMove(o core.Outflow) {
	x.Move(x.Move(o, core.UnpaidProven), core.Refunded)
}

// moveHeirs gives each heir under a retired key a successor, so that its outflow's next anchor still
// descends from the cancelled one. An heir that cannot pay for that becomes an ordinary coin.
func (x *Execution) moveHeirs(chain string, rate uint64) {
	s := x.State
	for _, id := range s.Queue.Keys() {
		o := s.Outflows.At(id)
		switch heir := []custody.Coin{s.Coins.At(o.Heir)}; {
		case o.Heir == "" || heir[0].Chain() != chain || !s.Custody.RetiredCoin(heir[0]):
		case s.worthMoving(heir, rate) && !s.Host.InDoubt(o):
			x.openEvacuation(o, heir, rate)
		default:
			x.FreeHeir(id)
		}
	}
}

// moveCoins plans one move for each vault role and retired key, of its largest coins.
func (x *Execution) moveCoins(chain string, rate uint64) {
	s := x.State
	groups := s.retiredCoins(chain, rate, s.spare)
	if len(groups) == 0 {
		return
	}
	// A transaction that may still confirm would consume the anchor of another batch, or hold up a
	// move in the mempool. Only that of a batch on hold is not waited for.
	open, held := s.inputsOf(s.Live.Keys()), s.inputsOf(s.OnHold.Keys())
	for _, coins := range groups {
		coins = slices.DeleteFunc(coins, func(k custody.Coin) bool { return open[k.Outpoint] })
		i := slices.IndexFunc(coins, func(k custody.Coin) bool { return s.final(chain, k.Height) && !held[k.Outpoint] })
		if i < 0 {
			continue
		}
		coins = slices.Concat(coins[i:i+1], coins[:i], coins[i+1:])[:min(len(coins), MaxInputs)]
		if s.worthMoving(coins, rate) {
			x.openEvacuation(x.newMove(coins, nil), coins, rate)
		}
	}
}

// inputsOf returns what the transactions of these batches would spend if they confirmed.
func (s *State) inputsOf(ids []uint64) map[string]bool {
	inputs := map[string]bool{}
	for _, id := range ids {
		if b := s.Batches.Row(id); core.IsUTXO(b.Chain) && !b.Freed {
			for _, a := range b.Attempts {
				for _, in := range a.Bitcoin.Inputs {
					inputs[in.Outpoint] = true
				}
			}
		}
	}
	return inputs
}

// retiredCoins returns the eligible coins under retired keys that pay for their own input. Each group
// has one key and one vault role, and ends after enough free coins for several transactions. Groups and
// coins come largest first.
func (s *State) retiredCoins(chain string, rate uint64, eligible func(custody.Coin) bool) (groups [][]custody.Coin) {
	wanted := func(k custody.Coin) bool { return eligible(k) && k.Sats*1000 > spendVB(k.Address)*rate }
	for generation := uint64(1); generation < s.Custody.KeyGeneration(); generation++ {
		for _, w := range []custody.Wallet{{Chain: chain, Generation: generation}, {Chain: chain, Generation: generation, Pool: true}} {
			var group []custody.Coin
			for k := range s.Coins.Largest(w) {
				if len(group) == 4*MaxInputs || k.Sats*1000 <= batches.TaprootWeight/4*rate { // The rest is dust of any type.
					break
				}
				if wanted(k) {
					group = append(group, k)
				}
			}
			if group = slices.AppendSeq(group, only(s.Coins.Reserved(w), wanted)); len(group) > 0 {
				slices.SortFunc(group, largestFirst)
				groups = append(groups, group)
			}
		}
	}
	slices.SortFunc(groups, func(a, b []custody.Coin) int { return largestFirst(a[0], b[0]) })
	return groups
}

func (s *State) roleOf(k custody.Coin) string {
	if s.Custody.OfPool(k.Address) {
		return address.RolePool
	}
	return address.RoleMinter
}

// worthMoving reports whether coins pay for their move and leave an output that is not dust.
func (s *State) worthMoving(coins []custody.Coin, rate uint64) bool {
	return sumOf(coins) >= s.moveFee(coins, rate)+core.DustOf(coins[0].Chain())
}

// moveFee is the fee of a move's first transaction, in satoshis.
func (s *State) moveFee(coins []custody.Coin, rate uint64) uint64 {
	taproots := 0
	for _, k := range coins {
		if batches.IsTaproot(k.Address) {
			taproots++
		}
	}
	vault, _ := s.Custody.Vault(coins[0].Chain(), s.roleOf(coins[0]))
	vsize := batches.BitcoinVSize(len(coins), taproots, batches.ScriptLen(vault.Address))
	return (vsize*rate + 999) / 1000
}

func sumOf(coins []custody.Coin) (sats uint64) {
	for _, k := range coins {
		sats += k.Sats
	}
	return sats
}

// newMove creates the outflow of a move. It must be planned at once, because the queue knows no moves.
func (x *Execution) newMove(coins []custody.Coin, deposits []string) core.Outflow {
	return x.NewOutflow(core.Outflow{Kind: core.OutflowMove, Asset: core.CoinAsset(coins[0].Chain()), Gross: fixed.New(sumOf(coins)), Carries: deposits})
}

// openEvacuation plans a new batch under the retired key of coins that are worthMoving. The first
// coin is its anchor. For an outflow other than a move, that coin is its heir and the batch is a cancel.
func (x *Execution) openEvacuation(o core.Outflow, coins []custody.Coin, rate uint64) {
	s := x.State
	b := batches.Batch{
		ID: *s.NextBatch, Kind: batches.BatchPay, Chain: coins[0].Chain(), Key: committee.KeyID(committee.CurveSecp256k1, coins[0].Generation()),
		Outflows: []uint64{o.ID}, Anchor: coins[0].Outpoint, Vault: s.roleOf(coins[0]),
	}
	*s.NextBatch++
	o.Batch, o.Heir = b.ID, ""
	o = x.Move(o, core.Planned)
	kind := batches.AttemptFirst
	if o.Kind != core.OutflowMove {
		kind, b.Cancel = batches.AttemptCancel, core.VoteRequeue
		x.Move(o, core.Cancelling)
	}
	tx := batches.BitcoinTx{LockTime: s.Tips.At(b.Chain).Height, Rate: rate}
	for _, k := range coins {
		tx.Inputs = append(tx.Inputs, s.input(k))
	}
	vault, _ := s.Custody.VaultOf(b)
	if code := s.outputs(&tx, b, kind, vault.Address, sumOf(coins), rate, 0); code != core.OK {
		panic("coins that are worth moving do not pay their fee: " + string(code))
	}
	x.freeze(tx, b.ID)
	s.describeMove(b, tx)
	x.committee().OpenAttempt(b, batches.Attempt{Kind: kind, Bitcoin: &tx})
}

// describeMove records in the outflow of a move what its newest or final transaction does. It
// leaves other batches alone.
func (s *State) describeMove(b batches.Batch, tx batches.BitcoinTx) {
	if !s.isBitcoinMove(b) {
		return
	}
	o, out := s.Outflows.At(b.Outflows[0]), tx.Outputs[0]
	o.To, o.Gross, o.Fee, o.Net = out.Address, fixed.New(out.Sats+tx.Fee), fixed.New(tx.Fee), fixed.New(out.Sats)
	s.Outflows.Put(o.ID, o)
}
