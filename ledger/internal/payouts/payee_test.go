package payouts_test

import (
	"bytes"
	"crypto/ed25519"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"

	"github.com/btcsuite/btcd/btcutil/base58"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
	"pgregory.net/rapid"
)

// payeeWorld is a ledger with every asset, in which each way of naming a payee succeeds.
type payeeWorld struct {
	NumberedCluster
	rich, liquidator map[string]Wallet // by asset: supplies it and has suspense in it; can seize it
	victim           map[string]AccountID
}

// otherAsset returns the asset that is borrowed against the given one, or pledged for it.
func otherAsset(asset string) string {
	if asset == "btc" {
		return "usdt.eth"
	}
	return "btc"
}

// dollars is an amount of an asset that is worth so many USD.
func (w payeeWorld) dollars(asset string, usd uint64) fixed.Int {
	a, _ := w.State.Asset(asset)
	units := fixed.New(usd * 1e8)
	for range a.Decimals {
		units = Must(fixed.MulDivFloor(units, fixed.New(10), fixed.New(1)))
	}
	return Must(fixed.MulDivFloor(units, fixed.New(1), fixed.New(WholePrices[asset])))
}

// newPayeeWorld books its balances directly, without deposits.
func newPayeeWorld(t *testing.T) payeeWorld {
	w := payeeWorld{rich: map[string]Wallet{}, liquidator: map[string]Wallet{}, victim: map[string]AccountID{}}
	w.NumberedCluster = OnFourChains(t, func(g *Genesis) {
		ether := g.Pools[0]
		ether.Asset = "eth"
		g.Pools = slices.Insert(g.Pools, 1, ether)
	})
	w.Time(15_000)
	w.Refresh()
	assets := LendingOf(w.State).Pools.Keys()
	for i, asset := range assets {
		w.rich[asset], w.liquidator[asset] = ETHWallet(200+i), ETHWallet(300+i)
		w.Open(w.rich[asset])
		w.Open(w.liquidator[asset])
		w.victim[asset] = w.Open(ETHWallet(400 + i))
	}
	supply := func(id AccountID, asset string, usd uint64) {
		if why, code := LendingOf(w.State).Supply(id, asset, w.dollars(asset, usd)); why != "" || code != OK {
			t.Fatalf("supply %s: %s %s", asset, why, code)
		}
	}
	for _, asset := range assets {
		id := AccountOf(w.Cluster, w.rich[asset])
		supply(id, asset, 1_000_000)
		LendingOf(w.State).Suspend(id, asset, w.dollars(asset, 1_000), string(Frozen))
		pool := At(&w.State.Pools, asset)
		pool.Credited = Must(fixed.Add(pool.Credited, w.dollars(asset, 1_000)))
		LendingOf(w.State).Pools.Put(asset, pool)
		supply(AccountOf(w.Cluster, w.liquidator[asset]), otherAsset(asset), 100_000)
	}
	for _, asset := range assets { // giving away half the collateral leaves the victim at a health factor below 0.9
		id := w.victim[asset]
		supply(id, asset, 20_000)
		other := otherAsset(asset)
		loan := payouts.Payment{Kind: OutflowBorrow, Account: id, Pool: other, Amount: w.dollars(other, 9_000), MaxFee: w.dollars(other, 100), To: w.walletAddress(other, 0)}
		o, code := ExecutionOf(w.State).PayOut(loan)
		if code != OK {
			t.Fatalf("borrow against %s: %s", asset, code)
		}
		PayoutsOf(w.State).Queue.Delete(o.ID) // A loan that is still queued would be refunded instead of liquidated.
		half := Must(fixed.MulDivFloor(LendingOf(w.State).SupplyShares(id, asset), fixed.New(1), fixed.New(2)))
		for holder, change := range map[AccountID]func(a, b fixed.Int) (fixed.Int, error){id: fixed.Sub, AccountOf(w.Cluster, w.rich[asset]): fixed.Add} {
			a := At(&w.State.Accounts, holder)
			a.Positions = slices.Clone(a.Positions)
			at := &a.Positions[slices.IndexFunc(a.Positions, func(p Position) bool { return p.Pool == asset })]
			at.Supply = Must(change(at.Supply, half))
			LendingOf(w.State).Accounts.Put(holder, a)
		}
	}
	LendingOf(w.State).RefreshRates()
	return w
}

