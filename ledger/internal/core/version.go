package core

import "fmt"

// A protocol version determines every result of a log: codes, events and their texts, order, rounding,
// planned bytes, limits and rejections. All programs that support a version compute the same under it.
//
//	1  what release 6dae4d2 computes
//	2  what release aa717f2 computes: causes are typed (sentences1.go); the unused gas of a sweep of
//	   ether no longer belongs to the pool (payouts/ethereum_settle.go); votes list chains and assets
//	   (ledger/listing.go); insurance accounts and bonds bear losses first (lending/bond.go)
//	3  what release 67cac61 computes; CHANGELOG.md lists what it changes
//	4  what release 691cf33 computes: the features below
//	5  what release a5c0c91 computes: the features below
//	6  what release 855e45a computes: the features below
//	7  the features below; open until a release contains it
//
// Code that changes any of these results must check a Feature with Has. An attempt keeps the version
// that planned it until it is final, so code that decodes or settles it must not check the current
// version. New fields of the state are omitted from the encoding while they are unused.
const (
	FirstRules  uint64 = 1
	NewestRules uint64 = 7 // the newest version that this program supports; new clusters begin with it
)

// Feature is a named change of the ledger's results. Its value is the first protocol version that
// has it. Versions 2 and 3 predate the names, and their checks compare the version with a number.
type Feature uint64

// The features of protocol version 4.
const (
	// Rekey lets members vote for new keys, sign a notice of them, and move all funds to them.
	Rekey Feature = 4
	// ICDelegation accepts requests that are signed with a delegation of Internet Identity.
	ICDelegation Feature = 4
	// DroppedRollback lets key shares be made after a disaster recovery has dropped a rollback.
	DroppedRollback Feature = 4
	// SettleVote lets members vote to deduct what guardians have paid from the accounts.
	SettleVote Feature = 4
	// CoverLimit makes the theft cover limit bound every claim, and lets depositors veto a lower limit.
	CoverLimit Feature = 4
	// IndebtedBonds makes a bond with debt pay losses and fines with the supply that it can spare.
	IndebtedBonds Feature = 4
	// VoluntaryInsurance makes an insurance account that a vote names pay only at its own request.
	VoluntaryInsurance Feature = 4
	// VetoBaseline measures a veto against the deposits at the opening of its ballot, if those are less.
	VetoBaseline Feature = 4
	// BoundedClocks keeps the last clock of a silent member from advancing ledger time indefinitely.
	BoundedClocks Feature = 4
	// CapFloors gives outflow caps a floor, lets small payouts pass those that wait for a cap, keeps
	// the latter from expiring, and returns a simple loan's collateral in parts.
	CapFloors Feature = 4
	// MarketFees lets members vote on a chain's fee limits, and makes Ethereum's fees follow a gas spike.
	MarketFees Feature = 4
	// FloatRefills sells the tokens that users paid for gas, and adds the proceeds to the floats.
	FloatRefills Feature = 4
	// TreasuryVote records each treasury's income and expenses, and lets members vote to pay out the net income.
	TreasuryVote Feature = 4
	// NettedBorrow makes a borrow use up the account's own supply of the asset, instead of being rejected for it.
	NettedBorrow Feature = 4
	// ReturningSupply applies the supply cap to payouts that can come back as supply.
	ReturningSupply Feature = 4
	// BookedLosses books bad debt once no supply is left to seize, and charges it to the lenders of that moment.
	BookedLosses Feature = 4
	// FairDeficits counts a deficit net of later gains, charges it by the holdings at the freeze, and freezes no pool for a small one.
	FairDeficits Feature = 4
	// TimelyLiquidations lets a continuing move confirm a price jump, and ends outage grace before lenders would lose.
	TimelyLiquidations Feature = 4
	// UnfinalReversal stops counting a reversed deposit as supply that is not final.
	UnfinalReversal Feature = 4
	// SinglePayment requires an attested conflict before a vote pays a held payout again, and lets members record a lost history's payout.
	SinglePayment Feature = 4
	// Archiving moves finished records out of the state, and derives the number of a Bitcoin payee from its address.
	Archiving Feature = 4
	// TableDigests represents the large tables in the state root by their digests, and streams them in snapshots.
	TableDigests Feature = 4
	// ExpiringTallies drops the attestations of facts that are outdated, or have lacked a quorum for a day.
	ExpiringTallies Feature = 4
	// Bundles lets a member send its periodic attestations in one log entry.
	Bundles Feature = 4
	// ScannedHeights records how far members have read each chain, and lets their reconciliations differ in strangers' coins.
	ScannedHeights Feature = 4
	// BoundedPlanning samples the queued payouts that cannot be planned yet, and stops selecting coins at the input limit.
	BoundedPlanning Feature = 4
	// LongKeygen lets TrySeconds extend the tries of the first key generation, whose work grows with the committee.
	LongKeygen Feature = 4
	// EVMNetworks lists further EVM networks by their kind, and prices an asset by another symbol.
	EVMNetworks Feature = 4
	// TokenReturns sends an unlisted ERC-20 token back at its account's request.
	TokenReturns Feature = 4
	// Escrows lends against bitcoin that stays at an address of its own, outside the pool.
	Escrows Feature = 4
)

