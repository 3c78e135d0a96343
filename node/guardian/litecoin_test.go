package guardian

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

const fiftyLitecoins = "5000000000" // worth 0.1 BTC

// withLitecoin returns a guardian whose snapshot has one BTC and fifty LTC.
func withLitecoin(t *testing.T) (*servedCluster, *Guardian, plantest.Wallet, ledger.AccountID) {
	t.Helper()
	c := newServedCluster(t, plantest.WithLitecoin)
	g, w, account := c.funded()
	c.deposit(account, ledger.Litecoin, fiftyLitecoins)
	c.finalizeLitecoin()
	if r := c.advances(g); r.Claims != 110_000_000 {
		t.Fatalf("the claims are %d sats", r.Claims)
	}
	return c, g, w, account
}

func (c *servedCluster) finalizeLitecoin() {
	c.t.Helper()
	c.round()
	c.chains[ledger.Litecoin].Mine(24)
	c.minute()
	c.minute()
}

func TestLitecoinPayoutsAndAKeyRotationAreNoLoss(t *testing.T) {
	c, g, w, _ := withLitecoin(t)
	c.WithdrawCoin(w, ledger.Litecoin)
	c.finalizeLitecoin()
	c.finalizeLitecoin()
	if r := c.advances(g); r.Claims != 109_980_000 {
		t.Fatalf("the claims are %d sats after a withdrawal of 0.1 LTC", r.Claims)
	}
	c.Rekey()
	if unmoved := c.State.Unmoved(); !slices.Contains(unmoved, ledger.Bitcoin) || !slices.Contains(unmoved, ledger.Litecoin) {
		t.Fatalf("the old keys hold funds on %v", unmoved)
	}
	for range 8 {
		c.minute()
		if r := c.look(g); r.Alarm != "" {
			t.Fatalf("an alarm during the moves: %+v", r)
		}
	}
	if unmoved := c.State.Unmoved(); len(unmoved) > 0 {
		t.Fatalf("funds are still under the old keys on %v", unmoved)
	}
	c.advances(g)
}

// The members attest the theft, so the ledger forgets the coin.
func TestATheftOfLitecoinIsFoundAndKept(t *testing.T) {
	for _, inSnapshot := range []bool{true, false} {
		c, g, _, account := withLitecoin(t)
		stolen := c.State.RecentInflows(ledger.Litecoin)[0].ID
		if !inSnapshot {
			stolen = c.deposit(account, ledger.Litecoin, fiftyLitecoins)
			c.finalizeLitecoin()
		}
		c.chains[ledger.Litecoin].Foreign(stolen)
		c.finalizeLitecoin()
		r := c.look(g)
		if r.Theft == nil || r.Theft.Chain != ledger.Litecoin || r.Theft.Coin != stolen || r.Claims != 110_000_000 {
			t.Fatalf("the coin is in the snapshot: %t, and the report is %+v", inSnapshot, r)
		}
		record, err := g.lastLook()
		c.ok(err)
		if !record.suspectedCoins(g.books, g.books, nil)[stolen] {
			t.Error("the next look would forget the coin if the members lifted their halt")
		}
		c.ok(g.Accept(t.Context(), r.NewestRoot))
		for range 2 {
			c.minute()
			if r := c.look(g); r.Theft == nil || g.maySlash() != nil {
				t.Fatalf("the evidence does not outlast a root that has booked the loss: %+v", r)
			}
		}
	}
}

func TestAFalseLitecoinDepositStopsTheBooks(t *testing.T) {
	for _, atRetiredAddress := range []bool{false, true} {
		c, g, _, account := withLitecoin(t)
		g.Patience = Duration(time.Hour)
		f := c.Inflow(account, ledger.Litecoin, fiftyLitecoins, "l")
		f.ID = address.OnNetwork(ledger.Litecoin, c.State.RecentInflows(ledger.Bitcoin)[0].ID) // It exists, but on Bitcoin.
		if atRetiredAddress {
			c.Rekey()
		}
		c.All(ledger.KindInflow, f)
		c.quietMinute()
		c.stops(g, "does not confirm deposit")
	}
}

func TestAStalledLitecoinNodeRaisesAnAlarm(t *testing.T) {
	c, g, _, _ := withLitecoin(t)
	c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Litecoin, Height: c.Height(ledger.Litecoin) + 100, Hash: "l"}})
	c.quietMinute()
	c.stops(g, "ltc node is behind")
}

func TestLostLitecoinIsPaidInBitcoin(t *testing.T) {
	c := newBondedCluster(t, wholeCoin/4, plantest.WithLitecoin)
	c.Prices(map[string]uint64{ledger.Litecoin: 100})
	c.Say(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Litecoin, Height: 1_000, Hash: "l"}})
	who := c.supply(wholeCoin / 10)
	at, _ := c.View().AddressOf(who.account, ledger.Litecoin, ledger.PurposeSupply)
	c.Say(ledger.KindInflow, ledger.InflowFact{
		Chain: ledger.Litecoin, ID: address.OnNetwork(ledger.Litecoin, ledger.Hash{9}.String()+":0"), Address: at.Address,
		Asset: ledger.Litecoin, Amount: fixed.MustParse(fiftyLitecoins), Height: 970, Block: "l",
	})
	c.lose()
	in, err := Request(c.guardians[0].books, who.signer, "", at.Address)
	if err == nil {
		_, err = c.guardians[0].TakeRequest(in)
	}
	if err == nil {
		t.Error("a claim can name a Litecoin address")
	}
	c.file(0, who)
	c.execute(c.newSlash(0), 0, 1)
	c.received(who, wholeCoin/5, 1000)
}

func TestSettingsNameALitecoinNode(t *testing.T) {
	g := &Guardian{Settings: Settings{Bitcoin: "http://127.0.0.1:1", Cookie: "bitcoin", Ethereum: "http://127.0.0.1:2"}}
	v := plantest.New(t, plantest.WithLitecoin).State
	if got := g.unwatched(v); !slices.Equal(got, []string{ledger.Litecoin}) {
		t.Errorf("unwatched are %v", got)
	}
	g.Litecoin, g.LitecoinCookie = "http://127.0.0.1:3", "litecoin"
	if _, err := g.adapter(v, ledger.Litecoin); err != nil || g.Settings.check() != nil || g.endpoint(ledger.Litecoin).Cookie != "litecoin" {
		t.Errorf("opening the node: %v, checking the settings: %v", err, g.Settings.check())
	}
	g.Litecoin = "ws://user:hunter2@127.0.0.1:3"
	if err := g.Settings.check(); err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Error("a malformed address is accepted or quoted")
	}
}
