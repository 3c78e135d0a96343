package ledger_test

import (
	"testing"

	"github.com/coffer-network/coffer/internal/iccert/iccerttest"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// withRootKey lists the Internet Computer under an ID and a root key.
func withRootKey(version uint64, caip2, rootKey string) func(*Genesis) {
	return func(g *Genesis) {
		FourChains(g)
		g.Version = version
		for i, c := range g.Chains {
			if c.Name == ICP {
				g.Chains[i].CAIP2, g.Chains[i].RootKey = caip2, rootKey
			}
		}
	}
}

func delegatedIntent(c *Cluster, caip2 string, s iccerttest.Session, command address.Command) *Intent {
	text := c.Text(Wallet{ID: Must(address.ParseCAIP10(caip2 + ":" + address.Principal(s.Principal())))}, command)
	return &Intent{Scheme: address.SchemeICDelegation, Text: text, Signature: s.Sign(text), Extras: address.Extras{PublicKeyDER: s.PublicKey()}}
}

func TestDelegationNeedsVersionAndRootKey(t *testing.T) {
	root := iccerttest.Root.Hex()
	for name, tc := range map[string]struct {
		version        uint64
		caip2, rootKey string
		want           Code
	}{
		"version 4":                     {4, ICPCAIP2, root, OK},
		"version 3":                     {3, ICPCAIP2, root, SchemeUnsupported},
		"no root key":                   {NewestRules, ICPCAIP2, "", SchemeUnsupported},
		"another root key":              {NewestRules, ICPCAIP2, iccerttest.Subnet.Hex(), BadSignature},
		"a listed key for the main net": {NewestRules, address.ICPMainnet, root, BadSignature},
	} {
		c := Running(t, withRootKey(tc.version, tc.caip2, tc.rootKey))
		in := delegatedIntent(c, tc.caip2, iccerttest.NewSession(c.State.Time()+3600), address.Command{Action: address.ActionOpenAccount})
		if code := c.Run(Command{Intent: in}); code != tc.want {
			t.Errorf("%s: got %s, want %s", name, code, tc.want)
		}
	}
}

func TestDelegationEnds(t *testing.T) {
	c := Running(t, withRootKey(NewestRules, ICPCAIP2, iccerttest.Root.Hex()))
	session := iccerttest.NewSession(c.State.Time() + 3600)
	if code := c.Run(Command{Intent: delegatedIntent(c, ICPCAIP2, session, address.Command{Action: address.ActionOpenAccount})}); code != OK {
		t.Fatal(code)
	}
	to := BTCWallet(1).ID
	redeem := delegatedIntent(c, ICPCAIP2, session, address.Command{Action: address.ActionRedeem, To: to})
	if _, _, err := c.State.Redeems(*redeem); err != nil {
		t.Errorf("a claim is not redeemed during the session: %v", err)
	}
	c.Pass(3601)
	if _, _, err := c.State.Redeems(*redeem); err == nil {
		t.Error("a session key redeems a claim after its session")
	}
	cancel := address.Command{Action: address.ActionCancel}
	if code := c.Run(Command{Intent: delegatedIntent(c, ICPCAIP2, session, cancel)}); code != BadSignature {
		t.Errorf("after the session: %s", code)
	}
	if code := c.Run(Command{Intent: delegatedIntent(c, ICPCAIP2, iccerttest.NewSession(c.State.Time()+3600), cancel)}); code != OK {
		t.Errorf("in a new session: %s", code)
	}
}

// Guardians render a Redeem request that expires in ten years, which no session outlasts.
func TestSessionRedeemsWithTheGuardiansMessage(t *testing.T) {
	c := Running(t, withRootKey(NewestRules, ICPCAIP2, iccerttest.Root.Hex()))
	session := iccerttest.NewSession(c.State.Time() + 3600)
	in := delegatedIntent(c, ICPCAIP2, session, address.Command{Action: address.ActionOpenAccount})
	if code := c.Run(Command{Intent: in}); code != OK {
		t.Fatal(code)
	}
	r := Must(c.State.Read(in.Text))
	r.Action, r.To, r.Expires = address.ActionRedeem, BTCWallet(1).ID, r.Expires+10*365*86400
	in.Text = c.State.Grammar().Render(r.Command)
	in.Signature = session.Sign(in.Text)
	if _, _, err := c.State.Redeems(*in); err != nil {
		t.Errorf("during the session: %v", err)
	}
	c.Pass(3601)
	if _, _, err := c.State.Redeems(*in); err == nil {
		t.Error("a session key redeems a claim after its session")
	}
}
