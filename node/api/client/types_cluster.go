package client

import "time"

// Key is one master key. A client pins it at first use.
type Key struct {
	Key       string `json:"key"`
	Scheme    string `json:"scheme" enum:"ecdsa,ed25519"`
	MasterPub string `json:"masterPub" doc:"The master public key, in hex."`
	Epoch     uint64 `json:"epoch"`
}

// Member is a member of the current epoch.
type Member struct {
	ID        string     `json:"id"`
	Name      string     `json:"name"`
	Operator  string     `json:"operator"`
	LastHeard *time.Time `json:"lastHeard,omitempty" doc:"The time of the member's last accepted clock attestation, or of its last contact with this node, whichever is later."`
	Present   bool       `json:"present"`
	Heights   []Height   `json:"heights"`
	Blamed    *Blamed    `json:"blamed,omitempty" doc:"Misbehavior in signing that has been proven against the member since it joined."`

	Connection string `json:"connection,omitempty" enum:"connected,preparing-keys,unreachable,different-genesis" doc:"The state of the responding node's connection to the member. A connected member is preparing-keys until the cluster has its first keys. The value different-genesis rests on the member's own claim."`

	Obstacles []Obstacle `json:"obstacles,omitempty" doc:"What keeps the member from signing. Absent if nothing does."`
}

// Obstacle is a reason why a member cannot sign.
type Obstacle struct {
	Cause string `json:"cause" doc:"One of offline, ledger, clock, custody, shares, journal, chain, limit, screening and backup. Later releases may add causes. With the cause backup, the member signs payouts, but no key refresh or committee change can finish."`
	Chain string `json:"chain,omitempty" doc:"The chain whose payouts are affected. Absent if all are."`
	Text  string `json:"text" doc:"A description for people. The member's own node gives more detail than the others."`
}

// These are the values of Member.Connection.
const (
	ConnectionConnected        = "connected"
	ConnectionPreparingKeys    = "preparing-keys"
	ConnectionUnreachable      = "unreachable"
	ConnectionDifferentGenesis = "different-genesis"
)

// Blamed describes a member's invalid signing messages that more than f members have verified.
type Blamed struct {
	Proofs    uint64     `json:"proofs" doc:"The number of proofs. At most one per minute is counted."`
	Check     string     `json:"check" doc:"The check that the member's latest invalid message failed, as numbered in the signing specification. E6 means two different messages for the same slot."`
	Round     uint8      `json:"round" doc:"The round of the signing protocol in which the invalid message was sent."`
	Batch     uint64     `json:"batch"`
	Session   string     `json:"session"`
	Evidence  string     `json:"evidence" doc:"The SHA-256 hash of the message envelope. It is the file's name in the evidence/ directory of the nodes that verified it."`
	At        time.Time  `json:"at" doc:"The ledger time of the latest proof."`
	LastUntil *time.Time `json:"lastUntil,omitempty" doc:"The time until which the member is placed last among the signers of new attempts. Absent once that period has ended."`
}

// Height is the block height of a chain that a member has attested.
type Height struct {
	Chain  string `json:"chain"`
	Height uint64 `json:"height"`
	Hash   string `json:"hash"`
}

// Members lists the members of the current epoch.
type Members struct {
	Meta
	Epoch   uint64   `json:"epoch"`
	Members []Member `json:"members"`

	Contacts []Contact `json:"contacts,omitempty" doc:"The operators and escrow guardians, according to this node's own settings. Nobody has verified them."`
}

