package ledger

import (
	"errors"

	"github.com/coffer-network/coffer/ledger/address"
)

// State is the whole replicated ledger. Apply alone changes it; whoever else
// holds one holds a view that nobody changes (see View).
//
// Every field is in the snapshot and under the state root, so two replicas
// that applied the same commands are equal byte by byte.
type State struct {
	Version uint64  `cbor:"1,keyasint"` // of the ledger's rules; changed by vote
	Genesis Genesis `cbor:"2,keyasint"`
	Cluster Hash    `cbor:"3,keyasint"` // SHA-256 of the genesis: H_0

	Height     uint64 `cbor:"4,keyasint"` // commands applied since genesis
	Head       Hash   `cbor:"5,keyasint"` // H_Height
	RootHeight uint64 `cbor:"6,keyasint"` // last height that folded a root
	Root       Hash   `cbor:"7,keyasint"`

	Rooting rootSchedule `cbor:"250,keyasint,omitzero"` // when the next extra root is due (root_schedule.go)

	Millis uint64         `cbor:"8,keyasint"` // ledger time, Unix milliseconds
	Raw    uint64         `cbor:"9,keyasint"` // where ledger time is heading (spec: consensus §7)
	Seats  seatByName     `cbor:"10,keyasint"`
	Prices priceByName    `cbor:"11,keyasint"` // by asset
	Rates  feeRateByName  `cbor:"12,keyasint"` // by chain
	Tips   chainTipByName `cbor:"13,keyasint"` // by chain
	Tally  tallyByName    `cbor:"14,keyasint"` // open facts, by hash of the fact

	Pools    Pools           `cbor:"15,keyasint"` // by pool id, which is the asset id
	Accounts Accounts        `cbor:"16,keyasint"`
	Suspense suspendedByName `cbor:"17,keyasint"` // "account/asset"
	Inflows  Inflows         `cbor:"18,keyasint"` // counted ones, by id
	Watched  Watches         `cbor:"19,keyasint"` // "chain/address" of ours

	Outflows     Outflows      `cbor:"20,keyasint"`
	Batches      batchByNumber `cbor:"21,keyasint"`
	NextOutflow  uint64        `cbor:"22,keyasint"`
	NextBatch    uint64        `cbor:"23,keyasint"`
	Coins        coinTable     `cbor:"24,keyasint"` // Bitcoin outputs of ours, by outpoint
	Senders      Senders       `cbor:"25,keyasint"` // Ethereum accounts of ours that sent or hold something, and the vaults, by address
	OutflowsHalt string        `cbor:"26,keyasint"` // why nothing may be signed; empty: nothing halts it

	Keys    keyByName     `cbor:"27,keyasint"` // by key id
	Epochs  []Epoch       `cbor:"28,keyasint"` // in force or past, ascending; the last is in force
	Opening *Opening      `cbor:"29,keyasint"` // the next epoch between opening and flip
	Next    *NextEpoch    `cbor:"30,keyasint"` // being prepared: keygen or resharing, test signatures
	Flips   []Certificate `cbor:"31,keyasint"` // one per epoch put in force, for ever

	Changes    []SeatChange      `cbor:"72,keyasint"` // of the committee: decided and not begun, oldest first
	Quarantine numberByName      `cbor:"73,keyasint"` // members that took their seat lately, with the ledger time when their quarantine ends, ms
	Infos      epochInfoByNumber `cbor:"74,keyasint"` // by epoch number, from the first with keys
	LastEpoch  uint64            `cbor:"75,keyasint"` // highest epoch number ever planned: none is used twice
	Wiped      membersByName     `cbor:"76,keyasint"` // by generation of KeyShares: who said that it destroyed its own, sorted
	Dropped    []Dropped         `cbor:"77,keyasint"` // the last 16 epoch numbers that led to nothing, oldest first
	Blamed     culpritByName     `cbor:"78,keyasint"` // members against whom something was proven (committee/blame.go)

	LastTick  uint64 `cbor:"32,keyasint"` // the 15 s multiple of the last accrual
	Catching  bool   `cbor:"33,keyasint"` // ledger time lags: no Intents, no plans
	BorrowOff bool   `cbor:"34,keyasint"` // global BorrowDisabled flag

	Queue   numberByNumber `cbor:"35,keyasint"` // QUEUED outflows, with their ledger time: what the tick plans
	Live    numberByNumber `cbor:"36,keyasint"` // batches not done, with the LogIndex of their newest attempt
	Waiting textsByName    `cbor:"37,keyasint"` // "address/asset": inflows to be swept, ascending ids

	PlannedAt uint64 `cbor:"38,keyasint"` // last height that planned an attempt: to be approved at once

	Params Params `cbor:"39,keyasint"` // in force: the genesis' until a vote changes them

	Rounds      roundsByName    `cbor:"80,keyasint"` // what is kept of closed oracle rounds, by asset
	LastInsured uint64          `cbor:"50,keyasint"` // the insurance mark of the last sweep (see sweepInsurance)
	Dips        dipByAccount    `cbor:"51,keyasint"` // accounts below HF 1 at the last evaluation
	Seen        seenRepayByName `cbor:"52,keyasint"` // repayments on their way, by inflow id

	Linked     textByName       `cbor:"40,keyasint"` // wallets beside an account's first one, CAIP-10
	Payouts    payoutsByAccount `cbor:"41,keyasint"` // of accounts that said where coins may go
	Loans      loanByAccount    `cbor:"42,keyasint"` // simple loans
	LoansReady numberByName     `cbor:"43,keyasint"` // those that hold coins and are not settled, with the end of their window

	Idle      textByName   `cbor:"44,keyasint"` // accounts never credited, by their last activity (prune.go)
	IdleLoans textByName   `cbor:"45,keyasint"` // simple loans never credited, by the end of their window
	Two       BitcoinPool  `cbor:"91,keyasint"` // the book of the second tier of Bitcoin payouts
	Marks     numberByName `cbor:"92,keyasint"` // by task: the multiple of its interval at which it last ran
	Mapped    numberByName `cbor:"94,keyasint"` // Bitcoin addresses paid before protocol version 4, by their number from 1 (spec: outflows S4)
	MappedTo  textByNumber `cbor:"66,keyasint"` // the same the other way round
	Recent    textByName   `cbor:"93,keyasint"` // "chain/height/id" of counted deposits whose block may still be undone, with its hash

	Ballots       ballotByName      `cbor:"60,keyasint"` // open proposals, by their hash
	ParamsVersion uint64            `cbor:"61,keyasint"` // grows with every vote that took effect
	Pauses        memberPauseByName `cbor:"62,keyasint"` // by member
	Lowered       numberByName      `cbor:"63,keyasint"` // "pool/name": ledger time when it last fell by vote, ms
	Decided       []Decided         `cbor:"64,keyasint"` // the last 32 proposals that are over, oldest first

	Buckets  bucketsByName  `cbor:"68,keyasint"` // by asset: what was drawn of its outflow caps
	Draws    drawByName     `cbor:"69,keyasint"` // by asset, ledger time and id: payouts planned lately
	Solvency solvencyByName `cbor:"46,keyasint"` // by asset (solvency.go)
	Moves    moveByName     `cbor:"67,keyasint"` // "asset/height": what recent facts about that height did to the books
	OnHold   numberByNumber `cbor:"97,keyasint"` // batches with an outflow on HOLD, with the ledger time since when

	Wanted     wantedCoinByName        `cbor:"70,keyasint"` // coins that votes let in, by outpoint
	Children   descendantWordsByNumber `cbor:"95,keyasint"` // by open Bitcoin batch: what members see built upon it (payouts/bitcoin_descendants.go)
	VaultCoins numberByName            `cbor:"71,keyasint"` // our own outputs at vaults, with their height, for two weeks of blocks
	CoinsIn    uint64                  `cbor:"79,keyasint"` // coins that ever came from outside: the last one's Number

	NewRules  *RulesWait `cbor:"98,keyasint,omitempty"`  // decided, not in force
	RulesSeen uint64     `cbor:"99,keyasint,omitempty"`  // newest version ever decided (Needs); 0: none
	RulesOff  uint64     `cbor:"100,keyasint,omitempty"` // votes on rules that end by then were given before a change was called off; 0: none was

	Quenched *Quenching `cbor:"101,keyasint,omitempty"` // operators adopted this history by hand (disaster_recovery.go); nil: never, or long ago

	Recovered []uint64 `cbor:"197,keyasint,omitempty"` // the epochs that complete recoveries began, ascending (complete_recovery.go)

	Gas gasAskByName `cbor:"102,keyasint,omitzero"` // transactions to be estimated before they are planned (payouts/gas.go)

	Blocks recentBlockByName `cbor:"103,keyasint,omitzero"` // by chain: the newest that its transactions may name (payouts/numbered.go)

	Added *Added `cbor:"104,keyasint,omitempty"` // what votes listed beside the genesis (listing.go); replaced, never written to

	Bonds bondByAccount `cbor:"105,keyasint,omitzero"` // by the account that holds one

	Vouchers vouchedByName      `cbor:"106,keyasint,omitzero"` // by address: of external bonds
	External externalBondByName `cbor:"107,keyasint,omitzero"` // by outpoint
	Faults   faultByName        `cbor:"108,keyasint,omitzero"` // by "member/epoch"

	Heartbeats []LastHeartbeat `cbor:"240,keyasint,omitempty"` // one for each guardian, oldest first (heartbeat.go); replaced, never written to
	SpentBonds []SpentBond     `cbor:"241,keyasint,omitempty"` // that may have been renewed (external_bond.go); replaced, never written to

	Converting *Conversion `cbor:"120,keyasint,omitempty"` // accounts are being converted to a newer rules version (conversion.go); replaced, never written to

	LoansDeferred textByName         `cbor:"121,keyasint,omitzero"` // simple loans that wait for their owners, by when they are due (loan_defer.go)
	ReversalDebts reversalDebtByName `cbor:"122,keyasint,omitzero"` // by "account/asset" (lending/writeoff.go)

	LoanReturns textByName `cbor:"170,keyasint,omitzero"` // repaid loans, by the next attempt to return their collateral (loan_return.go)

	PrunedLoans prunedLoanByAccount `cbor:"251,keyasint,omitzero"` // simple loans that a deposit would revive (loan_pruned.go)

	Panics      Panics         `cbor:"140,keyasint,omitzero"`  // that did not halt all payouts (containment.go)
	SweepsDue   textByName     `cbor:"141,keyasint,omitzero"`  // keys of Waiting that the tick looks at, by asset and size (payouts/sweep.go)
	SweepCursor string         `cbor:"142,keyasint,omitempty"` // the key of Waiting at which the rotation continues
	SweepGas    numberByName   `cbor:"143,keyasint,omitzero"`  // by token: the gas last estimated for the sweep of a new address, with its funding
	FreeRefunds numberByNumber `cbor:"144,keyasint,omitzero"`  // outflows that were refunded and never planned, in that order (payout.go)

	Delays       delayByAccount     `cbor:"150,keyasint,omitzero"` // of loans whose liquidation was delayed (protection.go)
	Pledges      numberByName       `cbor:"151,keyasint,omitzero"` // "pool/account": suspense that is committed to a loan, with the ledger time from which it is, ms (lending/rescue.go)
	Ceilings     amountByName       `cbor:"152,keyasint,omitzero"` // "pool/account": the most SupplyShares that count in the gates (lending/rescue.go)
	Reinstatable reinstatableByName `cbor:"153,keyasint,omitzero"` // by "account/asset" (lending/reinstatement.go)

	Offers      offerByName `cbor:"160,keyasint,omitzero"`  // to repay with collateral, by "account/number" (lending/offer.go)
	OfferCursor string      `cbor:"161,keyasint,omitempty"` // the key of Offers at which the sweep continues

	VoluntaryInsurers []AccountID  `cbor:"180,keyasint,omitempty"` // insurance accounts that pay only by request (lending/insurance.go); replaced, never written to
	Settled           numberByName `cbor:"181,keyasint,omitzero"`  // guardians' orders by transaction ID, with the ledger time of their settlement, ms (settlement.go)

	Recoveries recoveryByAccount `cbor:"190,keyasint,omitzero"` // of accounts with funds in transit at a booking (lending/recovery.go)

	LostHistory *LostHistory `cbor:"195,keyasint,omitempty"` // while a lost history's payouts can be recorded (lost_payouts.go); replaced, never written to
	Debited     numberByName `cbor:"196,keyasint,omitzero"`  // "asset/transaction/account" of payouts whose requests were lost, with the ledger time of the debit, ms

	HaltedChains []ChainHalt  `cbor:"230,keyasint,omitempty"` // in the order of their causes (chain_halt.go); replaced, never written to
	RepaidInHalt amountByName `cbor:"231,keyasint,omitzero"`  // "account/pool": debt that was repaid during the halt of the pool's chain

	// Escrow loans (internal/escrows). Each index names the loan's account.
	Escrows       escrowByAccount  `cbor:"210,keyasint,omitzero"`
	EscrowCoins   escrowCoinByName `cbor:"211,keyasint,omitzero"`  // by outpoint
	EscrowCoinsOf textByName       `cbor:"212,keyasint,omitzero"`  // "account/outpoint", without a value
	EscrowLoans   textByName       `cbor:"213,keyasint,omitzero"`  // those that are granted and have not ended, by due height
	Collections   textByName       `cbor:"214,keyasint,omitzero"`  // those that are being liquidated
	EscrowLooks   textByName       `cbor:"215,keyasint,omitzero"`  // by the ledger time of their next work
	EscrowWakes   textByName       `cbor:"216,keyasint,omitzero"`  // by the Bitcoin height of their next deadline
	IdleEscrows   textByName       `cbor:"217,keyasint,omitzero"`  // those that never got a coin, by the end of their window
	EscrowLent    uint64           `cbor:"218,keyasint,omitempty"` // the amounts of EscrowLoans, in whole dollars

	Placements placementByAccount `cbor:"252,keyasint,omitzero"` // the coins that custodians hold (placement.go)

	Archive    ArchiveHead `cbor:"200,keyasint,omitzero"`  // of the finished records that have left the state (archive.go)
	ArchiveDue uint64      `cbor:"201,keyasint,omitempty"` // ledger time of the next archiving step, ms
	Tombstones Tombstones  `cbor:"202,keyasint,omitzero"`  // of archived deposits and payouts

	Listing `cbor:"-"` // in force, from these two (list)

	frozen bool // readers share it; nobody writes to it

	grammar *address.Grammar // of Grammar; nil: to be made anew. Never written to, only replaced

	vaultKeys map[string][]string // "chain/role" → keys in Watched; never written to, only replaced

	archived *Segment // what the current log entry has archived; nil between entries
}

