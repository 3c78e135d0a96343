package escrows

import (
	"errors"
	"fmt"

	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// The cluster signs permits and collections alike, in a batch that ends when a member relays the signatures. Such
// a batch has no chain, anchor or outflow, so no rule about payouts applies to it. The ledger learns what became of
// a collection from the final spend of its coins.

const (
	// maxPermits is how many coins one batch permits.
	maxPermits = 16
	// maxPermitBatches bounds the open batches of permits, so that a flood of coins cannot delay payouts or collections.
	maxPermitBatches = 16
)

// Signed carries the cluster's signatures for a batch. Any member can relay them, because the ledger verifies them.
type Signed struct {
	Batch      uint64             `cbor:"1,keyasint"`
	Signatures []escrow.Signature `cbor:"2,keyasint"`
}

// Signing is what the members sign for a batch, with the escrow's derived key.
type Signing struct {
	Contract escrow.Contract
	Coins    []escrow.Coin
	Digests  [][32]byte // one for each coin
}

// Stopped returns the reason why the cluster may not sign permits or a collection now, or "". Only a pause or a
// bug stops a collection, because lenders lose while it waits and it takes nothing out of custody.
func (s *State) Stopped(plan batches.EscrowSigning) string {
	collection, asset := plan.TxID != "", s.Escrows.At(plan.Account).Contract.Terms.Asset
	_, _, paused := s.Payouts.PausedBy()
	switch p := &s.Payouts; {
	case paused || p.Custody.Broken() || !collection && *p.OutflowsHalt != "":
		return p.Stopped()
	case collection:
		return ""
	case s.Host.Quenching():
		return "a disaster recovery is in progress"
	case p.Custody.OnHaltedChain(asset): // The repayment may no longer exist.
		return p.Custody.HaltOf(asset)
	}
	return s.Payouts.Custody.HaltOf(core.BtcAsset)
}

// SigningOf computes the digests of an open batch from its escrow's record. It fails unless the escrow is CLOSED and
// has the coins that are to be permitted, or is COLLECTING with the collection that is to be signed.
func (s *State) SigningOf(batch uint64) (Signing, error) {
	b, ok := s.Payouts.Batches.Get(batch)
	if !ok || b.Kind != batches.BatchEscrow || b.Done {
		return Signing{}, fmt.Errorf("batch %d is not an open batch of an escrow", batch)
	}
	plan := b.Newest().Escrow
	e := s.Escrows.At(plan.Account)
	if e.Batch != batch || b.Key != e.Contract.Terms.KeyID() {
		return Signing{}, fmt.Errorf("batch %d does not belong to the escrow of account %s", batch, plan.Account)
	}
	if plan.TxID != "" {
		spend, err := e.Spend()
		if err != nil || e.Phase != Collecting || spend.TxID() != plan.TxID {
			return Signing{}, fmt.Errorf("batch %d: the guardians have not signed the collection %s", batch, plan.TxID)
		}
		return Signing{e.Contract, spend.Coins, spend.Digests()}, nil
	}
	var coins []escrow.Coin
	for _, outpoint := range plan.Coins {
		k := s.Coins.At(outpoint)
		if e.Phase != Closed || k.Account != plan.Account {
			return Signing{}, fmt.Errorf("batch %d: %s is not a coin of a closed escrow", batch, outpoint)
		}
		coins = append(coins, k.Coin)
	}
	digests, err := e.Contract.PermitDigests(coins)
	return Signing{e.Contract, coins, digests}, err
}

// Verify is the check of a member before it signs attempt k of a batch. It returns what to sign.
func (s *State) Verify(batch, k uint64) (Signing, error) {
	signing, err := s.SigningOf(batch)
	if err != nil {
		return Signing{}, err
	}
	a := s.Payouts.Batches.Row(batch).Newest()
	if a.K != k {
		return Signing{}, fmt.Errorf("batch %d: attempt %d has been superseded by attempt %d", batch, k, a.K)
	}
	if why := s.Stopped(*a.Escrow); why != "" {
		return Signing{}, errors.New(why)
	}
	return signing, nil
}

// planSigning opens the batch that an escrow needs. It reports whether that has to wait.
func (x *Execution) planSigning(e *Escrow) (waits bool) {
	s, plan := x.State, batches.EscrowSigning{Account: e.ID()}
	if e.Batch != 0 || e.Broadcastable() {
		return false
	}
	if e.Phase == Collecting {
		plan.TxID = e.Collection.TxID
		for _, k := range e.Collection.Coins {
			plan.Coins = append(plan.Coins, k.Outpoint)
		}
	} else if plan.Coins = s.unpermitted(e.ID()); len(plan.Coins) == 0 {
		return false
	} else if s.permitBatches() >= maxPermitBatches || s.standsStill(*e) {
		return true
	}
	if s.Stopped(plan) != "" {
		return true
	}
	e.Batch, e.Permitted = *s.Payouts.NextBatch, e.Permitted || plan.TxID == ""
	*s.Payouts.NextBatch++
	b := batches.Batch{ID: e.Batch, Kind: batches.BatchEscrow, Key: e.Contract.Terms.KeyID()}
	x.committee().OpenAttempt(b, batches.Attempt{Kind: batches.AttemptFirst, Escrow: &plan})
	return false
}

func (s *State) unpermitted(id core.AccountID) (outpoints []string) {
	for _, k := range s.CoinsAt(id) {
		if k.Permit == nil && len(outpoints) < maxPermits {
			outpoints = append(outpoints, k.Coin.Outpoint)
		}
	}
	return outpoints
}

func (s *State) permitBatches() (n int) {
	for id := range s.Payouts.Live.All() {
		if b := s.Payouts.Batches.Row(id); b.Kind == batches.BatchEscrow && b.Newest().Escrow.TxID == "" {
			n++
		}
	}
	return n
}

func (s *State) dropBatch(e *Escrow) {
	if e.Batch != 0 {
		s.Payouts.Committee.CloseBatch(e.Batch)
		e.Batch = 0
	}
}

// Signed stores the cluster's signatures and ends their batch.
func (x *Execution) Signed(_ core.MemberID, f Signed) core.Code {
	s := x.State
	signing, err := s.SigningOf(f.Batch)
	if err != nil {
		return core.OK // Another member was faster, or the batch is no longer needed.
	}
	if !escrow.VerifyAll(signing.Contract.ClusterKey(), signing.Digests, f.Signatures) {
		return core.BadSignature
	}
	e := s.Escrows.At(signing.Contract.Terms.Account)
	s.dropBatch(&e)
	if e.Phase == Collecting {
		signed := *e.Collection
		signed.Cluster, e.Collection = f.Signatures, &signed
		s.put(e)
		return core.OK
	}
	for i, coin := range signing.Coins {
		k := s.Coins.At(coin.Outpoint)
		k.Permit = &f.Signatures[i]
		s.Coins.Put(coin.Outpoint, k)
	}
	e.Look = s.Millis // Further coins may be waiting.
	s.put(e)
	x.Emit(core.Event{Name: EventPermitted, Account: e.ID(), Asset: core.BtcAsset, Amount: fixed.New(escrow.Sum(signing.Coins)).String()})
	return core.OK
}