// Chain is one chain as the ledger sees it, and as this node follows it.
type Chain struct {
	Name    string            `json:"name"`
	CAIP2   string            `json:"caip2"`
	Height  uint64            `json:"height" doc:"The greatest block height that factQuorum members have attested."`
	Reached *time.Time        `json:"reached,omitempty"`
	Final   uint64            `json:"finality" doc:"The number of confirmations after which a block is final. 0 if the chain reports finality itself."`
	Rate    uint64            `json:"feeRate" doc:"The fee rate in the chain's own unit: sat/kvB on Bitcoin, litoshi/kvB on Litecoin, and the base fee in wei on Ethereum."`
	Tip     uint64            `json:"tip,omitempty" doc:"The priority fee. On Ethereum it is in wei."`
	RateAge *uint64           `json:"feeRateAgeSeconds,omitempty"`
	Vaults  []Address         `json:"vaults,omitempty" doc:"The cluster's vault addresses on this chain. Absent until the cluster has generated its keys."`
	Floats  map[string]string `json:"gasFloats,omitempty" doc:"The float that the ledger records for each vault, in base units, by vault role."`
	Needs   map[string]string `json:"needsFloat,omitempty" doc:"The amount of the native coin that the operators must still send to each vault, in base units, by vault role. Until it arrives, the vault's sweeps and payouts wait."`
	Taproot bool              `json:"taproot,omitempty" doc:"True if accounts and vaults also have Taproot (P2TR) addresses. Litecoin reports it only if Bitcoin has them too, so rely on the field taproot of an address there."`
	Local   *LocalChain       `json:"local,omitempty"`

	FloatTargets map[string]string `json:"floatTargets,omitempty" doc:"The amount of the native coin that each float is configured to start with, in base units, by vault role."`

	Title        string `json:"title,omitempty" doc:"The network's name for people, such as Bitcoin, Base or Arbitrum One."`
	Kind         string `json:"kind,omitempty" doc:"The kind of a further EVM network: evm, op or nitro. Absent for Bitcoin, Litecoin, Ethereum, Solana and the Internet Computer. Accounts have the same addresses on all EVM networks."`
	Stalled      bool   `json:"stalled,omitempty" doc:"True while a further EVM network has an outage: its finalized height has stood still for so long that no transaction is planned there."`
	TokenReturns bool   `json:"tokenReturns,omitempty" doc:"True if unlisted tokens can be returned on this network."`
	SpareSigners *int   `json:"spareSigners,omitempty" doc:"The number of members that are able to sign on this chain, beyond those that a payout needs. If it is negative, payouts there wait. Absent until the cluster has keys."`
}

// LocalChain is the responding node's view of a chain.
type LocalChain struct {
	Name    string    `json:"name,omitempty"`
	Height  uint64    `json:"height" doc:"The height of the best block that this node has read."` // best block read
	Final   uint64    `json:"final"`                                                              // highest block that counts as final
	Read    time.Time `json:"read"`
	Failing string    `json:"failing,omitempty"` // the error of the last read, without the endpoint
	Rescan  string    `json:"rescan,omitempty" doc:"The blocks that the operator's last rescan could not read, if the node has given it up since it started."`
}

// Chains lists all chains.
type Chains struct {
	Meta
	Chains []Chain `json:"chains"`
}

// Cluster has the identity and keys that a client pins, and the cluster's main figures.
type Cluster struct {
	Meta
	Cluster    string    `json:"cluster" doc:"The cluster's identifier as it appears in signed messages."`
	Genesis    string    `json:"genesis" doc:"The SHA-256 hash of the genesis, in hex."`
	Name       string    `json:"name"`
	Brand      string    `json:"brand" doc:"The name with which every signed message begins."`
	Version    uint64    `json:"ledgerVersion"`
	Keys       []Key     `json:"keys" doc:"The master keys of the first key generation, which identify the cluster. Empty until it has generated them. /v1/keys lists every generation."`
	Epoch      uint64    `json:"epoch"`
	N          int       `json:"n"`
	M          int       `json:"m" doc:"The signing threshold: the number of members needed for a signature."`
	F          int       `json:"f" doc:"The number of Byzantine members that the cluster tolerates."`
	Q          int       `json:"q" doc:"The quorum: the number of approvals in a certificate."`
	FactQuorum int       `json:"factQuorum"`
	Members    []Member  `json:"members"`
	Chains     []Chain   `json:"chains"`
	Schemes    []string  `json:"schemes" doc:"The signature schemes with which wallets can sign requests. Those that begin with bip are for Bitcoin, eip for Ethereum, solana for Solana and ic- for the Internet Computer."`
	Wallets    []string  `json:"walletChains" doc:"The CAIP-2 IDs of additional chains whose wallets can sign requests, although the cluster holds no coins there."`
	LedgerTime time.Time `json:"ledgerTime"`
	LogIndex   uint64    `json:"logIndex"`
	Head       string    `json:"head"`
	CatchingUp bool      `json:"catchingUp"`
	Lag        uint64    `json:"lag,omitempty" doc:"The number of committed log entries that this node has not applied yet."`
	Halted     string    `json:"halted,omitempty" doc:"Why all payouts are halted. Absent if they are not."`
	Paused     *Paused   `json:"paused,omitempty" doc:"Present while a member has paused all payouts."`
	BorrowOff  bool      `json:"borrowDisabled"`

	Escrows *EscrowSettings `json:"escrows,omitempty" doc:"The conditions and the total of escrow loans. Absent if the cluster neither offers nor has any."`

	ExpireAfter        *time.Time `json:"expireAfter,omitempty" doc:"A request must expire after this time, or it is rejected with LOST. Absent if there is no such restriction."`
	ExpireAfterSeveral *time.Time `json:"expireAfterOfSeveral,omitempty" doc:"The same as expireAfter, for multisig (P2WSH) signers."`

	MaxExpirySeconds         uint64 `json:"maxExpirySeconds,omitempty" doc:"How far after the ledger time a request may expire, in seconds."`
	MaxMultisigExpirySeconds uint64 `json:"maxMultisigExpirySeconds,omitempty" doc:"The same as maxExpirySeconds, for multisig (P2WSH) signers."`

	SigningDelayedSince *time.Time `json:"signingDelayedSince,omitempty" doc:"Present while failing signing sessions of this node delay a payout or a sweep. It is the time at which the first of them began."`
}

