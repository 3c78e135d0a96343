package guardian

import (
	"strings"
	"testing"

	"github.com/btcsuite/btcd/btcutil/base58"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

func TestRedeemPaysOnlyControlledAddresses(t *testing.T) {
	c := newCourt(t)
	who := c.depositor("btc", 100_000_000)
	c.convene()
	g := c.guardians[0]
	good, err := Request(g.Books(), who, "", payee)
	if err != nil {
		t.Fatal(err)
	}
	vault, _ := g.Books().Vault(ledger.Bitcoin, address.RoleMinter)
	for _, to := range []string{vault.Address, base58.CheckEncode([]byte(strings.Repeat("x", 20)), 0x6f)} {
		if _, err := Request(g.Books(), who, "", to); err == nil {
			t.Errorf("a request to pay %s is signed", to)
		}
		in := good
		in.Text = strings.Replace(good.Text, payee, to, 1)
		if in.Signature, err = who.Sign(in.Text); err != nil {
			t.Fatal(err)
		}
		if _, err := g.TakeRequest(in); err == nil || !strings.Contains(err.Error(), "would be lost") {
			t.Errorf("a request to pay %s: %v", to, err)
		}
	}
}
