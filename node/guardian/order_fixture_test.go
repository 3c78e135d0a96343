package guardian

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/btcec/v2/schnorr"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

const wholeCoin = 100_000_000

// bondedCluster has four members with bonds on a scriptChain, and three guardians of whom two suffice.
type bondedCluster struct {
	*apitest.Cluster
	t         *testing.T
	chain     *scriptChain
	url       string
	guardians []*Guardian // of every set, three each
	claimants int
}

func newBondedCluster(t *testing.T, bond uint64, change ...func(*ledger.Genesis)) *bondedCluster {
	t.Helper()
	c := &bondedCluster{Cluster: apitest.NewWithKeys(t, change...), t: t, chain: newScriptChain()}
	server := httptest.NewServer(c.chain)
	t.Cleanup(server.Close)
	c.url = server.URL
	c.appoint(bond)
	return c
}

func (c *bondedCluster) ok(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// appoint puts three new guardians in force, and has every member lock a bond for them.
func (c *bondedCluster) appoint(bond uint64) {
	c.t.Helper()
	var keys []string
	for range 3 {
		dir := c.t.TempDir()
		key, err := MakeKey(dir)
		c.ok(err)
		g, err := Create(dir, Settings{Genesis: c.View().Cluster, Bitcoin: c.url})
		c.ok(err)
		keys, c.guardians = append(keys, key), append(c.guardians, g)
	}
	slices.Sort(keys)
	c.Params(func(p *ledger.Params) { p.Guardians, p.GuardianQuorum = keys, 2 })
	for i := range 4 {
		_, err := c.Member(i).Say(c.t.Context(), ledger.KindBondKey, ledger.BondKey{Key: c.terms(i).Operator})
		c.ok(err)
		id := fmt.Sprintf("%s:0", c.chain.fund(c.script(c.bondAddress(i)), bond))
		c.Say(ledger.KindInflow, ledger.InflowFact{
			Chain: "btc", ID: id, Address: c.bondAddress(i), Asset: "btc", Amount: fixed.New(bond), Height: c.chain.height(), Block: "b",
		})
	}
}

func operatorKey(member int) *btcec.PublicKey {
	_, key := btcec.PrivKeyFromBytes([]byte{byte(100 + member)})
	return key
}

func (c *bondedCluster) terms(member int) address.BondTerms {
	t := currentGuardians(c.View())
	t.Operator = hex.EncodeToString(schnorr.SerializePubKey(operatorKey(member)))
	return t
}

func (c *bondedCluster) bondAddress(member int) string {
	at, err := c.terms(member).Address(address.Regtest)
	c.ok(err)
	return at
}

func (c *bondedCluster) memberID(member int) ledger.MemberID {
	v, _ := c.View().Vouchers.Get(c.bondAddress(member))
	return v.Member
}

func (c *bondedCluster) script(to string) []byte {
	script, err := address.ScriptOf(address.Regtest, to)
	c.ok(err)
	return script
}

func (c *bondedCluster) balance(at string) uint64 { return c.chain.holds(c.script(at)) }

// claimant is a depositor, with the Bitcoin address for their compensation.
type claimant struct {
	signer  client.Signer
	account ledger.AccountID
	to      string
}

func (c *bondedCluster) newSigner() client.Signer {
	c.t.Helper()
	w, err := client.NewWallet(&client.Pin{
		Cluster: c.View().ClusterName(), Chains: map[string]string{address.ChainBTC: apitest.BitcoinCAIP2, address.ChainETH: apitest.EthereumCAIP2},
	})
	c.ok(err)
	return w.SignerETH()
}

func (c *bondedCluster) supply(sats uint64) claimant {
	c.t.Helper()
	signer := c.newSigner()
	id := address.AccountID(c.View().ClusterName(), signer.ID())
	who := claimant{signer, hex.EncodeToString(id[:]), c.newAddress()}
	c.submit(who, address.Command{Action: address.ActionOpenAccount})
	c.Deposit(who.account, "btc", ledger.PurposeSupply, sats)
	return who
}

func (c *bondedCluster) newAddress() string {
	c.claimants++
	_, key := btcec.PrivKeyFromBytes([]byte{1, byte(c.claimants)})
	to, err := address.P2WPKH(address.Regtest, key.SerializeCompressed())
	c.ok(err)
	return to
}

func (c *bondedCluster) submit(who claimant, cmd address.Command) {
	c.t.Helper()
	v := c.View()
	account, _ := v.Accounts.Get(who.account)
	cmd.Signer, cmd.Cluster, cmd.Nonce, cmd.Expires = who.signer.ID(), v.ClusterName(), account.Nonce, int64(v.Time())+300
	cmd.Account = address.AccountID(cmd.Cluster, cmd.Signer)
	in := &ledger.Intent{Scheme: who.signer.Scheme(), Text: v.Grammar().Render(&cmd)}
	var err error
	in.Signature, err = who.signer.Sign(in.Text)
	c.ok(err)
	if o, err := c.Submit(c.t.Context(), ledger.Marshal(ledger.Command{Intent: in})); err != nil || o.Code != ledger.OK {
		c.t.Fatalf("%s: %s, %v", cmd.Action, o.Code, err)
	}
}

// request asks for a withdrawal or a loan in BTC, and returns the ID of its payout.
func (c *bondedCluster) request(who claimant, action string, sats uint64) uint64 {
	c.t.Helper()
	to, err := address.SplitCAIP10(apitest.BitcoinCAIP2 + ":" + c.newAddress())
	c.ok(err)
	grammar, id := c.View().Grammar(), c.View().NextOutflow
	c.submit(who, address.Command{
		Action: action, Pool: "btc", To: to, Amount: grammar.Amount("btc", fmt.Sprint(sats)), MaxFee: grammar.Amount("btc", "10000"),
	})
	return id
}

// withdraw returns the batch in which the ledger plans the withdrawal.
func (c *bondedCluster) withdraw(who claimant, sats uint64) ledger.Batch {
	c.t.Helper()
	return c.planned(c.request(who, address.ActionWithdraw, sats))
}

func (c *bondedCluster) planned(id uint64) ledger.Batch {
	c.t.Helper()
	for range 30 {
		c.Tick(10 * time.Second)
		if o, _ := c.View().Outflows.Get(id); o.Batch != 0 {
			b, _ := c.View().Batches.Get(o.Batch)
			return b
		}
	}
	c.t.Fatal("the payout is not planned")
	return ledger.Batch{}
}

// snapshot makes the cluster's present state the snapshot of the given guardians, or else of all.
func (c *bondedCluster) snapshot(guardians ...*Guardian) {
	c.t.Helper()
	if len(guardians) == 0 {
		guardians = c.guardians
	}
	c.FoldRoot()
	cert, _ := c.StrongCertificate()
	books, err := c.View().BooksUnder(cert)
	c.ok(err)
	var file bytes.Buffer
	c.ok(ledger.WriteBooks(&file, books, cert))
	for _, g := range guardians {
		c.ok(atomicfile.Write(g.at(booksFile), file.Bytes()))
		g.books, g.cert, g.replayed = books, cert, nil
	}
	c.chain.mine(less(bitcoinTip(books), c.chain.height()))
}

// lose closes the snapshot, and has every guardian declare the funds lost.
func (c *bondedCluster) lose() {
	c.t.Helper()
	c.snapshot()
	for _, g := range c.guardians {
		c.ok(g.Judge("a test"))
		_, err := g.inspect(c.t.Context(), g.latest(), "")
		c.ok(err)
	}
	c.look()
}

// look has all guardians read Bitcoin.
func (c *bondedCluster) look() {
	c.t.Helper()
	for _, g := range c.guardians {
		_, err := g.bonds(c.t.Context())
		c.ok(err)
	}
}

// file leaves requests with a guardian.
func (c *bondedCluster) file(guardian int, claimants ...claimant) {
	c.t.Helper()
	g := c.guardians[guardian]
	for _, who := range claimants {
		in, err := Request(g.books, who.signer, "", who.to)
		c.ok(err)
		_, err = g.TakeRequest(in)
		c.ok(err)
	}
}

func (c *bondedCluster) newSlash(guardian int) *Order {
	c.t.Helper()
	o, _, err := c.guardians[guardian].NewSlash(c.t.Context())
	c.ok(err)
	return o
}

// throughFile returns an order as the next guardian reads it.
func (c *bondedCluster) throughFile(o *Order) *Order {
	c.t.Helper()
	file, err := json.Marshal(o)
	c.ok(err)
	read := &Order{}
	c.ok(json.Unmarshal(file, read))
	return read
}

// execute has two guardians sign an order while their Bitcoin node is down, and the first send it.
func (c *bondedCluster) execute(o *Order, first, second int) {
	c.t.Helper()
	c.chain.setDown(true)
	for _, i := range []int{first, second} {
		*o = *c.throughFile(o)
		_, err := c.guardians[i].Sign(c.t.Context(), o)
		c.ok(err)
	}
	c.chain.setDown(false)
	_, err := c.guardians[first].Send(c.t.Context(), o)
	c.ok(err)
}

// refuses checks that a guardian does not sign an order, and why.
func (c *bondedCluster) refuses(guardian int, o *Order, reason string) {
	c.t.Helper()
	_, err := c.guardians[guardian].Sign(c.t.Context(), c.throughFile(o))
	c.failsWith(err, reason)
}

func (c *bondedCluster) failsWith(err error, reason string) {
	c.t.Helper()
	if err == nil || !strings.Contains(err.Error(), reason) {
		c.t.Errorf("got %v, expected an error with %q", err, reason)
	}
}

func (c *bondedCluster) nothingToPay(guardian int) {
	c.t.Helper()
	_, _, err := c.guardians[guardian].NewSlash(c.t.Context())
	c.failsWith(err, "no unpaid claims")
}

// received checks a claimant's compensation, which fees may have reduced by up to slack.
func (c *bondedCluster) received(who claimant, sats, slack uint64) {
	c.t.Helper()
	if got := c.balance(who.to); got > sats || got+slack < sats {
		c.t.Errorf("the claimant received %d sats, expected %d less at most %d", got, sats, slack)
	}
}

// forge returns a consistent slash that a dishonest guardian computes from an altered estate.
func (c *bondedCluster) forge(guardian int, alter func(*Order, *estate), claimants ...claimant) *Order {
	c.t.Helper()
	g := c.guardians[guardian]
	r, err := g.followBonds(c.t.Context())
	c.ok(err)
	o := &Order{Why: Slash}
	e, err := g.draft(o, r, currentGuardians(g.books))
	c.ok(err)
	var requests []request
	for _, who := range claimants {
		in, err := Request(g.books, who.signer, "", who.to)
		c.ok(err)
		requests, o.Requests = append(requests, request{Account: who.account, To: who.to}), append(o.Requests, in)
	}
	o.Fee = proposedFee(e.books, r, e.Size(len(requests)))
	alter(o, e)
	requests[0].Deferred = o.Deducted[requests[0].Account]
	o.Payments, o.Part, err = e.Slash(slices.CompactFunc(requests, func(a, b request) bool { return a.Account == b.Account }), o.Fee)
	c.ok(err)
	c.ok(o.encode(e.books, e.Inputs, o.Payments))
	return o
}
