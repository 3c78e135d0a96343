package ledgertest

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// This file has a Market's members observe its Ethereum, as packages chains/ethereum and node/plan do.

// EthereumAssets are the assets on a Market's Ethereum.
var EthereumAssets = []string{"eth", USDTPool}

func (m *Market) ethereumFee() ledger.FeeReport {
	return ledger.FeeReport{Chain: ledger.Ethereum, Rate: uint64(m.Gwei * Gwei), Tip: uint64(m.Tip * Gwei)}
}

func (m *Market) observeEthereum() {
	for _, at := range m.ethereum.funded {
		m.countEther(at)
	}
	m.reportFloats()
	m.reportAbsurdFees()
	if m.WeighsEther {
		for _, asset := range EthereumAssets {
			m.reportCustody(asset)
		}
	}
}

// countEther attests the deposit that an address's final balance shows, if there is one.
func (m *Market) countEther(at string) {
	height := m.FinalHeight()
	if f, word := EtherFact(m.State, ledger.Ethereum, at, height, "e", m.BalanceAt("eth", at, height)); word == ledger.NativeMore && !m.State.Counted(f.ID) {
		m.Attest(ledger.KindInflow, f)
	}
}

func (m *Market) reportFloats() {
	chain, _ := m.State.Chain(ledger.Ethereum)
	for _, role := range address.ChainOf(ledger.Ethereum).Vaults {
		if v := m.Vault(ledger.Ethereum, role); !v.Booked && !m.BalanceAt("eth", v.Address, m.FinalHeight()).Less(chain.Float) {
			m.Attest(ledger.KindFloat, ledger.FloatFact{Chain: ledger.Ethereum, Address: v.Address, Amount: chain.Float})
		}
	}
}

func (m *Market) reportAbsurdFees() {
	own := m.ethereumFee()
	for _, b := range m.Payments() {
		a := b.Newest()
		if b.Chain != ledger.Ethereum || b.Spent != nil || len(a.Absurd) > 0 {
			continue
		}
		rival, pending := m.ethereum.mempool[a.Ethereum.From][a.Ethereum.Sequence]
		rejected := pending && rival.batch.Newest().Body != a.Body && !m.admits(a.Ethereum)
		if rejected && a.Ethereum.FeeCap < own.Tip+2*own.Rate || m.State.FeeIsAbsurd(b.Chain, a, own) {
			m.Attest(ledger.KindFeeAbsurd, ledger.FeeAbsurd{Batch: b.ID, Body: a.Body})
		}
	}
}

// reportCustody answers an asset's reconciliation one round late, so that requests can come in between.
func (m *Market) reportCustody(asset string) {
	const roundMillis = 60_000 / MarketMinute
	check := At(&m.State.Solvency, asset).Open
	if check == nil || len(check.Words) > 0 || m.State.Millis < check.Asked+roundMillis {
		return
	}
	hot, gas := m.Vault(ledger.Ethereum, address.RoleHot).Address, m.Vault(ledger.Ethereum, address.RoleGas).Address
	owners := append([]string{hot, gas}, check.At...)
	for _, w := range CustodyOf(m.State).AllRetiredVaults(ledger.Ethereum) {
		owners = append(owners, w.Address)
	}
	slices.Sort(owners)
	f := ledger.BalanceFact{Asset: asset, Asked: check.Asked, Height: check.Height, Block: "e"}
	for _, owner := range slices.Compact(owners) {
		held := m.BalanceAt(asset, owner, check.Height)
		f.Amount = Must(fixed.Add(f.Amount, held))
		if owner == check.Vault || check.Vault == "" && owner == gas {
			f.AtGas = held
		} else if owner != hot && owner != gas {
			f.Waiting = Must(fixed.Add(f.Waiting, held))
		}
	}
	m.Attest(ledger.KindBalance, f)
}

// estimateOnEthereum returns the members' gas estimate, or 0 if the sender lacks the tokens.
func (m *Market) estimateOnEthereum(ask ledger.GasAsk) uint64 {
	if len(ask.Data) == 0 {
		return payouts.TransferGas
	}
	if m.Balance(USDTPool, ask.From).Less(PaymentOf(&ledger.EthereumTx{Data: ask.Data}).Amount) {
		return 0
	}
	return m.tokenGas() + m.tokenGas()/64 // An estimate is a little too high.
}

// broadcast signs the newest transaction of a batch if members would, and sends all signed ones.
func (m *Market) broadcast(b ledger.Batch) {
	signed := m.signed[b.ID]
	if !slices.ContainsFunc(signed, func(old ledger.Batch) bool { return old.Newest().Body == b.Newest().Body }) && m.signs(b) {
		signed = slices.Insert(signed, 0, b)
		slices.SortStableFunc(signed, func(x, y ledger.Batch) int { return cmp.Compare(y.Newest().FeeRate(), x.Newest().FeeRate()) })
		m.signed[b.ID] = signed
	}
	for _, version := range signed {
		m.submit(version)
	}
}

// signs reports whether the newest transaction of a batch passes the signers' checks.
func (m *Market) signs(b ledger.Batch) bool {
	a := b.Newest()
	var pays []ledger.Payment
	if p := PaymentOf(a.Ethereum); !p.Amount.IsZero() {
		pays = append(pays, p)
	}
	proven := !m.WeighsEther || m.State.Unproven(b) == ""
	return proven && m.State.VerifySpend(b.ID, a.K, []string{a.Ethereum.Anchor(b.Chain)}, pays) == nil
}

// DepositAddress returns a user's newest supply address on Ethereum.
func (m *Market) DepositAddress(u MarketUser) string {
	w, _ := m.State.AddressOf(u.ID, ledger.Ethereum, ledger.PurposeSupply)
	return w.Address
}

// Transfer puts a deposit into Ethereum's newest block. Members attest tokens when they have enough
// confirmations, and count ether when it is final.
func (m *Market) Transfer(to, asset string, coins float64) {
	h, amount := holding{asset, to}, Num(m.Units(asset, coins))
	m.ethereum.credit(h, m.EthereumHeight(), amount)
	if asset == "eth" {
		return
	}
	f := ledger.InflowFact{
		Chain: ledger.Ethereum, ID: fmt.Sprintf("%x:0", SeedOf(to, len(m.ethereum.balances[h]))),
		Address: to, Asset: asset, Amount: amount, Height: m.EthereumHeight(), Block: "e",
	}
	m.after(max(1, int(m.State.InflowDepth(ledger.Ethereum, 0))), func() { m.Attest(ledger.KindInflow, f) })
}

// FundFloats restores Ethereum's floats to their size in the genesis, on the chain and in the ledger. It stands
// for the operators' transfer and its booking, and dates both back so that open reconciliations stay valid.
func (m *Market) FundFloats() {
	chain, _ := m.State.Chain(ledger.Ethereum)
	for _, role := range address.ChainOf(ledger.Ethereum).Vaults {
		vault := m.Vault(ledger.Ethereum, role)
		wei := LessOrZero(Must(fixed.Add(chain.Float, vault.Due)), vault.Float)
		m.ethereum.credit(holding{"eth", vault.Address}, 0, wei)
		CustodyOf(m.State).Senders.Store(vault.Receive(wei))
	}
}
