package testnet

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/guardian"
	"github.com/coffer-network/coffer/testnet/thief"
)

// Insured is what the demo of a theft saw.
type Insured struct {
	Result
	ClaimsUnpaid uint64 `json:"claims_unpaid"` // satoshi
	Bore         []Bore `json:"bore"`
}

// Bore says who has what, when all is over.
type Bore struct {
	Who  string `json:"who"`
	Had  uint64 `json:"had_sats"`
	Left uint64 `json:"left_sats"`
}

const (
	demoGuardians  = 3
	guardianQuorum = demoGuardians/2 + 1
	bondSats       = oneBTC
	patience       = 3 * time.Second // of guardians: no books explain a spend
	payPerBond     = "1 BTC"
)

// MakeGuardians makes the keys of a new network's guardians, for its genesis.
func MakeGuardians(dir string) (keys []string, err error) {
	for i := range demoGuardians {
		key, err := guardian.MakeKey(guardianDir(dir, i))
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return keys, nil
}

func guardianDir(dir string, i int) string { return filepath.Join(dir, "guardian-"+strconv.Itoa(i+1)) }

// theft is one run of the demo.
type theft struct {
	*demo
	out       *Insured
	guardians []*guardian.Guardian
	before    *ledger.State // the books as one node has them
	order     *guardian.Order
	pays      []guardian.Payment
	paidIn    string
}

// DemoTheft has three of four operators steal the pool, and guardians pay the depositors from the bonds of all.
func (n *Network) DemoTheft(ctx context.Context, say io.Writer) (Insured, error) {
	ctx, cancel := context.WithTimeout(ctx, demoTimeout)
	defer cancel()
	r := Insured{Result: Result{Steps: []Step{}, FinalSeconds: map[string]float64{}, ReadySeconds: time.Since(n.Built).Seconds()}, Bore: []Bore{}}
	d := &theft{demo: &demo{Network: n, say: say, result: &r.Result}, out: &r}
	err := d.run(ctx)
	r.OK, r.TotalSeconds = err == nil, time.Since(n.Built).Seconds()
	return r, err
}

func (d *theft) run(ctx context.Context) error {
	if len(d.Genesis.Params.Guardians) != demoGuardians {
		return errors.New("this network has no guardians: run the insurance demo in a new --dir")
	}
	if err := d.pickFollower(ctx); err != nil {
		return err
	}
	var err error
	if d.lender, err = d.person(ctx, (*client.Wallet).SignerETH); err != nil {
		return fmt.Errorf("lender: %w", err)
	}
	if d.borrower, err = d.person(ctx, (*client.Wallet).SignerBTC); err != nil {
		return fmt.Errorf("borrower: %w", err)
	}
	if _, err := d.fundToken(ctx, d.lender, "supply", 60_000*usdt); err != nil {
		return err
	}
	if _, err := d.fundBitcoin(ctx, d.borrower); err != nil {
		return err
	}
	fmt.Fprintln(d.say)
	return d.carryOut(ctx, []demoStep{
		{"bond", ledger.Bitcoin, d.bond},
		{"coverage", "", d.coverage},
		{"theft", ledger.Bitcoin, d.steal},
		{"halt", "", d.halt},
		{"evidence", ledger.Bitcoin, d.evidence},
		{"slash", ledger.Bitcoin, d.slash},
		{"repay", ledger.Bitcoin, d.repayAll},
	})
}

// bond has each operator lock a coin under a key of his own.
func (d *theft) bond(ctx context.Context, s *Step) error {
	for i := range d.Nodes {
		key, err := btcec.NewPrivateKey()
		if err != nil {
			return err
		}
		at, err := client.NewControl(d.nodeDir(i)).BondScript(ctx, hex.EncodeToString(schnorr.SerializePubKey(key.PubKey())))
		if err != nil {
			return fmt.Errorf("%s: %w", NodeName(i), err)
		}
		txid, err := d.Network.Bitcoin.Fund(ctx, at.Address, bondSats)
		if err != nil {
			return err
		}
		s.TxID = &txid
	}
	if _, err := d.Network.Bitcoin.Mine(ctx, bitcoinFinal+1); err != nil {
		return err
	}
	s.what = fmt.Sprintf("All %d operators locked %s each as an external bond, which the cluster's keys cannot spend.", len(d.Nodes), payPerBond)
	return Poll(ctx, func() (bool, error) {
		b, err := d.follower.Bonds(ctx)
		return err == nil && len(b.External) == len(d.Nodes), nil
	})
}

// coverage waits until deposits and a loan are in books that the guardians keep.
func (d *theft) coverage(ctx context.Context, s *Step) error {
	if _, err := d.credited(ctx, d.lender, usdtPool, "supply", fmt.Sprint(60_000*usdt)); err != nil {
		return err
	}
	if _, err := d.credited(ctx, d.borrower, btcPool, "supply", fmt.Sprint(oneBTC)); err != nil {
		return err
	}
	to, err := freshEthereum()
	if err != nil {
		return err
	}
	if err := Poll(ctx, func() (bool, error) { // until the deposit is final it is no collateral
		p, err := d.borrower.position(ctx, btcPool)
		return err == nil && p.Collateral == fmt.Sprint(oneBTC), nil
	}); err != nil {
		return err
	}
	o, err := d.payout(ctx, d.borrower, address.ActionBorrow, to, 10_000*usdt)
	if err != nil {
		return err
	}
	if _, err := d.paid(ctx, o.ID); err != nil {
		return err
	}
	b, err := d.follower.Bonds(ctx)
	if err != nil {
		return err
	}
	if b.TheftCoverBps == 0 {
		return errors.New("the external bonds cover nothing")
	}
	if err := d.watch(ctx); err != nil {
		return err
	}
	s.what = fmt.Sprintf("Users deposit and borrow. Thieves would lose bonds worth at least %d.%02d%% of the funds in custody. %d guardians each keep a certified copy of the ledger.", b.TheftCoverBps/100, b.TheftCoverBps%100, demoGuardians)
	return nil
}

// watch opens the guardians' folders and has each look until its books have the loan.
func (d *theft) watch(ctx context.Context) error {
	cookie := filepath.Join(d.Dir, "guardians.cookie")
	rpc := d.Network.Bitcoin.RPC()
	if err := os.WriteFile(cookie, []byte(rpc.User+":"+rpc.Password), 0o600); err != nil {
		return err
	}
	var nodes []string
	for _, np := range d.Nodes {
		nodes = append(nodes, np.API)
	}
	for i := range demoGuardians {
		g, err := guardian.Create(guardianDir(d.Dir, i), guardian.Settings{
			Genesis: d.Genesis.Hash(), Nodes: nodes, Bitcoin: rpc.URL, Cookie: cookie, Patience: guardian.Duration(patience),
		})
		if err != nil {
			return err
		}
		d.guardians = append(d.guardians, g)
	}
	now, err := d.follower.Cluster(ctx)
	if err != nil {
		return err
	}
	for i, g := range d.guardians {
		if err := Poll(ctx, func() (bool, error) {
			r, err := g.Look(ctx)
			return err == nil && r.Alarm == "" && r.Height >= now.LogIndex, nil
		}); err != nil {
			return fmt.Errorf("guardian %d has no copy of the ledger: %w", i+1, err)
		}
	}
	d.before, err = guardian.Books(ctx, nodes[0], d.Genesis.Hash())
	return err
}

// steal ends three of four nodes and spends what their KeyShares open together.
func (d *theft) steal(ctx context.Context, s *Step) error {
	passphrase, err := os.ReadFile(filepath.Join(d.Dir, passphraseFile))
	if err != nil {
		return err
	}
	var operators []thief.Operator
	for i, np := range d.Nodes[:d.M] {
		np.Proc().Kill()
		<-np.Proc().Done()
		member := slices.IndexFunc(d.Genesis.Epoch.Members, func(m ledger.Member) bool { return m.Name == np.Name })
		operators = append(operators, thief.Operator{Member: d.Genesis.Epoch.Members[member].ID, Dir: d.nodeDir(i)})
	}
	thieves, err := thief.Conspire(operators, bytes.TrimSpace(passphrase))
	if err != nil {
		return err
	}
	to, err := d.freshBitcoin()
	if err != nil {
		return err
	}
	tx, err := thieves.TakeBitcoin(d.before, to)
	if err != nil {
		return err
	}
	hash, err := d.Network.Bitcoin.RPC().Send(ctx, tx)
	if err != nil {
		return err
	}
	txid := hash.String()
	dollars, err := d.takeTokens(ctx, thieves)
	if err != nil {
		return err
	}
	if _, err := d.Network.Bitcoin.Mine(ctx, bitcoinFinal+1); err != nil {
		return err
	}
	s.TxID = &txid
	s.what = fmt.Sprintf("%d operators combine their key shares and steal %s and %s.", d.M, readable(tx.TxOut[0].Value, 8, "BTC"), readable(dollars, 6, "USDT"))
	return nil
}

// takeTokens takes the USDT of the vault that pays out.
func (d *theft) takeTokens(ctx context.Context, thieves *thief.Thieves) (*big.Int, error) {
	w, _ := d.before.Vault(ledger.Ethereum, address.RoleHot)
	key, err := thieves.Key(d.before, w)
	if err != nil {
		return nil, err
	}
	to, err := freshEthereum()
	if err != nil {
		return nil, err
	}
	from := common.HexToAddress(w.Address)
	has, err := d.Ethereum.TokenBalance(ctx, from)
	if err != nil {
		return nil, err
	}
	data, err := d.Ethereum.abi.Pack("transfer", to, has)
	if err != nil {
		return nil, err
	}
	nonce, err := d.Ethereum.Client().PendingNonceAt(ctx, from)
	if err != nil {
		return nil, err
	}
	own, err := crypto.ToECDSA(key.Serialize())
	if err != nil {
		return nil, err
	}
	tx, err := types.SignNewTx(own, d.Ethereum.signer, &types.DynamicFeeTx{
		ChainID: big.NewInt(EthChainID), Nonce: nonce, GasTipCap: big.NewInt(faucetTip), GasFeeCap: big.NewInt(20 * gwei), Gas: tokenGas, To: &d.Ethereum.token, Data: data,
	})
	if err != nil {
		return nil, err
	}
	if err := d.Ethereum.Client().SendTransaction(ctx, tx); err != nil {
		return nil, err
	}
	_, err = d.Ethereum.waitReceipt(ctx, tx.Hash())
	return has, err
}

// halt: one node alone orders and signs nothing.
func (d *theft) halt(ctx context.Context, s *Step) error {
	last := d.Nodes[len(d.Nodes)-1]
	s.what = "Only " + last.Name + " is still running, so the cluster can neither accept requests nor sign."
	return Poll(ctx, func() (bool, error) {
		st, err := last.Client.Status(ctx)
		return err == nil && st.Leader == "", nil
	})
}

// evidence: each guardian finds the theft by himself, and checks what another one shows.
func (d *theft) evidence(ctx context.Context, s *Step) error {
	for i, g := range d.guardians {
		if err := Poll(ctx, func() (bool, error) {
			r, err := g.Look(ctx)
			return err == nil && r.Theft != nil, nil
		}); err != nil {
			return fmt.Errorf("guardian %d sees no theft: %w", i+1, err)
		}
	}
	t, err := d.guardians[1].CheckEvidence(ctx, filepath.Join(guardianDir(d.Dir, 0), "theft.evidence"))
	if err != nil {
		return err
	}
	s.TxID = &t.TxID
	s.what = "Each guardian sees that a coin in custody was spent by a transaction that the ledger never planned."
	return nil
}

// slash: depositors say where to pay, and two of three guardians sign.
func (d *theft) slash(ctx context.Context, s *Step) error {
	g := d.guardians[0]
	for _, p := range []*person{d.lender, d.borrower} {
		to, err := d.freshBitcoin()
		if err != nil {
			return err
		}
		in, err := guardian.Request(g.Books(), p.signer, "", to)
		if err != nil {
			return err
		}
		if _, err := g.TakeRequest(in); err != nil {
			return err
		}
	}
	o, pays, err := g.NewSlash(ctx)
	if err != nil {
		return err
	}
	for _, other := range d.guardians[1:] {
		if _, err := other.Sign(ctx, o); err != nil {
			return err
		}
	}
	txid, err := g.Send(ctx, o)
	if err != nil {
		return err
	}
	d.order, d.pays, d.paidIn, s.TxID = o, pays, txid, &txid
	s.what = fmt.Sprintf("%d of the %d guardians sign a transaction that seizes all %d bonds.", guardianQuorum, demoGuardians, len(d.Nodes))
	_, err = d.Network.Bitcoin.Mine(ctx, 1)
	return err
}

// repayAll looks on the chain whether everybody has what he was owed.
func (d *theft) repayAll(ctx context.Context, s *Step) error {
	tx, err := d.Network.Bitcoin.RPC().Transaction(ctx, d.paidIn)
	if err != nil {
		return err
	}
	paid := map[ledger.AccountID]uint64{}
	kept := uint64(0)
	for i, p := range d.pays {
		if uint64(tx.TxOut[i].Value) != p.Sats {
			return fmt.Errorf("output %d has %d sats, not %d", i, tx.TxOut[i].Value, p.Sats)
		}
		if p.Account == "" {
			kept = p.Sats
		} else {
			paid[p.Account] = p.Sats
		}
	}
	claims, err := d.guardians[0].Claims()
	if err != nil {
		return err
	}
	for id, name := range map[string]string{d.lender.account: "lender, 60,000 USDT", d.borrower.account: "borrower, 1 BTC less the loan"} {
		d.out.Bore = append(d.out.Bore, Bore{name, claims[id], paid[id]})
	}
	slices.SortFunc(d.out.Bore, func(a, b Bore) int { return cmp.Compare(b.Who, a.Who) })
	for id, sats := range claims {
		d.out.ClaimsUnpaid += sats - paid[id]
	}
	d.out.Bore = append(d.out.Bore, Bore{"bonds of all operators", uint64(len(d.Nodes)) * bondSats, kept})
	s.TxID, s.what = &d.paidIn, fmt.Sprintf("All %d depositors are paid in full. The guardians hold the remaining %s for operators whom they find innocent.", len(paid), readable(kept, 8, "BTC"))
	if d.out.ClaimsUnpaid > 0 {
		return fmt.Errorf("%d sats of claims are unpaid", d.out.ClaimsUnpaid)
	}
	return nil
}

func (d *theft) freshBitcoin() (string, error) {
	key, err := btcec.NewPrivateKey()
	if err != nil {
		return "", err
	}
	return address.P2WPKH(address.Regtest, key.PubKey().SerializeCompressed())
}
