package client

import (
	"context"
	"encoding/hex"
	"time"
)

// Bonds lists the funds that operators have locked to cover losses ahead of depositors.
type Bonds struct {
	Meta
	Bonds    []Bond `json:"bonds" doc:"The bonds in the pools, at most one per member and pool."`
	CoverBps uint64 `json:"coverBps" doc:"The first-loss cover across all pools: the loss that treasuries, insurance accounts and bonds absorb ahead of depositors, in basis points of deposits."`

	External       []ExternalBond `json:"external" doc:"Bitcoin that operators have locked outside the pools, to compensate depositors for theft by members."`
	TheftCoverBps  uint64         `json:"theftCoverBps" doc:"The theft cover: the sum of the m smallest external bonds, in basis points of all supply and open withdrawals."`
	Guardians      []string       `json:"guardians" doc:"The x-only public keys of the guardians, who can slash external bonds. If the list is empty, external bonds are not available."`
	GuardianQuorum uint64         `json:"guardianQuorum" doc:"The number of guardians needed to slash a bond."`

	Insured       bool    `json:"insured,omitempty" doc:"True if both the theft cover and the cover limit are at least 100%, and the guardians are watching. Otherwise deposits are not insured against theft."`
	CoverLimitBps uint64  `json:"coverLimitBps,omitempty" doc:"The cover limit: the theft cover below which new deposits are suspended, in basis points. Absent if there is no limit."`
	CoverRoom     *string `json:"coverRoomValue,omitempty" doc:"The value that can still be supplied to all pools together under the cover limit, in USD with 8 decimals. Absent if there is no limit."`

	BondWatch   *GuardianWatch `json:"bondWatch,omitempty" doc:"When the guardians were last seen. Absent if there are none."`
	EscrowWatch *GuardianWatch `json:"escrowWatch,omitempty" doc:"The same for the guardians of new escrow loans."`

	Faults []Fault `json:"faults" doc:"Members that approved two conflicting histories. They lose some or all of their bonds in the pools."`
}

// Bond is an operator's supply that covers the losses of its pool.
type Bond struct {
	Account  string     `json:"account" doc:"The ID of the account that holds the bond. No wallet controls this account."`
	Owner    string     `json:"owner" doc:"The ID of the account that locked the bond and receives what remains of it."`
	Member   string     `json:"member" doc:"The name of the member that the bond backs."`
	MemberID string     `json:"memberId" doc:"The member's ID as it appears in signed messages."`
	Pool     string     `json:"pool"`
	Symbol   string     `json:"symbol"`
	Decimals uint8      `json:"decimals"`
	Amount   string     `json:"amount" doc:"The bond including earned interest, in base units."`
	Opens    *time.Time `json:"opens,omitempty" doc:"The time from which the owner can release the bond. Absent while the member is on the committee."`
	Owes     []BondDebt `json:"owes,omitempty" doc:"Losses that the bond has taken over from other pools. They are repaid by the member's bond in that asset or by a liquidator. Until then, the bond covers losses in its own pool only with what these debts do not need as collateral."`
}

// BondDebt is a bond's debt in one pool.
type BondDebt struct {
	Pool     string `json:"pool"`
	Symbol   string `json:"symbol"`
	Decimals uint8  `json:"decimals"`
	Amount   string `json:"amount" doc:"The amount, in base units."`
}

// Fault is a charge of misbehavior against a member.
type Fault struct {
	Member string     `json:"member" doc:"The member's name."`
	Epoch  uint64     `json:"epoch" doc:"The epoch in which the member approved both histories."`
	Due    *time.Time `json:"due,omitempty" doc:"The time at which the penalty applies, unless a vote waives it. Absent once it has been applied or waived."`
	Whole  bool       `json:"whole" doc:"True if both histories were certified. The member then loses all of its bonds, and otherwise 5% of them."`
}

// ExternalBond is a Bitcoin output that its operator can reclaim after 90 days, and guardians can spend at any time.
type ExternalBond struct {
	Member   string `json:"member" doc:"The name of the member that the bond backs."`
	MemberID string `json:"memberId" doc:"The member's ID as it appears in signed messages."`
	Address  string `json:"address" doc:"The bond's address. Anyone can derive it from the keys of the operator and the guardians."`
	Outpoint string `json:"outpoint" doc:"The coin, as txid:vout."`
	Symbol   string `json:"symbol"`
	Decimals uint8  `json:"decimals"`
	Amount   string `json:"amount" doc:"The coin's value, in satoshis."`
	Height   uint64 `json:"height" doc:"The height of the block that contains the coin."`
	Blocks   uint64 `json:"blocks" doc:"The number of blocks for which the bond still counts as cover. It counts until 30 days before the operator can reclaim it. 0 after that, or if the current guardians cannot form its quorum."`

	FormerGuardians bool `json:"formerGuardians,omitempty" doc:"True if the guardians or their quorum have changed since the bond's address was registered."`
}

// Bonds reads the operators' bonds.
func (c *Client) Bonds(ctx context.Context) (*Bonds, error) { return get[Bonds](ctx, c, "/v1/bonds") }

// Evidence is a file from the directory contradictions/ of a node.
type Evidence struct {
	Evidence string `json:"evidence" doc:"The contents of the evidence file, in hex." maxLength:"7000"`
}

// SubmitEvidence has the node submit a file that proves that members approved two conflicting histories.
func (c *Control) SubmitEvidence(ctx context.Context, file []byte) (*Said, error) {
	return c.say(ctx, "/evidence", Evidence{hex.EncodeToString(file)})
}

// BondKey is an operator's key for their external bond.
type BondKey struct {
	Key string `json:"key" doc:"The operator's x-only public key: 64 hex digits." maxLength:"80"`
}

// BondScript is the address to which an operator sends their external bond.
type BondScript struct {
	Meta
	Address    string `json:"address"`
	Descriptor string `json:"descriptor" doc:"The output descriptor to import into the wallet that holds the key."`
}

// BondScript has the node attest the key that can reclaim its operator's external bond. It returns the address at which
// members watch for the bond from then on.
func (c *Control) BondScript(ctx context.Context, key string) (*BondScript, error) {
	var out BondScript
	_, err := c.post(ctx, "/bond-key", BondKey{Key: key}, &out)
	return &out, err
}