func (w payeeWorld) on(asset, at string) address.CAIP10 {
	return Must(address.SplitCAIP10(w.State.Grammar().Pools[asset].Chain + ":" + at))
}

// walletAddress is the address of a key on an asset's chain.
func (w payeeWorld) walletAddress(asset string, n int) address.CAIP10 {
	switch a, _ := w.State.Asset(asset); a.Chain {
	case Bitcoin:
		return w.on(asset, PayeeBTC(n))
	case Ethereum:
		return w.on(asset, ETHWallet(1000+n).ID.Address)
	default:
		pub := ed25519.NewKeyFromSeed(SeedOf("payee", n)).Public().(ed25519.PublicKey)
		return w.on(asset, Must(address.ChainOf(a.Chain).Signer(w.State.Grammar().Pools[asset].Chain, pub)))
	}
}

// requests returns one request for each way of having an asset paid to an address.
func (w payeeWorld) requests(asset string, to address.CAIP10) map[string]Request {
	other := otherAsset(asset)
	amount := func(pool string, usd uint64) address.Amount {
		return w.State.Grammar().Amount(pool, w.dollars(pool, usd).String())
	}
	pay := func(action, pool string, to address.CAIP10) address.Command {
		return address.Command{Action: action, Pool: pool, To: to, Amount: amount(pool, 1_000), MaxFee: amount(pool, 100)}
	}
	read := func(by Wallet, c address.Command, change ...func(*address.Command)) Request {
		r, _ := w.State.Read(w.Text(by, c, change...))
		return r
	}
	loan := func(pool, collateral string, to, refundTo address.CAIP10, overpaymentTo ...address.CAIP10) Request {
		c := pay(address.ActionOpenLoan, pool, to)
		c.CollateralPool, c.Collateral, c.RefundTo = collateral, amount(collateral, 10_000), refundTo
		if len(overpaymentTo) > 0 {
			c.AutoReturn, c.OverpaymentTo = true, overpaymentTo[0]
		}
		return read(w.rich[asset], c, func(c *address.Command) { c.Account = address.LoanID(c.Cluster, c.Signer, c.Nonce) })
	}
	all := map[string]Request{
		"borrow":      read(w.rich[other], pay(address.ActionBorrow, asset, to)),
		"withdraw":    read(w.rich[asset], pay(address.ActionWithdraw, asset, to)),
		"claim":       read(w.rich[asset], pay(address.ActionClaim, asset, to)),
		"payout list": read(w.rich[asset], address.Command{Action: address.ActionAddPayoutAddress, To: to}),
		"loan":        loan(asset, other, to, w.walletAddress(other, 0)),
		"loan refund": loan(other, asset, w.walletAddress(other, 0), to),
		"liquidation": read(w.liquidator[asset], address.Command{
			Action: address.ActionLiquidate, Pool: other, Amount: amount(other, 1_000), CollateralPool: asset,
			Borrower: Must(core.HexBytes16(w.victim[asset])), AutoWithdrawTo: to, MaxFee: amount(asset, 100),
		}),
	}
	if w.State.Version >= 3 {
		all["overpayment"] = loan(asset, other, w.walletAddress(asset, 0), w.walletAddress(other, 0), to)
	}
	return all
}

