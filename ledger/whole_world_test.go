package ledger_test

import (
	"cmp"
	"crypto/ed25519"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/internal/iccert/iccerttest"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/transcript"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"
)

// wholeWorld is one run of the whole-ledger property test: a replica, and the users, members
// and chains around it. This file builds it and submits its commands.
type wholeWorld struct {
	s       *State
	rng     *rand.Rand
	careful bool // this step avoids choices that are likely to be rejected

	serial   uint64 // numbers attestations, transactions and proposals
	trace    []string
	reached  wholeCoverage
	proposed map[string]ProposalKind // by hash

	settling     uint64 // the outflow whose final fact is being attested
	brokeEarlier bool   // a command was BROKEN under rules that cannot be repaired

	catalog Genesis  // every chain, asset and pool, listed or not
	assets  []string // the few assets that this run's users deal in
	users   []wholeUser
	target  Watch // the address of the latest deposit

	heights  map[string]uint64
	prices   map[string]uint64    // USD · 10⁸
	feeScale map[string]uint64    // multiple of a chain's usual fee rate
	received map[string]fixed.Int // all ether that a deposit address has ever received, by address.OnNetwork
	payees   map[string]wholePayee
	outages  map[string]bool // chains whose nodes answer nothing
	paused   map[string]bool // tokens that refuse every transfer, by address.OnNetwork
	unpriced map[string]bool // assets whose price feed has stopped
	inflated map[string]bool // chains on which a stranger has raised every estimate above the limit
	steady   bool            // skipped time ends with fresh prices, so that work which is rarely due finds some
	unsigned bool            // members sign no payment
	tokenFee bool            // the ERC-20 token keeps a part of each transfer
	stolen   []string        // the coins that unplanned transactions have spent
	losses   bool            // the market, a chain, the members or earlier rules may have caused a deficit

	network    wholeNetwork
	returns    wholeReturns
	escrows    wholeEscrows
	market     wholeMarket
	custodians []*custodianLife
	observer   func(Event)  // It is optional.
	greedy     *greedyWorld // nil unless the run has a greedy user

	settledOrders []string    // transaction IDs of the orders that were settled
	defaulted     []AccountID // accounts whose loss was booked

	archive     Segment // all records that were archived
	archiveHead ArchiveHead
}

// wholeUser is an account, or a simple loan, and the wallet that opened it.
type wholeUser struct {
	wallet address.CAIP10
	id     AccountID
}

// wholeVerdicts accepts every signature but a forged one. Real signatures would take most of
// the test's time, and have tests of their own.
type wholeVerdicts struct{}

const forgedSignature = transcript.Forged

func (wholeVerdicts) Verdict(c SignatureCheck) bool { return c.Signature != forgedSignature }

// wholeNodes are the identity keys of all nodes that may ever hold a seat.
var wholeNodes = func() map[MemberID]ed25519.PrivateKey {
	keys := map[MemberID]ed25519.PrivateKey{}
	for i := range MaxMembers {
		keys[IDOf(MemberKey(i))] = MemberKey(i)
	}
	return keys
}()

// wholeSigner holds the master keys, for the methods of Cluster that sign with them.
var wholeSigner = Cluster{ECDSA: secp256k1.PrivKeyFromBytes(SeedOf("ecdsa", 0)), Ed25519: ed25519.NewKeyFromSeed(SeedOf("ed25519", 0))}

// newWholeWorld draws a genesis under the given rules.
func newWholeWorld(rng *rand.Rand, version uint64, reached wholeCoverage) *wholeWorld {
	return newWholeWorldWith(rng, version, reached, "", false, false)
}