// The features of protocol version 5.
const (
	// JointChanges carries out the changes that remove several offline members in one epoch.
	JointChanges Feature = 5
	// LockedWithdrawals keeps the shares of a queued payout in the pool, where they bear losses, until it is planned.
	LockedWithdrawals Feature = 5
	// FixedRates charges escrow loans simple interest at a fixed rate, and grants them only up to the optimal utilization.
	FixedRates Feature = 5
	// NetOutflowCaps lets reconciled deposits and repayments refill the allowance of their pool's outflow caps.
	NetOutflowCaps Feature = 5
	// SuspendedLiquidations lets a balance that the supply cap or the cover limit has suspended pay for a liquidation.
	SuspendedLiquidations Feature = 5
	// MinCollateral rejects a withdrawal that leaves a debtor with collateral worth less than the minimum borrow.
	MinCollateral Feature = 5
	// CompleteRecovery makes a disaster recovery whose history is proven complete an ordinary change of epoch.
	CompleteRecovery Feature = 5
	// MergedVotes counts a proposal as a yes to a pending one that differs only in its reason.
	MergedVotes Feature = 5
	// RevocableVotes lets Q members cancel a proposal that has passed, and a later proposal end its steps.
	RevocableVotes Feature = 5
	// GasWindow limits an EVM vault's unmined gas, bumps only a sender's lowest nonce, and never cancels for price.
	GasWindow Feature = 5
	// EtherDuringSweeps credits the ether at a deposit address while transactions from or to it are open.
	EtherDuringSweeps Feature = 5
	// AssetSequences numbers the transfers of each asset on the Internet Computer separately.
	AssetSequences Feature = 5
	// ChainHalts confines the halt after a deep fork to its chain, whose supply then secures and pays for nothing.
	ChainHalts Feature = 5
	// UnsignedLoans opens a simple loan without a signature, under an account ID that commits to its terms.
	// As with TokenReturns, the grammar checks the version.
	UnsignedLoans Feature = 5
	// GuardianHeartbeats records when guardians were last seen, and makes the insurance depend on it.
	GuardianHeartbeats Feature = 5
	// LastingCover keeps the theft cover through renewals, changes of guardians and members, and key rotations under escrow loans.
	LastingCover Feature = 5
	// OutpointPrefixes reserves the prefix of Litecoin's outpoints for that chain, which can be listed from this version on.
	OutpointPrefixes Feature = 5
)