// Certificate is Q approvals of one head, with the headers that lead to it.
type Certificate struct {
	Meta
	Height      uint64   `json:"height"`
	Head        string   `json:"head"`
	Epoch       uint64   `json:"epoch"`
	Signers     []string `json:"signers"`
	Certificate string   `json:"certificate" doc:"The certificate as canonical CBOR in hex, for verification."`
	Headers     []string `json:"headers" doc:"The headers from the requested log index to height, in ascending order, as canonical CBOR in hex. If there are more than 4,096 or some have been pruned, only the newest are included."`
}

// Status is a node's public status.
type Status struct {
	Meta
	Name       string               `json:"name"`
	Member     string               `json:"member"`
	Version    string               `json:"version"`
	Role       string               `json:"role"`
	Leader     string               `json:"leader,omitempty"`
	Applied    uint64               `json:"applied"`
	Lag        uint64               `json:"lag"`
	Ready      bool                 `json:"ready"`
	NotReady   []string             `json:"notReady,omitempty"`
	Cluster    string               `json:"cluster"`
	Checkpoint string               `json:"checkpoint,omitempty" doc:"The newest certified head as HEIGHT:HEAD. The operator of a joining node needs it."`
	Pin        string               `json:"pin,omitempty" doc:"The checkpoint as HEIGHT:HEAD:EPOCH:MEMBERS, which stays usable however late the node joins."`
	Epoch      uint64               `json:"epoch"`
	N          int                  `json:"n"`
	M          int                  `json:"m"`
	F          int                  `json:"f"`
	MaySpare   int                  `json:"maySpare" doc:"The number of members that are able to sign, beyond those that a payout needs, on the chain with the fewest. If it is negative, signing has stopped there, and the members' obstacles say why."`
	LedgerTime time.Time            `json:"ledgerTime"`
	Now        time.Time            `json:"now" doc:"The time on this node's clock. Ledger time stops while too few members are online."`
	CatchingUp bool                 `json:"catchingUp"`
	Halted     string               `json:"halted,omitempty"`
	Paused     *Paused              `json:"paused,omitempty"`
	Members    []Member             `json:"members"`
	Chains     []Chain              `json:"chains"`
	Prices     map[string]*Price    `json:"prices"`
	Open       map[string]uint64    `json:"openOutflows" doc:"The number of pending payouts, by state."`
	OpenSince  map[string]time.Time `json:"openOutflowsSince" doc:"The time at which the oldest pending payout was accepted, by state."`
	Caps       []CapLeft            `json:"caps" doc:"The outflow caps of the assets that have one."`
	Custody    []Custody            `json:"custody" doc:"The latest reconciliation of each asset's custody with the ledger."`
	BorrowOff  bool                 `json:"borrowOff,omitempty"`
	Oldest     *time.Time           `json:"oldestOpenOutflow,omitempty"`
	Seats      []Seat               `json:"seats" doc:"All current, former and prospective members."`
	Changes    []PendingChange      `json:"changes" doc:"Committee changes that have been approved but have not started."`
	Next       *NextEpoch           `json:"nextEpoch,omitempty" doc:"The epoch that is being prepared or activated."`
	Dropped    *DroppedEpoch        `json:"droppedEpoch,omitempty" doc:"The most recent epoch whose preparation was abandoned."`
	Escrows    *EscrowSettings      `json:"escrows,omitempty" doc:"The conditions and the total of escrow loans. Absent if the cluster neither offers nor has any."`
	Rotation   *Rotation            `json:"keyRotation,omitempty" doc:"The latest key rotation. Absent while the cluster has its first keys."`
	Drilled    *time.Time           `json:"drilled,omitempty" doc:"The time at which the last recovery drill with the current key shares was recorded. Absent if there has been none."`
	DrillDue   *time.Time           `json:"drillDue,omitempty" doc:"The time at which the next recovery drill is due. Absent until the cluster has keys."`
	Rules      Rules                `json:"rules"`
	Proposals  []PendingProposal    `json:"proposals,omitempty" doc:"The proposals that are open, or have passed and are not complete."`
	Needs      []Need               `json:"needs,omitempty" doc:"What a new cluster still needs before it can make its first loan, in the order in which to provide it. Absent if nothing is missing."`
	Local      LocalStatus          `json:"local"`
}