// newWholeWorldWith is newWholeWorld with a further EVM network in the catalog, unless its kind is empty, and
// perhaps with escrow loans and Litecoin.
func newWholeWorldWith(rng *rand.Rand, version uint64, reached wholeCoverage, kind string, escrows, litecoin bool) *wholeWorld {
	version = InitialRules(version)
	w := emptyWholeWorld(rng, reached)
	w.catalog, w.tokenFee = w.drawCatalog(), version >= 2 && w.oneIn(4)
	w.losses = version < repairedRules
	if kind != "" {
		w.addNetwork(kind)
	}
	if litecoin {
		w.addLitecoin()
	}
	g := w.catalog
	g.Version = version
	if escrows {
		w.addEscrows(&g)
	}
	g.Chains = slices.DeleteFunc(slices.Clone(g.Chains), func(c ChainParam) bool {
		return Numbered(c.Name) && (version < 2 || w.oneIn(3)) || c.Kind != "" && (version < EVMNetworks.Since() || w.oneIn(4)) ||
			c.Name == Litecoin && (version < address.ChainOf(Litecoin).Rules || w.oneIn(4))
	})
	unlisted := func(asset string) bool {
		a, _ := w.catalog.Listing().Asset(asset)
		_, listed := g.Listing().Chain(a.Chain)
		return !listed
	}
	g.Assets = slices.DeleteFunc(slices.Clone(g.Assets), func(a AssetParam) bool { return unlisted(a.ID) })
	g.Pools = slices.DeleteFunc(slices.Clone(g.Pools), func(p PoolParam) bool { return unlisted(p.Asset) })
	if version >= 2 {
		bitcoin := slices.IndexFunc(g.Chains, func(c ChainParam) bool { return c.Name == Bitcoin })
		g.Chains[bitcoin].Taproot, g.Params.DepositorVeto = w.oneIn(3), w.oneIn(2)
		guarded(&g)
	}
	w.create(g)
	for _, i := range rng.Perm(len(g.Assets))[:pickOne(w, 2, 3, 3, 3)] {
		w.assets = append(w.assets, g.Assets[i].ID)
	}
	w.preferNetworks()
	if Has(&w.s.Pools, Litecoin) && !slices.Contains(w.assets, Litecoin) {
		w.assets[len(w.assets)-1] = Litecoin
	}
	if escrows {
		w.preferEscrowAssets()
	}
	w.note("genesis: rules %d, %d members, %d chains, network %q; users deal in %v", version, g.Epoch.N(), len(g.Chains), kind, w.assets)
	return w
}

func emptyWholeWorld(rng *rand.Rand, reached wholeCoverage) *wholeWorld {
	return &wholeWorld{
		rng: rng, reached: reached, proposed: map[string]ProposalKind{},
		heights: map[string]uint64{}, prices: map[string]uint64{}, feeScale: map[string]uint64{}, received: map[string]fixed.Int{},
		payees: map[string]wholePayee{}, outages: map[string]bool{}, paused: map[string]bool{}, unpriced: map[string]bool{}, inflated: map[string]bool{},
		escrows: wholeEscrows{suspended: map[string]fixed.Int{}},
		market:  newWholeMarket(),
	}
}

// create makes the replica, and the chains and prices of the catalog.
func (w *wholeWorld) create(g Genesis) {
	w.s = Must(NewState(g))
	for _, c := range w.catalog.Chains {
		w.heights[c.Name], w.feeScale[c.Name] = cmp.Or(w.heights[c.Name], 1_000), 1
	}
	for _, a := range w.catalog.Assets {
		w.prices[a.ID] = usualPrice(a.ID)
	}
}

// drawCatalog is a genesis with all chains. Its votes take effect within minutes, so that members
// can repair a cluster before the requests of its users expire.
func (w *wholeWorld) drawCatalog() Genesis {
	g, _ := NewGenesis()
	_, g.Epoch.Members = NewMembers(4 + w.rng.IntN(2))
	ether := g.Pools[0]
	ether.Asset, ether.MinSupply, ether.MinBorrow, ether.MinWithdraw = "eth", fixed.New(Gwei), fixed.New(Gwei), fixed.New(Gwei)
	g.Pools = append(g.Pools, ether)
	withRootKey(max(*InitialVersion, 2), ICPCAIP2, iccerttest.Root.Hex())(&g)
	if !w.oneIn(3) {
		g.Chains[0].Float = fixed.New(PoolFloat)
	}
	capped, tiny, sameAsset := w.oneIn(4), w.oneIn(3), w.oneIn(2)
	for i := range g.Pools {
		p := &g.Pools[i]
		p.SameAsset, p.SameAssetDust = sameAsset, fixed.New(10)
		if capped {
			p.CapHourBps, p.CapDayBps = DefaultCapHourBps, DefaultCapDayBps
		}
		if tiny {
			p.MinSupply, p.MinBorrow, p.MinWithdraw = fixed.New(1), fixed.New(1), fixed.New(1)
		}
	}
	p := &g.Params
	p.LiftSeconds, p.SocialiseSeconds, p.SetSeconds, p.LowerSeconds, p.StepSeconds = 10, 10, 40, 60, 30
	p.AdmitSeconds, p.SeatSeconds, p.RollbackSeconds = 30, 60, 600
	p.RepayGraceSec = pickOne[uint64](w, 0, 600)
	return g
}