// The features of protocol version 6.
const (
	// ExtraRoots computes a state root within two seconds of a request, so that its result can be proven soon.
	ExtraRoots Feature = 6
	// FirstWalletChain rejects the listing of a chain that would give a plain wallet address another account.
	FirstWalletChain Feature = 6
	// UnminedPayouts lets a planned payout delay its account's liquidation until it is mined.
	UnminedPayouts Feature = 6
	// HighEstimates lets a transaction wait whose estimate exceeds the limit, instead of treating it as one that fails.
	HighEstimates Feature = 6
	// EtherDuringReturns credits the ether at a deposit address while a token is returned from it.
	EtherDuringReturns Feature = 6
	// PersistentReturns refunds every ungranted loan by the automatic return, which never gives up.
	PersistentReturns Feature = 6
	// RequeuedRefunds lets a payout that was proven unpaid and queued again expire or be canceled on every chain.
	RequeuedRefunds Feature = 6
	// Remainders settles from a loan's collateral the small debt that would hold up its automatic return.
	Remainders Feature = 6
	// RevivedLoans keeps the terms of a pruned loan, so that a late deposit is returned.
	RevivedLoans Feature = 6
	// UnpaidEscrows charges an escrow loan neither interest nor a fee unless its payout is paid.
	UnpaidEscrows Feature = 6
	// FinalPayouts lets nothing leave an account that the reversal of its unfinal deposits would leave unsecured.
	FinalPayouts Feature = 6
	// CapSurplus lets payouts spend recent inflow before they draw on the outflow caps.
	CapSurplus Feature = 6
	// FrozenLiquidations lets any final suspended balance pay for a liquidation, also in a frozen pool.
	FrozenLiquidations Feature = 6
	// ExitAtPlan makes a payout's first plan its exit from the pool: it earns nothing before, and bears no loss afterward.
	ExitAtPlan Feature = 6
	// IndebtedInsurers makes an automatic insurer with debt pay losses with the final supply that it can spare.
	IndebtedInsurers Feature = 6
	// LastVoteWins takes every parameter that a proposal sets out of the proposals that passed before it.
	LastVoteWins Feature = 6
	// LateVotes gives each yes vote its own lifetime, instead of the proposal's.
	LateVotes Feature = 6
	// PromptSettlement settles a Solana batch that has only one transaction as soon as that is finalized.
	PromptSettlement Feature = 6
	// CommittedFloat plans a transaction on Solana only if the float also covers all open ones.
	CommittedFloat Feature = 6
	// WidePipeline lets a vault have more transactions open: on numbered chains, on EVM networks, and in the gas window.
	WidePipeline Feature = 6
	// TimeToSign bumps a Bitcoin transaction only when the members have had time to sign it.
	TimeToSign Feature = 6
	// FROSTTests has members test new Ed25519 shares with FROST. It changes no result, but they must switch together.
	FROSTTests Feature = 6
	// RisingPriorityFees raises the price of a Solana payment's retries, and charges a payout for attempts that its payee made fail.
	RisingPriorityFees Feature = 6
	// PaidRent creates a payee's token account on Solana only if the payout's fee includes its rent.
	PaidRent Feature = 6
	// ApproximateBalances lets members sign on Solana and ICP if Q of them report enough custody, even in different amounts.
	ApproximateBalances Feature = 6
	// EtherHeights keeps the height at which ether is attested for ten seconds, and drops an address's tallies at its credit.
	EtherHeights Feature = 6
	// SmallCoins keeps a stranger's small coins from blocking a merge, or from costing a payout its place in the queue.
	SmallCoins Feature = 6
	// Custodians lets anybody with enough collateral keep a coin of the Bitcoin pool under their own key.
	Custodians Feature = 6
)

// The features of protocol version 7.
const (
	// StablecoinRates lowers a stablecoin's maximum borrow rate from 309% to 36%, if it has the old model's rate curve.
	StablecoinRates Feature = 7
)

// Since returns the first protocol version that has the feature.
func (f Feature) Since() uint64 { return uint64(f) }

// Has reports whether the protocol version in force has a feature.
func (e *Env) Has(f Feature) bool { return e.Version >= f.Since() }

// KnowsRules reports whether this program can apply log entries under protocol version v.
func KnowsRules(v uint64) bool { return v >= FirstRules && v <= NewestRules }

// RulesError reports that the input needs a newer protocol version than this program supports.
type RulesError struct{ Needs uint64 }

func (e *RulesError) Error() string {
	return fmt.Sprintf("protocol version %d is required, but this release supports versions %d to %d: install a newer release; nothing was changed",
		e.Needs, FirstRules, NewestRules)
}