// Need is something that a new cluster lacks before it can lend.
type Need struct {
	Kind    string `json:"kind" enum:"member,keys,float,chain,price,vote,deposit,float-offer" doc:"The type of prerequisite that is missing."`
	What    string `json:"what" doc:"A description of what is needed and how to provide it."`
	Asset   string `json:"asset,omitempty" doc:"For a float, the asset to send."`
	Amount  string `json:"amount,omitempty" doc:"For a float, the amount to send, in base units."`
	Address string `json:"address,omitempty" doc:"For a float, the address to send it to."`
}

// Custody compares the attested balance of an asset at one block with the ledger's records. Amounts are base units.
type Custody struct {
	Asset    string     `json:"asset"`
	Height   uint64     `json:"height" doc:"The block height of the attested balance. 0 if no balance has been attested yet."`
	Counted  *time.Time `json:"counted,omitempty" doc:"The start time of the reconciliation to which amount, leaving, books, mustHold and missing belong, whether or not it succeeded. Absent before the first one."`
	Amount   string     `json:"amount" doc:"The balance at the cluster's addresses, in base units."`
	Leaving  string     `json:"leaving" doc:"The amount that the cluster's own transactions had paid out by that block but that the ledger still included, in base units."`
	Books    string     `json:"books" doc:"The amount that custody must hold according to the ledger, in base units."`
	MustHold string     `json:"mustHold,omitempty" doc:"What amount had to reach for nothing to be missing, in base units: books less leaving, with the unattributed and unattested coins that custody had to hold too."`
	Nobodys  string     `json:"unattributed" doc:"The balance of the vaults in excess of the ledger's records, in base units. It consists of unsolicited transfers and of floats that no vote has recorded yet. On Ethereum, custody must continue to hold it too."`
	AtGas    string     `json:"unattributedAtGas" doc:"On Ethereum, the part of unattributed that is in the gas vault. The rest is in the hot vault."`
	Missing  string     `json:"missing" doc:"The shortfall of custody, in base units."`
	Good     *time.Time `json:"good,omitempty" doc:"The start time of the latest successful reconciliation. If it is absent or more than ten minutes old, members sign no payouts of this asset."`
	Halted   string     `json:"halted,omitempty" doc:"Why payouts of this asset are halted. Absent if they are not."`
}

// Seat is a node's place in the committee's life cycle.
type Seat struct {
	Member string     `json:"member"`
	Name   string     `json:"name"`
	State  string     `json:"state" enum:"candidate,admitted,resharing,active,leaving,retired" doc:"The node's stage in the membership life cycle."`
	Until  *time.Time `json:"until,omitempty" doc:"The time at which the node's quarantine, or the vote about it, ends."`
	Epoch  uint64     `json:"epoch,omitempty" doc:"The current epoch. For the state resharing it is the next epoch, and for retired it is the member's last."`
}

// PendingChange is a change of the committee that has been decided but has not begun.
type PendingChange struct {
	Kind  string    `json:"kind" enum:"admit,replace,evict,leave,refresh,rollback,rekey" doc:"The type of committee change."`
	In    string    `json:"in,omitempty" doc:"The name of the member that joins."`
	Out   string    `json:"out,omitempty" doc:"The name of the member that leaves."`
	After string    `json:"after" doc:"A description of the committee after the change."`
	Since time.Time `json:"since" doc:"The time at which the change was approved."`
	Why   string    `json:"why,omitempty" doc:"Why the change has not started."`
	For   []string  `json:"waitsFor,omitempty" doc:"The members that are required but offline."`
}

// Rotation is the progress of a key rotation.
type Rotation struct {
	Escrows uint64 `json:"openEscrowLoans,omitempty" doc:"The number of open escrow loans under retired keys. Their coins cannot be moved."`

	Generation  uint64     `json:"generation" doc:"The generation of the newest keys. The first keys are generation 1."`
	Epoch       uint64     `json:"epoch" doc:"The epoch that introduced them."`
	Fingerprint string     `json:"fingerprint" doc:"Their fingerprint, which operators publish. A user must not take it from a node."`
	Proven      bool       `json:"proven" doc:"True once they have made their test signatures. No funds move before that."`
	Unmoved     []string   `json:"unmoved" doc:"The chains on which retired keys control funds that are worth their network fee."`
	Completed   *time.Time `json:"completed,omitempty" doc:"The time at which all such funds had moved."`
}

