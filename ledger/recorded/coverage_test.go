package recorded

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// coverage counts what happens in logs.
type coverage struct {
	commands  int
	codes     map[ledger.Code]int
	actions   map[string]int              // accepted
	schemes   map[string]int              // of accepted requests
	kinds     map[ledger.Kind]int         // accepted
	proposals map[ledger.ProposalKind]int // carried out
	attempts  map[string]int              // whose bytes are recorded
	upgrades  map[uint64]int              // to the recorded version, by the version before
}

func newCoverage() *coverage {
	return &coverage{
		codes: map[ledger.Code]int{}, actions: map[string]int{}, schemes: map[string]int{}, kinds: map[ledger.Kind]int{},
		proposals: map[ledger.ProposalKind]int{}, attempts: map[string]int{}, upgrades: map[uint64]int{},
	}
}

func (c *coverage) String() string {
	return fmt.Sprintf("%d commands\ncodes %v\nactions %v\nschemes %v\nattestations %v\nproposals %v\nattempts %v\nupgrades %v",
		c.commands, c.codes, c.actions, c.schemes, c.kinds, c.proposals, c.attempts, c.upgrades)
}

// add counts a log entry, given the state s after it.
func (c *coverage) add(s *ledger.State, st Step, res ledger.Result) {
	c.commands++
	c.codes[res.Code]++
	for _, a := range planned(s, st.Plans) {
		c.attempts[a]++
	}
	for _, k := range carriedOut(s, res) {
		c.proposals[k]++
	}
	var cmd ledger.Command
	if res.Code != ledger.OK || ledger.Unmarshal(st.Command, &cmd) != nil {
		return
	}
	if cmd.Attestation != nil {
		c.kinds[cmd.Attestation.Kind]++
		return
	}
	c.schemes[cmd.Intent.Scheme]++
	if cmd.Intent.Co != nil {
		c.schemes[cmd.Intent.Co.Scheme]++
	}
	if r, err := s.Grammar().Parse(cmd.Intent.Text); err == nil {
		c.actions[r.Action]++
	}
}

// planned describes the payments that the newest log entry planned: the chain, the kind of attempt and the kind of
// outflow, or what is signed for an escrow. Only transactions that a member would sign count.
func planned(s *ledger.State, plans []Plan) (attempts []string) {
	for _, p := range plans {
		b, _ := s.Batches.Get(p.Batch)
		if b.Kind == ledger.BatchEscrow && !p.Refused {
			attempts = append(attempts, map[bool]string{true: "escrow permit", false: "escrow collection"}[b.Newest().Escrow.TxID == ""])
		}
		if len(p.Bytes) == 0 || p.Refused {
			continue
		}
		o, _ := s.Outflows.Get(b.Outflows[0])
		a := b.Newest()
		attempts = append(attempts, b.Chain+" "+a.Kind.String(), b.Chain+" "+o.Kind.String())
		switch asset, _ := s.Asset(o.Asset); {
		case a.Bitcoin != nil:
			for _, in := range a.Bitcoin.Inputs {
				if in.Taproot {
					attempts = append(attempts, b.Chain+" taproot")
				}
			}
		case asset.Token == "":
			attempts = append(attempts, b.Chain+" native "+o.Kind.String())
		default:
			attempts = append(attempts, b.Chain+" token "+o.Kind.String())
		}
	}
	slices.Sort(attempts)
	return slices.Compact(attempts)
}

// carriedOut returns the kinds of the proposals that took effect with a log entry.
func carriedOut(s *ledger.State, res ledger.Result) (kinds []ledger.ProposalKind) {
	for _, e := range res.Events {
		if e.Name != "proposal-done" {
			continue
		}
		for _, d := range s.Decided {
			if d.Proposal.Hash().String() == e.Note {
				kinds = append(kinds, d.Proposal.Kind)
			}
		}
	}
	return kinds
}

// known lists what a protocol version adds to the previous one.
type known struct {
	codes     []ledger.Code
	byHand    []ledger.Code // returned only after a disaster recovery, which no log contains
	waits     []ledger.Code // reasons why a payout waits, which are never the result of an entry
	actions   []string
	schemes   []string
	kinds     []ledger.Kind
	proposals []ledger.ProposalKind
	attempts  []string
	retired   []string // attempts of earlier versions that are not planned from this one on
	upgrades  []uint64 // versions from which a cluster votes for this one
}

