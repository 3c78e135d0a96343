package ledgertest

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// ethereumChain is a Market's Ethereum. It keeps balances, nonces and one mempool independently of the
// ledger, and has one block per round. Its only token is USDT. It never reorganizes, its blocks are
// never full, and any tip is enough.
type ethereumChain struct {
	balances map[holding][]balanceAt // in ascending order of height
	funded   []string                // the addresses that have ever received ether
	nonces   map[string]uint64
	mempool  map[string]map[uint64]pendingTx // by sender and nonce
}

type holding struct{ asset, owner string }

type balanceAt struct {
	height uint64
	amount fixed.Int
}

// pendingTx is a transaction in the mempool, with its batch as it was at the broadcast.
type pendingTx struct {
	*ledger.EthereumTx
	batch ledger.Batch
}

func newEthereumChain() ethereumChain {
	return ethereumChain{balances: map[holding][]balanceAt{}, nonces: map[string]uint64{}, mempool: map[string]map[uint64]pendingTx{}}
}

// find returns a balance at a height, and the index of its first later change.
func (c *ethereumChain) find(h holding, height uint64) (amount fixed.Int, next int) {
	history := c.balances[h]
	if next = sort.Search(len(history), func(i int) bool { return history[i].height > height }); next > 0 {
		amount = history[next-1].amount
	}
	return amount, next
}

// credit raises a balance from a height on, which may be in the past.
func (c *ethereumChain) credit(h holding, height uint64, amount fixed.Int) {
	if h.asset == "eth" && len(c.balances[h]) == 0 {
		c.funded = append(c.funded, h.owner)
	}
	had, next := c.find(h, height)
	history := slices.Insert(c.balances[h], next, balanceAt{height, had})
	for i := next; i < len(history); i++ {
		history[i].amount = Must(fixed.Add(history[i].amount, amount))
	}
	c.balances[h] = history
}

// debit lowers a balance in the newest block. It panics if the balance is too low.
func (c *ethereumChain) debit(h holding, height uint64, amount fixed.Int) {
	had, _ := c.find(h, height)
	c.balances[h] = append(c.balances[h], balanceAt{height, Must(fixed.Sub(had, amount))})
}

// BalanceAt returns what an address held on Ethereum at a height.
func (m *Market) BalanceAt(asset, owner string, height uint64) fixed.Int {
	amount, _ := m.ethereum.find(holding{asset, owner}, height)
	return amount
}

// Balance returns what an address holds in Ethereum's newest block.
func (m *Market) Balance(asset, owner string) fixed.Int {
	return m.BalanceAt(asset, owner, m.EthereumHeight())
}

// outbids applies go-ethereum's replacement rule to a fee cap or a tip.
func outbids(fee, old uint64) bool { return fee > old && fee >= old*110/100 }

// admits reports whether the mempool accepts a transaction. As in go-ethereum, the sender must be able
// to pay for all of its pending transactions at their fee caps.
func (m *Market) admits(tx *ledger.EthereumTx) bool {
	var c fixed.Calc
	need := c.Add(tx.Reserved(), tx.Value)
	for nonce, old := range m.ethereum.mempool[tx.From] {
		if nonce != tx.Sequence {
			need = c.Add(need, c.Add(old.Reserved(), old.Value))
		} else if !outbids(tx.FeeCap, old.FeeCap) || !outbids(tx.Tip, old.Tip) {
			return false
		}
	}
	valid := tx.Sequence >= m.ethereum.nonces[tx.From] && tx.Tip <= tx.FeeCap && tx.Gas >= payouts.TransferGas
	return valid && c.Err() == nil && !m.Balance("eth", tx.From).Less(need)
}

// submit offers the newest transaction of a batch to the mempool.
func (m *Market) submit(b ledger.Batch) {
	tx := b.Newest().Ethereum
	if !m.admits(tx) {
		return
	}
	if m.ethereum.mempool[tx.From] == nil {
		m.ethereum.mempool[tx.From] = map[uint64]pendingTx{}
	}
	m.ethereum.mempool[tx.From][tx.Sequence] = pendingTx{tx, b}
}

// mineEthereum mines each sender's transactions in the order of their nonces, up to the first that
// does not pay the base fee or is refused.
func (m *Market) mineEthereum() {
	for _, from := range slices.Sorted(maps.Keys(m.ethereum.mempool)) {
		for {
			tx, ok := m.ethereum.mempool[from][m.ethereum.nonces[from]]
			if !ok || m.Mined[tx.batch.ID] || tx.FeeCap < m.ethereumFee().Rate || m.Refuses != nil && m.Refuses(tx.EthereumTx) {
				break
			}
			final := m.FinalFact(tx.batch, m.outcomeOf(tx.EthereumTx))
			final.Fee, final.Height = m.ExecuteOnEthereum(tx.EthereumTx), m.EthereumHeight()
			m.Charged[tx.batch.Outflows[0]] = final.Fee
			m.confirm(ledger.Ethereum, final)
		}
	}
}