// Time is ledger time in whole seconds, rounded down: the clock of lending.
func (s *State) Time() uint64 { return s.Millis / 1000 }

// clusterName is Genesis.ClusterName without hashing the genesis again.
// ClusterName is what requests name this cluster by, as Genesis.ClusterName
// works it out from the genesis each time.
func (s *State) ClusterName() string { e := s.env(); return e.ClusterName() }

// View returns a copy that stays as it is while s goes on. Constant time.
func (s *State) View() *State {
	if !s.frozen { // or it was shared when it was made, and others may be reading the marks
		s.share()
		s.Grammar() // once for all views
	}
	v := *s
	v.frozen = false
	v.Accounts.rw.Detach()
	if s.Opening != nil {
		o := *s.Opening
		v.Opening = &o // close writes to it
	}
	return &v
}

// share marks every table, after which s may be copied by assignment: whichever is
// written to parts from the others, table by table. Next and the lists are
// replaced, never written to.
func (s *State) share() {
	s.Pools.rw.Share()
	s.Accounts.rw.Share()
	s.Watched.rw.Share()
	s.Outflows.rw.Share()
	s.Senders.rw.Share()
	s.Seats.share()
	s.Prices.share()
	s.Rates.share()
	s.Tips.share()
	s.Tally.share()
	s.Suspense.share()
	s.Inflows.rw.Share()
	s.Batches.share()
	s.Coins.rw.Share()
	s.Tombstones.rw.Share()
	s.Keys.share()
	s.Ballots.share()
	s.Pauses.share()
	s.Lowered.share()
	s.Quarantine.share()
	s.Infos.share()
	s.Wiped.share()
	s.Blamed.share()
	s.Queue.share()
	s.Live.share()
	s.Waiting.share()
	s.Rounds.share()
	s.Marks.share()
	s.Recent.share()
	s.Mapped.share()
	s.MappedTo.share()
	s.Dips.share()
	s.Delays.share()
	s.Pledges.share()
	s.Ceilings.share()
	s.RepaidInHalt.share()
	s.Reinstatable.share()
	s.Recoveries.share()
	s.Seen.share()
	s.Linked.share()
	s.Payouts.share()
	s.Loans.share()
	s.LoansReady.share()
	s.LoansDeferred.share()
	s.LoanReturns.share()
	s.ReversalDebts.share()
	s.Idle.share()
	s.IdleLoans.share()
	s.Wanted.share()
	s.VaultCoins.share()
	s.Buckets.share()
	s.Draws.share()
	s.Solvency.share()
	s.Moves.share()
	s.OnHold.share()
	s.Children.share()
	s.Gas.share()
	s.Blocks.share()
	s.Bonds.share()
	s.Offers.share()
	s.Vouchers.share()
	s.External.share()
	s.Faults.share()
	s.Settled.share()
	s.Debited.share()
	s.SweepsDue.share()
	s.SweepGas.share()
	s.FreeRefunds.share()
	s.Escrows.share()
	s.EscrowCoins.share()
	s.EscrowCoinsOf.share()
	s.EscrowLoans.share()
	s.Collections.share()
	s.EscrowLooks.share()
	s.EscrowWakes.share()
	s.IdleEscrows.share()
	s.PrunedLoans.share()
	s.Placements.share()
}

// Frozen returns a View for any number of concurrent readers, who may take
// Views of it. Whoever writes to it writes to what others read.
func (s *State) Frozen() *State {
	v := s.View()
	v.frozen = true
	return v
}

// admit checks a state from elsewhere and makes ready what is not in it.
func (s *State) admit() error {
	if !KnowsRules(s.Needs()) {
		return &RulesError{Needs: s.Needs()}
	}
	if s.Genesis.Hash() != s.Cluster || len(s.Epochs) == 0 {
		return errors.New("the ledger state does not match its genesis")
	}
	s.list()
	custodyOf(s).FindVaults()
	if err := s.Check(); err != nil {
		return err
	}
	lendingOf(s).MarkAll()
	return nil
}
