package client

import "time"

// Outflow is a payout.
type Outflow struct {
	ID            uint64     `json:"id"`
	Kind          string     `json:"kind"`
	Account       string     `json:"account,omitempty"`
	Asset         string     `json:"asset"`
	Symbol        string     `json:"symbol"`
	Decimals      uint8      `json:"decimals"`
	State         string     `json:"state" doc:"QUEUED: no transaction is planned yet. PLANNED: the transaction is being signed or broadcast. MINED: it is in a block. CANCELLING: a transaction that cancels the payout is pending. PAID: the payout is final. UNPAID_PROVEN: the anchor was spent without making the payout. REFUNDED: the account's balance was restored, less any fee that was spent and any share of a loss. HOLD: the chain contradicts the ledger, and the members must vote."`
	Status        string     `json:"status" doc:"The status from the point of view of the account owner. active means a loan that has been paid out and is still owed."`
	Paid          bool       `json:"paid" doc:"True once the coins have reached the destination and the transaction is final. It never changes back."`
	Gross         string     `json:"gross" doc:"The amount debited from the account, in base units."`
	MaxFee        string     `json:"maxFee"`
	Fee           string     `json:"fee,omitempty" doc:"The fee, in base units. It is fixed when the transaction is planned."`
	Net           string     `json:"net,omitempty" doc:"The amount that the destination receives, in base units: gross minus fee."`
	To            string     `json:"to"`
	Chain         string     `json:"chain"`
	Boosted       bool       `json:"boosted,omitempty" doc:"True for a small Bitcoin payout that the pool vault advances, in one transaction with other payouts."`
	Subaccount    string     `json:"subaccount,omitempty" doc:"On Bitcoin, the destination's subaccount in the minter vault's accounts: 0x03 followed by the number of the address."`
	Batch         uint64     `json:"batch,omitempty"`
	Binding       uint64     `json:"binding"`
	Anchor        string     `json:"anchor,omitempty" doc:"The coin or nonce that the payout's transaction must consume."`
	TxID          string     `json:"txid,omitempty" doc:"The ID of the final transaction."`
	Confirmations uint64     `json:"confirmations"`
	Required      uint64     `json:"requiredConfirmations"`
	Created       time.Time  `json:"created"`
	Closed        *time.Time `json:"closed,omitempty"`

	Return *TokenReturn `json:"tokenReturn,omitempty" doc:"Present if the payout returns an unlisted token. Its asset is then the network's native coin, and its own amounts are 0."`
}

// OutflowDetail is a payout with all of its attempts.
type OutflowDetail struct {
	Meta
	Outflow
	Request  string          `json:"request,omitempty" doc:"The ID of the request that created the payout, if there was one and it is in this node's history."`
	Loss     string          `json:"loss,omitempty" doc:"The share of its pool's losses that the account has paid for this payout, in base units, according to this node's history. A queued payout is refunded if its account cannot cover that share."`
	Steps    []OutflowStep   `json:"steps" doc:"The states that the payout has entered, oldest first, according to this node's history."`
	Attempts []Attempt       `json:"attempts"`
	Local    OutflowSessions `json:"local" doc:"The signing sessions in which this node took part, and the transactions that it broadcast."`
}

// OutflowStep is the time at which a payout entered a state.
type OutflowStep struct {
	State    string    `json:"state"`
	LogIndex uint64    `json:"logIndex"`
	Time     time.Time `json:"time"`
}

// OutflowSessions are the responding node's signing sessions for a payout.
type OutflowSessions struct {
	Signed  []SignedSession   `json:"signed"`
	Running []Session         `json:"running"`
	Sent    []SentTransaction `json:"sent" doc:"The transactions that this node has broadcast. They are listed until one of them is final."`
}

// SentTransaction is a transaction that a node has broadcast. At most one of a payout's transactions can confirm.
type SentTransaction struct {
	Attempt uint64    `json:"attempt"`
	TxID    string    `json:"txid"`
	Time    time.Time `json:"time" doc:"The time at which the chain node first accepted the transaction."`
}