var versions = map[uint64]known{
	1: {
		codes: ledger.Codes[:53], // Later codes are appended to these.
		actions: []string{
			address.ActionOpenAccount, address.ActionBorrow, address.ActionWithdraw, address.ActionRepayFromSupply, address.ActionLiquidate,
			address.ActionClaim, address.ActionCoverDeficit, address.ActionOpenLoan, address.ActionCancelOutflow, address.ActionLinkWallet,
			address.ActionUnlinkWallet, address.ActionAddPayoutAddress, address.ActionRemovePayoutAddress, address.ActionRequirePayoutList,
			address.ActionCancel,
		},
		schemes: []string{
			address.SchemeBIP322, address.SchemeBIP137, address.SchemeEIP191, address.SchemeEIP712, address.SchemeSolana, address.SchemeSolanaV0,
			address.SchemeSolanaV1, address.SchemeSolanaLedger, address.SchemeICEd25519, address.SchemeICSecp256k1,
		},
		kinds: []ledger.Kind{
			ledger.KindClock, ledger.KindPrice, ledger.KindFee, ledger.KindHeight, ledger.KindInflow, ledger.KindSpent, ledger.KindUnmined,
			ledger.KindFinal, ledger.KindFloat, ledger.KindGaveUp, ledger.KindFeeAbsurd, ledger.KindShareReady, ledger.KindTestSig, ledger.KindFlip,
			ledger.KindRepaySeen, ledger.KindVote, ledger.KindPause, ledger.KindReversed, ledger.KindDeepFork, ledger.KindBalance, ledger.KindRefusal,
			ledger.KindDescendants, ledger.KindLeave, ledger.KindForeign, ledger.KindDrill, ledger.KindBlame, ledger.KindWiped,
		},
		proposals: []ledger.ProposalKind{
			ledger.ProposeSet, ledger.ProposeStop, ledger.ProposeLift, ledger.ProposeSocialise, ledger.ProposeResume, ledger.ProposeAdmit,
			ledger.ProposeReplace, ledger.ProposeEvict, ledger.ProposeRefresh, ledger.ProposeAbort, ledger.ProposeRollback, ledger.ProposeLeaveHold,
			ledger.ProposeCancel, ledger.ProposeTopUp, ledger.ProposeGasFloat, ledger.ProposeBTCFloat, ledger.ProposeBook,
		},
		attempts: []string{
			"btc first", "btc retry", "btc bump", "btc reprice", "btc cancel", "btc borrow", "btc withdraw", "btc refund", "btc recoup", "btc merge",
			"eth first", "eth retry", "eth bump", "eth reprice", "eth cancel", "eth borrow", "eth withdraw", "eth sweep", "eth gas",
		},
	},
	2: {
		codes: []ledger.Code{ledger.Uncovered}, byHand: []ledger.Code{ledger.Lost}, waits: []ledger.Code{ledger.GasUnknown},
		actions:   []string{address.ActionLockBond, address.ActionReleaseBond, address.ActionObject},
		kinds:     []ledger.Kind{ledger.KindGas, ledger.KindRecent, ledger.KindBondKey, ledger.KindEvidence},
		proposals: []ledger.ProposalKind{ledger.ProposeWaive, ledger.ProposeChain, ledger.ProposeAsset},
		attempts: []string{
			"btc taproot",
			"eth native sweep", "eth native borrow", "eth native withdraw", "eth token refund",
			"sol first", "sol reprice",
			"sol native sweep", "sol native borrow", "sol native withdraw", "sol native refund",
			"sol token sweep", "sol token borrow", "sol token withdraw", "sol token refund",
			"icp first", "icp reprice",
			"icp native sweep", "icp native borrow", "icp native withdraw", "icp native refund",
			"icp token sweep", "icp token borrow", "icp token withdraw", "icp token refund",
		},
		upgrades: []uint64{1},
	},
	3: {
		codes: []ledger.Code{
			ledger.UnknownOffer, ledger.OfferLimit, ledger.OfferExpiry, ledger.DiscountTooHigh, ledger.NotTriggered, ledger.PriceLimit, ledger.LowersHealth,
		},
		actions:  []string{address.ActionRepayWithCollateral, address.ActionCancelOffer, address.ActionFillOffer},
		upgrades: []uint64{1, 2},
	},
	// ProposeAbandon and ProposeDebit need a disaster recovery, which no log contains. The differential test covers them.
	4: {
		actions:   []string{address.ActionRefillFloat, address.ActionReturnToken, address.ActionOpenEscrow},
		schemes:   []string{address.SchemeICDelegation},
		kinds:     []ledger.Kind{ledger.KindKeyNotice, ledger.KindConflict, ledger.KindCosign, ledger.KindEscrowSigned},
		proposals: []ledger.ProposalKind{ledger.ProposeRekey, ledger.ProposeSettle, ledger.ProposeTreasury},
		attempts:  []string{"btc move", "eth move", "sol move", "icp move", "eth return", "escrow permit", "escrow collection"},
		upgrades:  []uint64{1, 2, 3},
	},
	// A complete recovery is not an entry of a Raft log. The differential test covers it.
	5: {
		codes:    []ledger.Code{ledger.BelowMinCollateral},
		kinds:    []ledger.Kind{ledger.KindHeartbeat},
		attempts: []string{"ltc first", "ltc retry", "ltc bump", "ltc reprice", "ltc cancel", "ltc taproot", "ltc borrow", "ltc withdraw", "ltc move"},
		retired:  []string{"eth reprice"},
		upgrades: []uint64{1, 2, 3, 4},
	},
	6: {
		codes:    []ledger.Code{ledger.NotFinal},
		actions:  []string{address.ActionTakeCustody},
		kinds:    []ledger.Kind{ledger.KindPlacementSpent},
		upgrades: []uint64{1, 2, 3, 4, 5},
	},
	// Version 7 is open. Add what it introduces here; its logs are recorded when it is released.
	7: {
		upgrades: []uint64{1, 2, 3, 4, 5, 6},
	},
}

