package address

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// MaxText is the longest request text in bytes (spec: requests §1.1). Only a
// text with destinations that are no addresses can reach it.
const MaxText = 1024

var (
	// ErrMalformed: the text is none that Render produces.
	ErrMalformed = errors.New("malformed request")
	// ErrDestination: the text is well-formed, but coins may not be sent where
	// it says. Parse returns the Command beside this error, because the ledger
	// refuses the destination only after it has consumed the Intent nonce.
	ErrDestination = errors.New("destination rejected")
)

// Grammar is what the spelling of requests depends on: the same on every node,
// from genesis and voted parameters. It is read-only in use.
type Grammar struct {
	Brand   string           // begins every text
	Chains  []string         // CAIP-2 ids that addresses may be on
	Wallets []string         // more, that only addresses which sign may be on
	Pools   map[string]Asset // by the pool's name
	Rules   uint64           // version of the ledger's rules, which know no later actions; 0: the newest
}

// Asset is how amounts of a pool are written and where it pays.
type Asset struct {
	Symbol   string
	Decimals uint8
	Chain    string // CAIP-2
}

// MaxDecimals is the most that Grammar.Validate takes: NEAR has 24.
const MaxDecimals = 30

// Validate refuses a grammar whose texts would not be canonical.
func (g *Grammar) Validate() error {
	if len(g.Brand) < 1 || len(g.Brand) > 64 || !printable(g.Brand) ||
		strings.TrimSpace(g.Brand) != g.Brand || strings.HasPrefix(g.Brand, "0x") {
		return fmt.Errorf("brand %q must have 1 to 64 printable characters and must not begin with 0x", g.Brand)
	}
	for _, c := range slices.Concat(g.Chains, g.Wallets) {
		if _, err := SplitCAIP10(c + ":x"); err != nil {
			return fmt.Errorf("chain %q: not a CAIP-2 id", c)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(g.Pools)) {
		a := g.Pools[name]
		switch {
		case !isPool(name):
			return fmt.Errorf("pool %q: invalid name", name)
		case !isSymbol(a.Symbol):
			return fmt.Errorf("pool %s: invalid symbol %q", name, a.Symbol)
		case a.Decimals > MaxDecimals:
			return fmt.Errorf("pool %s has %d decimals, but the limit is %d", name, a.Decimals, MaxDecimals)
		case !slices.Contains(g.Chains, a.Chain):
			return fmt.Errorf("pool %s: chain %q is not listed", name, a.Chain)
		}
	}
	return nil
}

// Command is a request, taken apart. Which fields count, the action says; the
// others are zero.
type Command struct {
	Action string

	Amount         Amount
	Pool           string
	To             CAIP10
	MaxFee         Amount
	Collateral     Amount
	CollateralPool string
	Borrower       [16]byte
	AutoWithdrawTo CAIP10 // zero: none
	RefundTo       CAIP10
	AutoReturn     bool   // Open loan: the collateral goes to RefundTo once the debt is repaid
	OverpaymentTo  CAIP10 // with AutoReturn; zero: none
	Outflow        uint64
	NewWallet      CAIP10
	Wallet         CAIP10
	On             bool
	Member         [32]byte
	Proposal       [32]byte
	Terms          OfferTerms
	Offer          uint64
	From           CAIP10 // Return token: the account's address that holds the token
	Token          string
	Units          string   // Return token: base units, in decimal
	Key            [32]byte // Open escrow: the borrower's x-only key
	Blocks         uint64   // Open escrow: the time until the loan is due
	Unsigned       bool     // Open loan: the text has a Salt, and no Signer or Nonce; it implies AutoReturn
	Salt           [16]byte

	Account [16]byte
	Signer  CAIP10
	Cluster string
	Nonce   uint64
	Expires int64 // Unix seconds
}

// The actions of spec requests §1.2. Reimburse is of a later ledger version.
const (
	ActionOpenAccount         = "Open account"
	ActionBorrow              = "Borrow"
	ActionWithdraw            = "Withdraw"
	ActionRepayFromSupply     = "Repay from supply"
	ActionLiquidate           = "Liquidate"
	ActionClaim               = "Claim"
	ActionCoverDeficit        = "Cover deficit"
	ActionOpenLoan            = "Open loan"
	ActionCancelOutflow       = "Cancel outflow"
	ActionLinkWallet          = "Link wallet"
	ActionUnlinkWallet        = "Unlink wallet"
	ActionAddPayoutAddress    = "Add payout address"
	ActionRemovePayoutAddress = "Remove payout address"
	ActionRequirePayoutList   = "Require payout list"
	ActionLockBond            = "Lock bond"
	ActionReleaseBond         = "Release bond"
	ActionObject              = "Object"
	ActionRedeem              = "Redeem" // asks guardians, and never the ledger
	ActionRepayWithCollateral = "Repay with collateral"
	ActionCancelOffer         = "Cancel offer"
	ActionFillOffer           = "Fill offer"
	ActionRefillFloat         = "Refill float"
	ActionReturnToken         = "Return token"
	ActionOpenEscrow          = "Open escrow"
	ActionTakeCustody         = "Take custody"
	ActionCancel              = "Cancel"
)

// action is one row of spec requests §1.2: the keys between Action and the
// tail, in order, and what no single field can say.
type action struct {
	name   string
	fields []field
	check  func(*Command) error
	since  uint64 // version of the rules that brought it; 0: the first
}

// actions: to add one is to add a row.
func actions() []action {
	amount := amountField("Amount", poolOf, false, func(c *Command) *Amount { return &c.Amount })
	amountOrMax := amountField("Amount", poolOf, true, func(c *Command) *Amount { return &c.Amount })
	maxFee := amountField("Max fee", poolOf, false, func(c *Command) *Amount { return &c.MaxFee })
	collateralFee := amountField("Max fee", collateralPoolOf, false, func(c *Command) *Amount { return &c.MaxFee })
	collateral := amountField("Collateral", collateralPoolOf, false, func(c *Command) *Amount { return &c.Collateral })
	pool := poolField("Pool", func(c *Command) *string { return &c.Pool })
	collateralPool := poolField("Collateral pool", func(c *Command) *string { return &c.CollateralPool })
	to := destinationField("To", poolOf, func(c *Command) *CAIP10 { return &c.To })
	payout := destinationField("To", nil, func(c *Command) *CAIP10 { return &c.To })
	refundTo := destinationField("Refund to", collateralPoolOf, func(c *Command) *CAIP10 { return &c.RefundTo })
	autoWithdrawTo := orNone(destinationField("Auto-withdraw to", collateralPoolOf,
		func(c *Command) *CAIP10 { return &c.AutoWithdrawTo }), func(c *Command) *CAIP10 { return &c.AutoWithdrawTo })
	borrower := hexField("Borrower", func(c *Command) []byte { return c.Borrower[:] })
	member := hexField("Member", func(c *Command) []byte { return c.Member[:] })
	proposal := hexField("Proposal", func(c *Command) []byte { return c.Proposal[:] })
	outflow := numberField("Outflow", func(c *Command) *uint64 { return &c.Outflow })
	offer := numberField("Offer", func(c *Command) *uint64 { return &c.Offer })
	newWallet := walletField("New wallet", func(c *Command) *CAIP10 { return &c.NewWallet })
	wallet := walletField("Wallet", func(c *Command) *CAIP10 { return &c.Wallet })
	from := walletField("From", func(c *Command) *CAIP10 { return &c.From })
	feePool := poolField("Fee pool", func(c *Command) *string { return &c.Pool })

	return []action{
		{name: ActionOpenAccount, check: checkOpenAccount},
		{name: ActionBorrow, fields: []field{amount, pool, to, maxFee}},
		{name: ActionWithdraw, fields: []field{amountOrMax, pool, to, maxFee}},
		{name: ActionRepayFromSupply, fields: []field{amountOrMax, pool}},
		{name: ActionLiquidate, fields: []field{amountOrMax, pool, collateralPool, borrower, autoWithdrawTo, collateralFee}, check: checkLiquidate},
		{name: ActionClaim, fields: []field{pool, to, maxFee}},
		{name: ActionCoverDeficit, fields: []field{amount, pool}},
		{name: ActionOpenLoan, fields: []field{collateral, collateralPool, amount, pool, to, maxFee, refundTo}, check: checkOpenLoan},
		{name: ActionCancelOutflow, fields: []field{outflow}},
		{name: ActionLinkWallet, fields: []field{newWallet}},
		{name: ActionUnlinkWallet, fields: []field{wallet}},
		{name: ActionAddPayoutAddress, fields: []field{payout}},
		{name: ActionRemovePayoutAddress, fields: []field{payout}},
		{name: ActionRequirePayoutList, fields: []field{onField()}},
		{name: ActionLockBond, fields: []field{amount, pool, member}, since: 2},
		{name: ActionReleaseBond, fields: []field{pool, member}, since: 2},
		{name: ActionObject, fields: []field{proposal}, since: 2},
		{name: ActionRedeem, fields: []field{payout}, since: 2},
		{name: ActionRepayWithCollateral, fields: append([]field{amountOrMax, pool, collateralPool}, offerFields()...), check: checkOffer, since: 3},
		{name: ActionCancelOffer, fields: []field{offer}, since: 3},
		{name: ActionFillOffer, fields: []field{amountOrMax, pool, collateralPool, borrower, offer}, since: 3},
		{name: ActionRefillFloat, fields: []field{amountOrMax, pool}, since: 4},
		{name: ActionReturnToken, fields: []field{from, tokenField(), unitsField(), to, feePool, maxFee}, since: 4},
		{name: ActionOpenEscrow, fields: escrowFields(amount, pool, to, maxFee), check: checkOpenEscrow, since: 4},
		{name: ActionTakeCustody, fields: []field{amount, to, maxFee}, check: inBitcoinPool, since: 6},
		{name: ActionCancel},
	}
}

// tail is what every action ends with.
func tail() []field {
	return []field{
		hexField("Account", func(c *Command) []byte { return c.Account[:] }),
		walletField("Signer", func(c *Command) *CAIP10 { return &c.Signer }),
		clusterField(),
		numberField("Nonce", func(c *Command) *uint64 { return &c.Nonce }),
		timeField("Expires", func(c *Command) *int64 { return &c.Expires }),
	}
}

// table holds the rows with their tails; never written after init.
var table = func() []action {
	rows := actions()
	for i := range rows {
		rows[i].fields = append(rows[i].fields, tail()...)
	}
	return rows
}()

func row(name string) (action, bool) {
	for _, a := range table {
		if a.name == name {
			return a, true
		}
	}
	return action{}, false
}

// checkOpenAccount: the id is the wallet's and the cluster's, so nobody opens
// an account in another's name (spec: requests §1.2).
func checkOpenAccount(c *Command) error {
	if c.Account != AccountID(c.Cluster, c.Signer) {
		return malformed("the Account field does not match the Signer and Cluster fields")
	}
	return nil
}

// checkOpenLoan: likewise; the Nonce makes it one of many.
func checkOpenLoan(c *Command) error {
	if c.Account != LoanID(c.Cluster, c.Signer, c.Nonce) {
		return malformed("the Account field does not match the Signer, Cluster and Nonce fields")
	}
	return nil
}

// inBitcoinPool sets the pool of a request whose text names none, because it can only be Bitcoin's.
func inBitcoinPool(c *Command) error {
	c.Pool = ChainBTC
	return nil
}

// checkLiquidate: nothing is paid out, so nothing is paid for it.
func checkLiquidate(c *Command) error {
	if c.AutoWithdrawTo == (CAIP10{}) && c.MaxFee.Units != "0" {
		return malformed("the Max fee field must be 0 when there is no Auto-withdraw to address")
	}
	return nil
}

// AccountID is the id of the account that signer opens (spec: requests §1.2).
func AccountID(cluster string, signer CAIP10) [16]byte {
	h := sha256.Sum256([]byte("coffer/account\x00" + cluster + "\x00" + signer.String()))
	return [16]byte(h[:16])
}

// LoanID is the id of the account of the simple loan that signer opens with a
// nonce of his choice (spec: requests §1.2).
func LoanID(cluster string, signer CAIP10, nonce uint64) [16]byte {
	h := sha256.Sum256([]byte("coffer/loan\x00" + cluster + "\x00" + signer.String() + "\x00" + strconv.FormatUint(nonce, 10)))
	return [16]byte(h[:16])
}

const (
	asks      = " asks you to authorise this request\n\nAction: "
	separator = ": "
)

// Render writes c as the wallet shows it. What Parse would not have given has
// no text of its own; Parse refuses what Render then writes.
func (g *Grammar) Render(c *Command) string {
	var b strings.Builder
	b.WriteString(g.Brand + asks + c.Action)
	a, _ := row(c.Action)
	for _, f := range a.fieldsOf(c) {
		b.WriteString("\n" + f.key + separator + f.render(c))
	}
	return b.String()
}

// Parse reads exactly the texts that Render writes: whatever it gives renders
// to the same bytes. An error is ErrMalformed, with no Command, or
// ErrDestination, with one.
func (g *Grammar) Parse(text string) (*Command, error) {
	if len(text) > MaxText {
		return nil, malformed("the message has %d bytes, but the limit is %d", len(text), MaxText)
	}
	body, ok := strings.CutPrefix(text, g.Brand+asks)
	if !ok {
		return nil, malformed("the message does not begin with %q", g.Brand+asks)
	}
	lines := strings.Split(body, "\n")
	a, ok := row(lines[0])
	if !ok || g.Rules != 0 && g.Rules < a.since {
		return nil, malformed("unknown action %.40q", lines[0])
	}
	c := &Command{Action: a.name, AutoReturn: g.asksAutoReturn(lines), Unsigned: g.isUnsigned(lines)}
	if c.Unsigned {
		a.check = checkUnsignedLoan
	}
	a.fields = a.fieldsOf(c)
	if len(lines) != 1+len(a.fields) {
		return nil, malformed("%s has %d fields, expected %d", a.name, len(lines)-1, len(a.fields))
	}
	for i, f := range a.fields {
		value, ok := strings.CutPrefix(lines[1+i], f.key+separator)
		if !ok {
			return nil, malformed("field %d must be %s", i+1, f.key)
		}
		if !f.parse(c, value) {
			return nil, malformed("%s: %.80q", f.key, value)
		}
	}
	if a.check != nil {
		if err := a.check(c); err != nil {
			return nil, err
		}
	}
	if g.Render(c) != text {
		return nil, malformed("the message is not in its canonical form")
	}
	var refused error
	for _, f := range a.fields {
		if f.check == nil {
			continue
		}
		err := f.check(g, c)
		if errors.Is(err, ErrMalformed) {
			return nil, err
		}
		if refused == nil {
			refused = err
		}
	}
	return c, refused
}

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrMalformed, fmt.Sprintf(format, args...))
}