// PaymentOf decodes the transfer that a transaction on a Market's Ethereum makes.
func PaymentOf(tx *ledger.EthereumTx) ledger.Payment {
	if len(tx.Data) == 0 {
		return ledger.Payment{Asset: "eth", To: tx.To, Amount: tx.Value}
	}
	to, amount := tx.Data[4+12:4+32], bytes.TrimLeft(tx.Data[4+32:], "\x00")
	return ledger.Payment{Asset: USDTPool, To: address.EthereumAddress([20]byte(to)), Amount: Must(fixed.FromBytes(amount))}
}

func (m *Market) tokenGas() uint64 { return cmp.Or(m.TokenGas, TokenTransferGas) }

func (m *Market) gasNeeded(tx *ledger.EthereumTx) uint64 {
	if len(tx.Data) > 0 {
		return m.tokenGas()
	}
	return payouts.TransferGas
}

// outcomeOf returns how a transaction would end in the newest block.
func (m *Market) outcomeOf(tx *ledger.EthereumTx) ledger.Outcome {
	switch p := PaymentOf(tx); {
	case tx.Gas < m.gasNeeded(tx) || m.Balance(p.Asset, tx.From).Less(p.Amount):
		return ledger.OutcomeReverted
	case tx.To == tx.From && p.Amount.IsZero():
		return ledger.OutcomeSelf
	}
	return ledger.OutcomePaid
}

// ExecuteOnEthereum puts a transaction into the newest block, and returns its fee.
func (m *Market) ExecuteOnEthereum(tx *ledger.EthereumTx) fixed.Int {
	c, height := &m.ethereum, m.EthereumHeight()
	if p := PaymentOf(tx); m.outcomeOf(tx) == ledger.OutcomePaid {
		c.debit(holding{p.Asset, tx.From}, height, p.Amount)
		c.credit(holding{p.Asset, p.To}, height, p.Amount)
	}
	fee := Must(fixed.Mul(fixed.New(min(tx.Gas, m.gasNeeded(tx))), fixed.New(min(tx.FeeCap, m.ethereumFee().Rate+tx.Tip))))
	c.debit(holding{"eth", tx.From}, height, fee)
	c.nonces[tx.From]++
	if delete(c.mempool[tx.From], tx.Sequence); len(c.mempool[tx.From]) == 0 {
		delete(c.mempool, tx.From)
	}
	return fee
}

// DescribeEthereum lists the open outflows and the cluster's senders, as the ledger and the chain see them.
func (m *Market) DescribeEthereum() string {
	var out strings.Builder
	outflow := func(id uint64) string {
		o := At(&m.State.Outflows, id)
		return fmt.Sprintf("outflow %d (%v, %v) of %g %s from %.8q to %.8q", id, o.Kind, o.State, m.Coins(o.Asset, o.Gross), o.Asset, o.From, o.To)
	}
	fees := func(tx *ledger.EthereumTx) string {
		if tx == nil {
			return "none"
		}
		return fmt.Sprintf("%.4g/%.4g gwei (cancel %t)", float64(tx.FeeCap)/Gwei, float64(tx.Tip)/Gwei, tx.To == tx.From)
	}
	for id := range m.State.Queue.All() {
		fmt.Fprintf(&out, "queued: %s\n", outflow(id))
	}
	for _, b := range m.Payments() {
		if tx := b.Newest().Ethereum; tx != nil {
			fmt.Fprintf(&out, "batch %d, %.8s nonce %d: %s; %d transactions, newest %s, in the mempool %s\n", b.ID, tx.From, tx.Sequence,
				outflow(b.Outflows[0]), b.Bodies(), fees(tx), fees(m.ethereum.mempool[tx.From][tx.Sequence].EthereumTx))
		}
	}
	eth := func(wei fixed.Int) float64 { return m.Coins("eth", wei) }
	for _, at := range m.ethereum.funded {
		if w, ours := m.State.Watched.Get(ledger.Ethereum + "/" + at); ours {
			s := m.State.SenderOn(ledger.Ethereum, at)
			fmt.Fprintf(&out, "%.8s %s %s: chain has %.6g ETH, %g USDT, nonce %d; ", at, w.Key, w.Path.Role,
				eth(m.Balance("eth", at)), m.Coins(USDTPool, m.Balance(USDTPool, at)), m.ethereum.nonces[at])
			fmt.Fprintf(&out, "next %d, open %d, gas open %d, float %.6g, due %.6g, received %.6g, unswept %.6g, uncredited %.6g\n",
				s.Next, s.Open, s.GasOpen, eth(s.Float), eth(s.Due), eth(s.Received), eth(s.Unswept), eth(s.Uncredited))
		}
	}
	return out.String()
}