// NextEpoch is the progress of the next epoch's preparation.
type NextEpoch struct {
	Number   uint64     `json:"number"`
	Kind     string     `json:"kind" enum:"keygen,admit,replace,evict,leave,refresh,rollback,rekey" doc:"The change that the epoch makes. keygen is the initial key generation."`
	After    string     `json:"after" doc:"A description of the epoch's committee."`
	Began    *time.Time `json:"began,omitempty"`
	Deadline *time.Time `json:"deadline,omitempty" doc:"The time at which the preparation is abandoned and the current epoch continues. Key generation has no deadline."`
	Opened   bool       `json:"opened" doc:"True if the epoch is prepared and is waiting for the current committee's certificate."`
	Why      string     `json:"why" doc:"What the epoch is waiting for."`
	Keys     []NextKey  `json:"keys" doc:"The progress of each master key."`
	Advice   string     `json:"advice,omitempty" doc:"What operators can do if tries keep running out of time."`
}

// NextKey is the progress of one key of the next epoch.
type NextKey struct {
	Key      string     `json:"key"`
	Stage    string     `json:"stage" enum:"key shares,test signatures,done"`
	Try      uint64     `json:"try"`
	Tries    uint64     `json:"tries,omitempty" doc:"The maximum number of tries. Absent for key generation, which has no limit."`
	Deadline *time.Time `json:"deadline,omitempty" doc:"The deadline of the current try."`
	Ready    []string   `json:"ready" doc:"The members that hold a new key share."`
	Missing  []string   `json:"missing" doc:"The members that have not reported that they are ready, or have not attested every test signature."`
	Tests    string     `json:"tests,omitempty" doc:"The number of test signatures that all members have attested, and the total."`
	Blamed   []string   `json:"blamed,omitempty" doc:"The members that others blamed when they abandoned a try. This is a hint, not proof."`
}

// DroppedEpoch is an epoch that was abandoned. Its number is not reused.
type DroppedEpoch struct {
	Number  uint64    `json:"number"`
	Kind    string    `json:"kind" doc:"The change that the epoch would have made."`
	How     string    `json:"how" enum:"vote,deadline,tries,rollback"`
	Time    time.Time `json:"time"`
	Missing []string  `json:"missing,omitempty" doc:"The members that were not ready for every key."`
	Blamed  []string  `json:"blamed,omitempty"`
	Advice  string    `json:"advice,omitempty" doc:"What operators can do if tries keep running out of time."`
}

// CapLeft is the remaining outflow cap of an asset in base units, as of the last payout or tick.
type CapLeft struct {
	Asset    string `json:"asset"`
	Window   string `json:"window" enum:"hour,day"`
	Capacity string `json:"capacity"`
	Left     string `json:"left"`

	// The name is not "surplus", by which released SDKs recognize an escrow and its amounts in satoshis.
	RecentInflow string `json:"recentInflow,omitempty" doc:"Recent deposits and repayments that can leave in addition to left, in base units."`
}

// LocalStatus is the status that only the node itself knows.
type LocalStatus struct {
	Sessions  int       `json:"sessions" doc:"The number of active signing sessions in which this node takes part."`
	Started   time.Time `json:"started"`
	Keys      []string  `json:"keys" doc:"The IDs of the master keys for which this node holds a key share."`
	PreParams int       `json:"preParams"`        // sets that are ready for the next key generation
	Halted    string    `json:"halted,omitempty"` // the reason why it does not sign
	Care      []string  `json:"care,omitempty" doc:"Problems that need the operator's attention."`
	DiskDays  *int      `json:"diskDays,omitempty" doc:"The estimated number of days until the node rejects client requests for lack of disk space, based on the last week. Absent if disk usage is not growing."`

	SigningDelayedSince *time.Time `json:"signingDelayedSince,omitempty" doc:"Present while failing signing sessions of this node delay a payout or a sweep. It is the time at which the first of them began."`

	PriceSources []PriceSource `json:"priceSources,omitempty" doc:"The sources from which this node computes the prices that it reports."`
}

// PriceSource is the health of one venue or price server, as one node sees it.
type PriceSource struct {
	Name    string   `json:"name" doc:"The name of a public venue. An operator's own price server is identified only by its position, as in price server 1."`
	Quoting []string `json:"quoting" doc:"The symbols for which the latest request returned a usable price."`
	Failing []string `json:"failing" doc:"The symbols for which the latest request failed."`
}

// NodeDetail is Status with what only operators see.
type NodeDetail struct {
	Status
	Operator map[string]any `json:"operator"`
}