// Random choices.

func (w *wholeWorld) oneIn(n int) bool { return w.rng.IntN(n) == 0 }

// pickOne returns one of the values, or the zero value if there are none.
func pickOne[T any](w *wholeWorld, values ...T) (v T) {
	if len(values) == 0 {
		return v
	}
	return values[w.rng.IntN(len(values))]
}

// pickWhere is pickOne among the values that satisfy a condition.
func pickWhere[T any](w *wholeWorld, values []T, fits func(T) bool) (v T, found bool) {
	fitting := slices.DeleteFunc(slices.Clone(values), func(v T) bool { return !fits(v) })
	return pickOne(w, fitting...), len(fitting) > 0
}

// pickMostly usually returns a value that satisfies a condition, and otherwise any.
func pickMostly[T any](w *wholeWorld, values []T, fits func(T) bool) T {
	if v, found := pickWhere(w, values, fits); found && !w.awkward(8) {
		return v
	}
	return pickOne(w, values...)
}

// awkward decides, one time in n, for a choice that is likely to be rejected.
func (w *wholeWorld) awkward(n int) bool { return !w.careful && w.oneIn(n) }

// prepare repeats an operation, with careful choices, until another one has something to work on.
func (w *wholeWorld) prepare(ready func() bool, operation func()) {
	was, tries := w.careful, 3
	if was {
		tries = 1
	}
	for w.careful = true; tries > 0 && !ready(); tries-- {
		operation()
	}
	w.careful = was
}

func (w *wholeWorld) next() uint64 {
	w.serial++
	return w.serial
}

// Commands.

// note adds a line to the trace that a failure prints.
func (w *wholeWorld) note(format string, args ...any) {
	w.trace = append(w.trace, fmt.Sprintf(format, args...))
}

// execute applies the bytes of one log entry.
func (w *wholeWorld) execute(what string, raw []byte) Result {
	version, books, pools := w.s.Version, w.s.Has(core.BookedLosses), maps.Collect(w.s.Pools.All())
	complete, checkEscrows, checkLenders := w.unarchived(), w.watchEscrows(), w.greedy.watchLenders()
	halted, checkMarket, checkCustodians := w.s.HaltedChains, w.watchMarket(), w.watchCustodians()
	r := Transcribed(w.s, transcript.Entry{Command: raw, Unsigned: true}, func() Result { return w.s.ExecuteWith(raw, wholeVerdicts{}) })
	wholeObserver(w.s, r)
	for _, e := range r.Events {
		w.observe(version, e)
	}
	w.checkResult(what, version, r)
	w.followTokenReturns(r) // checkArchiving verifies the invariants, which depend on these two.
	checkCustodians(r)
	w.checkArchiving(complete, raw, r)
	w.checkPlans(r)
	w.checkCoinPlans(r)
	w.checkHaltedChains(halted, r)
	checkEscrows(r)
	if books {
		w.checkLosses(version, pools, r)
	}
	checkLenders(r)
	checkMarket(r)
	return r
}

// observe records an event in the trace and in the coverage.
func (w *wholeWorld) observe(version uint64, e Event) {
	w.reached["event "+e.Name] = true
	if w.followEscrowPayout(e); w.observer != nil {
		w.observer(e)
	}
	switch e.Name {
	case "price", "price-report", "attempt", "proposal", "proposal-passed":
		return
	case "proposal-" + DecidedDone:
		w.reached[proposalCovered(w.proposed[e.Note])] = true
	case "loan-returned":
		if e.Outflow != 0 {
			w.checkReturnPayout(e)
		}
	case "asset-listed":
		w.dealIn(e.Asset)
	case "chain-listed":
		if native, ok := w.s.Native(e.Note); ok { // it gains Taproot addresses
			w.dealIn(native.ID)
		}
	case "rules":
		w.reached[rulesCovered(version, w.s.Version)] = true
	}
	if e.Outflow != 0 {
		e.Name += fmt.Sprint(" #", e.Outflow)
	}
	w.note("      %s", strings.Join(strings.Fields(fmt.Sprintf("%s %.6s %s %s %.60s", e.Name, e.Account, e.Amount, e.Asset, e.Note)), " "))
}

// dealIn has users deal in a further asset, and prefer it.
func (w *wholeWorld) dealIn(asset string) { w.assets = append(w.assets, asset, asset) }