// Attempt is one planned transaction, with the members that are to sign it.
type Attempt struct {
	Attempt  uint64    `json:"attempt"`
	Kind     string    `json:"kind"`
	LogIndex uint64    `json:"logIndex" doc:"The log index at which the attempt was planned."`
	At       string    `json:"at" doc:"The attempt's position in the ledger's hash chain."`
	Planned  time.Time `json:"planned"`
	Deadline time.Time `json:"deadline"`
	Epoch    uint64    `json:"epoch"`
	M        int       `json:"m"`
	Roster   []string  `json:"roster" doc:"The names of the members, in the order in which they are selected to sign."`
	GaveUp   []string  `json:"gaveUp"`
}

// Session is a signing session in progress on the responding node.
type Session struct {
	Session string    `json:"session"`
	Batch   uint64    `json:"batch"`
	Attempt uint64    `json:"attempt"`
	Input   uint64    `json:"input"`
	Turn    uint64    `json:"turn"`
	Parties []string  `json:"parties"`
	Round   int       `json:"round"`
	Waiting []string  `json:"waitingFor"`
	Since   time.Time `json:"since" doc:"The time at which the session started."`
}

// SignedSession is a finished signing session.
type SignedSession struct {
	Session   string    `json:"session"`
	Attempt   uint64    `json:"attempt"`
	Input     uint64    `json:"input"`
	Turn      uint64    `json:"turn"`
	Parties   []string  `json:"parties"`
	Signature string    `json:"signature" doc:"The signature as r followed by s, in hex."`
	TxID      string    `json:"txid,omitempty"`
	Finished  time.Time `json:"finished"`
}

// Sessions lists the signing sessions in progress.
type Sessions struct {
	Meta
	Sessions []Session `json:"sessions"`
}

// Outflows is a page of payouts: those of an account newest first, or all open ones oldest first.
type Outflows struct {
	Meta
	Outflows []Outflow `json:"outflows"`
	Next     string    `json:"next,omitempty" doc:"The cursor of the next page. Absent on the last page."`
}

// Why explains what a payout is waiting for.
type Why struct {
	Meta
	Outflow    uint64    `json:"outflow"`
	State      string    `json:"state"`
	Attempt    *uint64   `json:"attempt,omitempty"`
	Turn       *uint64   `json:"turn,omitempty"`
	Session    string    `json:"session,omitempty"`
	WaitingFor []Waiting `json:"waiting_for"`
	PassedOver []string  `json:"passed_over,omitempty" doc:"An older name for passedOver."`
	Waits      []Waiting `json:"waitingFor"`
	Passed     []string  `json:"passedOver,omitempty" doc:"The members that are placed last among the attempt's signers because of proven misbehavior."`
	Next       *Next     `json:"next,omitempty"`

	ExpectedAfterCaps *time.Time `json:"expectedAfterCaps,omitempty" doc:"The time at which the outflow caps are expected to let the payout pass. It is an estimate, and is absent if the payout does not have to wait for a cap."`
}

// Waiting is one condition that a payout is waiting for.
type Waiting struct {
	Peer  string     `json:"peer,omitempty"`
	What  string     `json:"what" doc:"The kind of condition, as a stable name such as confirmations, halt or fee rate. The names prior outflow (an earlier payout), tick (the next planning step) and flip certificate (epoch activation) use older terms."`
	Since *time.Time `json:"since,omitempty" doc:"The time at which the wait began."`
	Have  string     `json:"have,omitempty"`
	Need  string     `json:"need,omitempty"`
}

// Next describes the automatic next step if the payout keeps waiting.
type Next struct {
	What string    `json:"what" doc:"What happens automatically if the payout is still waiting at the time in at."`
	At   time.Time `json:"at" doc:"The ledger time at which it happens."`
}
