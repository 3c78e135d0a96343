package lending

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// scalePools are the pools of spec lending §13 with the prices that the state
// begins at.
var scalePools = []struct {
	id       string
	decimals uint8
	price    string
	lt, ltv  uint64
	bonus    uint64
	stable   bool
}{
	{"btc", 8, "6000000000000", 7400, 6500, 10500, false},
	{"eth", 18, "300000000000", 7400, 6500, 10500, false},
	{"icp", 8, "500000000", 7000, 5000, 10750, false},
	{"sol", 9, "15000000000", 7000, 6000, 10700, false},
	{"usdc.eth", 6, "100000000", 7400, 6500, 10500, true},
	{"usdc.sol", 6, "100000000", 7400, 6500, 10500, true},
	{"usdt.eth", 6, "100000000", 7400, 6500, 10500, true},
}

// dice are numbers that are the same in every run.
type dice struct {
	seed [32]byte
	used int
}

func newDice(what string, i int) dice { return dice{seed: sha256.Sum256(fmt.Append(nil, what, i))} }

func (d *dice) roll(n uint64) uint64 {
	if d.used+8 > len(d.seed) {
		d.seed, d.used = sha256.Sum256(d.seed[:]), 0
	}
	v := binary.BigEndian.Uint64(d.seed[d.used:])
	d.used += 8
	return v % n
}

// scaleState holds count accounts: two collaterals and a debt, or one and two, at health factors spread
// evenly from 1.004 to 3. A whale's supply funds their loans.
func scaleState(tb testing.TB, count int) (*fixture, []core.AccountID) {
	tb.Helper()
	s := &fixture{Millis: 1_700_000_000_000, Params: core.DefaultParams(), Version: 1, NextOutflow: 1}
	s.Chains = []core.ChainParam{{Name: "btc", Final: 6}, {Name: "eth"}, {Name: "icp"}, {Name: "sol"}}
	for _, p := range scalePools {
		chain := p.id
		if p.stable {
			chain = p.id[len(p.id)-3:]
		}
		a := core.AssetParam{ID: p.id, Decimals: p.decimals, Chain: chain, Stable: p.stable}
		param := core.PoolParam{
			Asset: p.id, Base: 100, Opt: 8000, S1: 400, S2: 10000, RF: 1000, LTV: p.ltv, LT: p.lt, Bonus: p.bonus, LiqFee: 1000,
			MinSupply: fixed.New(1), MinBorrow: fixed.New(1), MinWithdraw: fixed.New(1), SameAsset: true,
		}
		if err := param.Validate(); err != nil {
			tb.Fatal(err)
		}
		s.Assets, s.Genesis.Pools = append(s.Assets, a), append(s.Genesis.Pools, param)
		s.Pools.Put(p.id, NewPool(param, a, s.time()))
		price(s, p.id, p.price)
	}
	s.Listing = s.Genesis.Listing()
	ids := make([]core.AccountID, count)
	for i := range count {
		s.addScaleAccount(i)
		ids[i] = scaleID(i)
	}
	whale := accounts.Account{ID: scaleID(-1), Wallets: []string{scaleWallet(-1)}, Nonce: 1}
	for _, p := range s.Pools.All() { // as much again as is owed, and then some
		if p.DebtShares.IsZero() {
			continue
		}
		whale.Positions = append(whale.Positions, accounts.Position{Pool: p.Param.Asset, Supply: must(fixed.MulDivCeil(p.DebtShares, fixed.New(3), fixed.New(1)))})
	}
	for _, at := range whale.Positions {
		s.addShares(at)
	}
	s.Accounts.Put(whale.ID, whale)
	for id, p := range s.Pools.All() {
		p.Cash = must(fixed.Add(p.SupplyShares, fixed.New(1_000_000)))
		p.Cash = must(fixed.Sub(p.Cash, p.DebtShares))
		p.Credited = must(fixed.Add(p.Cash, p.Reserved))
		s.Pools.Put(id, p)
	}
	if code := s.state().RefreshRates(); code != core.OK {
		tb.Fatal(code)
	}
	if err := s.check(); err != nil {
		tb.Fatal(err)
	}
	return s, ids
}

func scaleWallet(i int) string {
	h := sha256.Sum256(fmt.Append(nil, "wallet", i))
	if i%2 == 0 {
		return "eip155:1:0x" + hex.EncodeToString(h[:20])
	}
	return "bip122:000000000019d6689c085ae165831e93:bc1q" + hex.EncodeToString(h[:19])
}

func (s *fixture) addShares(at accounts.Position) {
	p := s.Pools.At(at.Pool)
	p.SupplyShares = must(fixed.Add(p.SupplyShares, at.Supply))
	p.DebtShares = must(fixed.Add(p.DebtShares, at.Debt))
	s.Pools.Put(at.Pool, p)
}

func (s *fixture) addScaleAccount(i int) {
	d := newDice("positions", i)
	a := accounts.Account{ID: scaleID(i), Wallets: []string{scaleWallet(i)}, Nonce: 1 + d.roll(50), Opened: s.Millis - d.roll(1e10), Active: s.Millis, Credited: true}
	first := d.roll(7)
	second := (first + 1 + d.roll(3)) % 7
	third := (second + 1 + d.roll(2)) % 7
	units := func(pool, value uint64) fixed.Int { // of value, USD · 10⁸
		p := scalePools[pool]
		return must(fixed.MulDivFloor(fixed.New(value), must(fixed.Pow10(p.decimals)), n(p.price)))
	}
	const usd = 100_000_000
	one, two := (100+d.roll(50_000))*usd, (100+d.roll(50_000))*usd
	hf := 1_004 + d.roll(1_996) // thousandths
	at := map[uint64]accounts.Position{}
	if i%2 == 0 {
		debt := (one*scalePools[first].lt + two*scalePools[second].lt) / hf / 10
		at[first], at[second] = accounts.Position{Supply: units(first, one)}, accounts.Position{Supply: units(second, two)}
		at[third] = accounts.Position{Debt: units(third, debt)}
	} else {
		debt := one * scalePools[first].lt / hf / 10
		at[first] = accounts.Position{Supply: units(first, one)}
		at[second], at[third] = accounts.Position{Debt: units(second, debt/3)}, accounts.Position{Debt: units(third, debt-debt/3)}
	}
	for pool := range uint64(7) {
		if p, ok := at[pool]; ok {
			p.Pool = scalePools[pool].id
			a.Positions = append(a.Positions, p)
			s.addShares(p)
		}
	}
	s.Accounts.Put(a.ID, a)
}

// owesIn is a pool in which the account owes.
func owesIn(a accounts.Account) string {
	for _, p := range a.Positions {
		if !p.Debt.IsZero() {
			return p.Pool
		}
	}
	return ""
}

func scaleID(i int) core.AccountID {
	h := sha256.Sum256(fmt.Append(nil, "account", i))
	return hex.EncodeToString(h[:16])
}