// lostAddresses returns one address of every kind that no user controls on an asset's chain.
// It is written independently of the ledger's own tables.
func (w payeeWorld) lostAddresses(t *rapid.T, asset string) (lost []string) {
	a, _ := w.State.Asset(asset)
	filled := func(n int) []byte { return bytes.Repeat([]byte{rapid.Byte().Draw(t, "filler")}, n) }
	deposit, _ := w.State.AddressOf(w.victim[asset], a.Chain, rapid.SampledFrom([]Purpose{PurposeSupply, PurposeRepay}).Draw(t, "purpose"))
	vault, _ := w.State.Vault(a.Chain, address.ChainOf(a.Chain).Vaults[0])
	lost = append(lost, deposit.Address, deposit.PaidAt(), vault.Address)
	for _, token := range w.State.Assets {
		if token.Chain == a.Chain && token.Token != "" {
			lost = append(lost, token.Token)
		}
	}
	switch a.Chain {
	case Bitcoin:
		return append(lost, base58.CheckEncode(filled(20), 0x6f), base58.CheckEncode(filled(20), 0xc4))
	case Ethereum:
		return append(lost, address.EthereumAddress([20]byte{19: rapid.Byte().Draw(t, "precompile")}), address.EthereumAddress([20]byte(filled(20))),
			"0x000000000000000000000000000000000000dEaD", "0x00000000219ab540356cBB839Cbe05303d7705Fa")
	case Solana:
		return append(lost, address.SolanaAddress(filled(32)), "11111111111111111111111111111111", "1nc1nerator11111111111111111111111111111111",
			"TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA", "ATokenGPvbdGVxr1b2hvZbsiqW5xWH25efTNsLJA8knL",
			"So11111111111111111111111111111111111111112", "SysvarRecentB1ockHashes11111111111111111111", "Stake11111111111111111111111111111111111111")
	}
	system := append(binary.BigEndian.AppendUint64(nil, rapid.Uint64Range(0, 20).Draw(t, "system canister")), 1, 1)
	subaccount := [32]byte{0: 0xff, 31: rapid.Byte().Draw(t, "subaccount")}
	for _, owner := range [][]byte{
		{}, {4}, system, Must(address.ParsePrincipal("ryjl3-tyaaa-aaaaa-aaaba-cai")), Must(address.ParsePrincipal(CKUSDC)),
		Must(address.ICPPrincipalOf(vault.Pub)),
	} {
		main := address.ICPAccountOf(owner, [32]byte{})
		lost = append(lost, main.String(), main.ID, address.ICPAccountOf(owner, subaccount).String())
	}
	return lost
}

// For every asset and every way of naming a payee, the address of a key is paid and an address
// that no user controls is not. Under rules version 2, the ledger tells nodes what to refuse.
func TestPayoutsGoOnlyToControlledAddresses(t *testing.T) {
	t.Parallel()
	w := newPayeeWorld(t)
	for _, asset := range LendingOf(w.State).Pools.Keys() {
		t.Run(asset, func(t *testing.T) {
			rapid.Check(t, func(t *rapid.T) {
				good := w.walletAddress(asset, rapid.IntRange(0, 1<<20).Draw(t, "key"))
				if control := good.Control(); control != (address.Control{}) || w.State.Uncontrolled(good) != "" {
					t.Fatalf("the wallet %s is suspected: %+v %s", good, control, w.State.Uncontrolled(good))
				}
				for way, r := range w.requests(asset, good) {
					if _, refused := w.State.Preview(r); refused.Code != OK {
						t.Fatalf("%s to the wallet %s: %s", way, good, refused.Code)
					}
				}
				all := w.lostAddresses(t, asset)
				for _, at := range all {
					if w.State.Uncontrolled(w.on(asset, at)) == "" {
						t.Fatalf("%s is not known to be uncontrolled", at)
					}
				}
				lost := w.on(asset, rapid.SampledFrom(all).Draw(t, "lost"))
				for way, r := range w.requests(asset, lost) {
					_, refused := w.State.Preview(r)
					switch {
					case !slices.Contains(r.Payees(), lost):
						t.Fatalf("%s: nodes do not see the payee %s", way, lost)
					case w.State.Version >= 3 && refused.Code != DestinationRefused:
						t.Fatalf("%s to %s: %s", way, lost, refused.Code)
					}
				}
			})
		})
	}
}

func TestRules2StillPayASystemCanister(t *testing.T) {
	w := newPayeeWorld(t)
	w.State.Version = 2
	for way, r := range w.requests("icp", w.on("icp", "ryjl3-tyaaa-aaaaa-aaaba-cai")) {
		if _, refused := w.State.Preview(r); refused.Code != OK {
			t.Errorf("%s: %s", way, refused.Code)
		}
	}
}

func TestTooSmallToClaimAgreesWithAClaim(t *testing.T) {
	for _, sats := range []uint64{546, 600, 5_000} {
		t.Run(fmt.Sprint(sats), func(t *testing.T) {
			c, _, borrower := Lent(t)
			id := AccountOf(c, borrower)
			c.Deposit(id, "btc", PurposeSupply, fmt.Sprint(sats))
			c.Refresh()
			fee, _, _ := c.State.Quote("btc", PayeeBTC(1), fixed.New(sats))
			small := c.State.TooSmallToClaim(id, "btc")
			code := c.Ask(borrower, c.Payout(address.ActionClaim, "btc", "0", PayeeBTC(1), fee.String()))
			if small != (sats < 1_000) || small != (code == BelowMin) || !small && code != OK {
				t.Errorf("too small: %v, but the claim is %s", small, code)
			}
		})
	}
}