// say has one node attest something.
func (w *wholeWorld) say(m MemberID, kind Kind, body any) Code {
	a := &Attestation{Cluster: w.s.Cluster, Member: m, Seq: w.next() + uint64(len(w.s.Recovered))*SkippedAttestations, Kind: kind, Body: Marshal(body)}
	covered, before := attestationCovered(kind), (*State)(nil)
	if !w.reached[covered] {
		before = w.s.View()
	}
	r := w.execute(fmt.Sprintf("attestation %T", body), Marshal(Command{Attestation: a}))
	if before != nil && r.Code == OK && tookEffect(before, w.s) {
		w.reached[covered] = true
	}
	return r.Code
}

// agree has enough members attest something, and returns the first one's result.
func (w *wholeWorld) agree(kind Kind, body any) Code {
	e := w.s.Epoch()
	members, first := committee.MemberIDs(e), w.rng.IntN(e.N())
	count := max(e.Q(), e.FactQuorum, 2*e.F+1)
	if w.oneIn(8) {
		count = e.N()
	}
	checkOthers, checkCoins := w.watchOtherNetworks(w.chainOfFact(body)), w.watchOtherCoins(w.chainOfFact(body))
	code := w.say(members[first], kind, body)
	for i := 1; i < count && code == OK; i++ {
		w.say(members[(first+i)%e.N()], kind, body)
	}
	checkOthers()
	checkCoins()
	return code
}

// attest is agree with a line in the trace.
func (w *wholeWorld) attest(kind Kind, body any) {
	line := len(w.trace)
	w.note("   members attest %T %+v", body, body)
	code := w.agree(kind, body)
	w.trace[line] += ": " + string(code)
}

// intent completes a user's request with its account, signer, nonce and expiry.
func (w *wholeWorld) intent(u wholeUser, c address.Command) *Intent {
	c.Account, c.Signer, c.Cluster, c.Expires = Must(core.HexBytes16(u.id)), u.wallet, w.s.ClusterName(), int64(w.s.Time()+30)
	opens := []string{address.ActionOpenAccount, address.ActionOpenLoan, address.ActionOpenEscrow}
	if a := At(&w.s.Accounts, u.id); !slices.Contains(opens, c.Action) && len(a.Wallets) > 0 {
		c.Nonce, c.Signer = a.Nonce, Must(address.SplitCAIP10(pickOne(w, Controllers(a)...)))
	}
	scheme := func(wallet address.CAIP10) string {
		switch {
		case wallet.Namespace == address.NamespaceBitcoin:
			return address.SchemeBIP322
		case wallet.Namespace == address.NamespaceSolana:
			return address.SchemeSolana
		case wallet.Namespace == address.NamespaceICP && !w.s.Has(ICDelegation) && !w.awkward(4):
			return address.SchemeICEd25519
		case wallet.Namespace == address.NamespaceICP:
			return address.SchemeICDelegation
		}
		return address.SchemeEIP191
	}
	in := &Intent{Scheme: scheme(c.Signer), Text: w.s.Grammar().Render(&c)}
	if c.Action == address.ActionLinkWallet {
		in.Co = &CoSignature{Scheme: scheme(c.NewWallet)}
	}
	return in
}

// ask submits a user's request.
func (w *wholeWorld) ask(u wholeUser, c address.Command) Code { return w.askForResult(u, c).Code }

func (w *wholeWorld) askForResult(u wholeUser, c address.Command) Result {
	in, line, version := w.intent(u, c), len(w.trace), w.s.Version
	_, fields, _ := strings.Cut(in.Text, "Action: ")
	fields, _, _ = strings.Cut(fields, "\nAccount: ")
	w.note("   %.6s asks %s", u.id, strings.ReplaceAll(fields, "\n", ", "))
	before := w.s.View()
	r := w.execute("request "+c.Action, Marshal(Command{Intent: in}))
	code := r.Code
	w.trace[line] += ": " + string(code)
	switch c.Action {
	case address.ActionWithdraw:
		w.checkRemainingCollateral(u, code)
	case address.ActionLiquidate:
		w.checkLiquidatorsFunds(before, u, r)
		w.checkLiquidatorAdmitted(before, u, c, code)
	}
	if code == OK && in.Scheme == address.SchemeICDelegation {
		w.reached[delegationCovered] = true
		if version < ICDelegation.Since() {
			panic("ic-delegation was accepted before protocol version 4")
		}
	}
	// A Redeem request is addressed to guardians, so the ledger's correct answer is a rejection.
	if code == OK || code == NotAllowed && c.Action == address.ActionRedeem {
		w.reached[actionCovered(c.Action)] = true
	}
	return r
}