// Every code and scheme must be listed under the version that introduces it, whose logs must then contain it.
func TestEveryCodeHasAVersion(t *testing.T) {
	var codes []ledger.Code
	var schemes []string
	for _, v := range slices.Sorted(maps.Keys(versions)) {
		codes, schemes = slices.Concat(codes, versions[v].codes, versions[v].byHand, versions[v].waits), append(schemes, versions[v].schemes...)
	}
	if !slices.Equal(codes, ledger.Codes) {
		t.Errorf("codes of all versions %v, the ledger has %v", codes, ledger.Codes)
	}
	if all := slices.Sorted(slices.Values(address.Schemes())); !slices.Equal(slices.Sorted(slices.Values(schemes)), all) {
		t.Errorf("schemes of all versions %v, want %v", schemes, all)
	}
}

// gaps lists what the logs of a version lack.
func (c *coverage) gaps(version uint64) []string {
	var gaps, attempts []string
	for _, v := range slices.Sorted(maps.Keys(versions)) {
		if v > version {
			break
		}
		k := versions[v]
		gaps = append(gaps, missing("command is answered with", k.codes, c.codes)...)
		gaps = append(gaps, missing("request is accepted that asks:", k.actions, c.actions)...)
		gaps = append(gaps, missing("request is accepted under", k.schemes, c.schemes)...)
		gaps = append(gaps, missing("attestation is accepted of kind", k.kinds, c.kinds)...)
		gaps = append(gaps, missing("proposal is carried out of kind", k.proposals, c.proposals)...)
		attempts = slices.DeleteFunc(append(attempts, k.attempts...), func(a string) bool { return slices.Contains(k.retired, a) })
	}
	gaps = append(gaps, missing("payment is planned:", attempts, c.attempts)...)
	return append(gaps, missing("cluster upgrades from version", versions[version].upgrades, c.upgrades)...)
}

func missing[K comparable](what string, wanted []K, have map[K]int) []string {
	var gaps []string
	for _, k := range wanted {
		if have[k] == 0 {
			gaps = append(gaps, fmt.Sprintf("no %s %v", what, k))
		}
	}
	return gaps
}
