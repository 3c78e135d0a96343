package cluster

import (
	"cmp"
	"crypto/rand"
	"errors"
	"math/big"
	"net/http"
	"slices"

	"github.com/btcsuite/btcd/btcutil"
	"github.com/btcsuite/btcd/chaincfg"
	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"
	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/ethclient"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/testnet/internal/chainrpc"
)

// asks requests a payout to a new address on each chain, and does not wait for it.
func (c *change) asks(api int) {
	c.t.Helper()
	var to [20]byte
	rand.Read(to[:])
	btc, err := btcutil.NewAddressWitnessPubKeyHash(to[:], &chaincfg.RegressionNetParams)
	if err != nil {
		c.t.Fatal(err)
	}
	for _, args := range [][]string{
		{"withdraw", "0.001", "btc", "--to", btc.EncodeAddress()},
		{"borrow", cmp.Or(c.loan, "10"), "usdt.eth", "--to", common.Address(to).Hex()},
	} {
		c.asked = append(c.asked, uint64(c.cli(api, append(args, "--yes")...)["outflow"].(float64)))
	}
}

// paid waits until every requested payout is paid.
func (c *change) paid(api int) {
	c.t.Helper()
	for _, id := range c.asked {
		mined := false
		c.until("a payout", func() bool {
			o, err := c.at[api].Outflow(c.ctx, id)
			if err == nil && o.Chain == ledger.Bitcoin && o.State == "MINED" && !mined {
				mined = true // This confirms the change, which the next payout spends, without waiting for blocks.
				c.cli(api, "testnet", "mine", "6", "--dir", c.dir)
			}
			if err == nil && client.Settled(o) && !o.Paid && o.State != "PAID" { // on Solana and ICP it is paid before it is final
				c.t.Fatalf("payout %d is %s", id, o.State)
			}
			return err == nil && o.State == "PAID"
		})
	}
}

// payments are net amounts by destination, in base units.
type payments map[string][]string

func (p payments) add(to, amount string) {
	if common.IsHexAddress(to) {
		to = common.HexToAddress(to).Hex() // canonical form
	}
	p[to] = append(p[to], amount)
	slices.Sort(p[to])
}

// balanced compares what left the vaults according to both chains with the payouts that the ledger reports as paid.
func (c *change) balanced(api int) {
	c.t.Helper()
	c.paid(api)
	books := payments{}
	known := map[uint64]bool{}
	accounts := map[string]bool{}
	for id := uint64(1); ; id++ {
		o, err := c.at[api].Outflow(c.ctx, id)
		var none *client.Problem
		if errors.As(err, &none) && none.Status == http.StatusNotFound {
			break
		}
		if err != nil {
			c.t.Fatal(err)
		}
		if o.Kind == "borrow" || o.Kind == "withdraw" {
			if !ledger.Numbered(o.Chain) { // left reads Bitcoin and Ethereum only
				books.add(o.To, o.Net)
			}
			known[id], accounts[o.Account] = true, true
		}
	}
	for _, id := range c.asked {
		if !known[id] {
			c.t.Errorf("payout %d is lost", id)
		}
	}
	var deposits []string
	for id := range accounts { // A stored network also pays from the coins of its earlier users.
		a, err := c.at[api].Account(c.ctx, id)
		if err != nil {
			c.t.Fatal(err)
		}
		for _, at := range a.Addresses {
			if at.Chain == ledger.Bitcoin {
				deposits = append(deposits, at.Address, at.Taproot)
			}
		}
	}
	chains := c.left(api, deposits...)
	for to, amounts := range books {
		if !slices.Equal(chains[to], amounts) {
			c.t.Errorf("%s was paid %v, the ledger says %v", to, chains[to], amounts)
		}
	}
	for to, amounts := range chains {
		if books[to] == nil {
			c.t.Errorf("%s was paid %v, which nobody asked for", to, amounts)
		}
	}
	if st := c.answer(api); st.Halted != "" || slices.ContainsFunc(st.Custody, func(x client.Custody) bool { return x.Halted != "" }) {
		c.t.Errorf("halted: %q, %+v", st.Halted, st.Custody)
	}
	c.step("all payouts are on their chains, once")
}

// left reads from the chains what left the vaults and the given deposit addresses, and went to others.
func (c *change) left(api int, deposits ...string) payments {
	c.t.Helper()
	own, err := config.Load(c.home(1))
	if err != nil {
		c.t.Fatal(err)
	}
	cl, err := c.at[api].Cluster(c.ctx)
	if err != nil {
		c.t.Fatal(err)
	}
	out := payments{}
	for _, chain := range cl.Chains {
		ours := append([]string{c.address}, deposits...)
		for _, v := range chain.Vaults {
			ours = append(ours, v.Address, v.Taproot)
			if common.IsHexAddress(v.Address) {
				ours = append(ours, common.HexToAddress(v.Address).Hex())
			}
		}
		at := own.Chains[slices.IndexFunc(own.Chains, func(x config.ChainConfig) bool { return x.Name == chain.Name })]
		switch chain.Name {
		case ledger.Bitcoin:
			err = c.leftBitcoin(chainrpc.Bitcoin{URL: at.URL, User: at.User, Password: at.Password}, ours, out)
		case ledger.Ethereum:
			err = c.leftToken(at.URL, ours, out)
		}
		if err != nil {
			c.t.Fatalf("read %s: %v", chain.Name, err)
		}
	}
	return out
}

func (c *change) leftBitcoin(rpc chainrpc.Bitcoin, ours []string, out payments) error {
	tip, err := rpc.Height(c.ctx)
	if err != nil {
		return err
	}
	coins := map[wire.OutPoint]bool{}
	for h := int64(1); h <= tip; h++ {
		b, err := rpc.Block(c.ctx, h)
		if err != nil {
			return err
		}
		for _, tx := range b.Transactions {
			spends := slices.ContainsFunc(tx.TxIn, func(in *wire.TxIn) bool { return coins[in.PreviousOutPoint] })
			for i, o := range tx.TxOut {
				_, to, _, err := txscript.ExtractPkScriptAddrs(o.PkScript, &chaincfg.RegressionNetParams)
				switch {
				case err == nil && len(to) == 1 && slices.Contains(ours, to[0].EncodeAddress()):
					coins[wire.OutPoint{Hash: tx.TxHash(), Index: uint32(i)}] = true
				case spends && len(to) == 1:
					out.add(to[0].EncodeAddress(), big.NewInt(o.Value).String())
				case spends:
					out.add("a script of another kind", big.NewInt(o.Value).String())
				}
			}
		}
	}
	return nil
}

func (c *change) leftToken(url string, ours []string, out payments) error {
	eth, err := ethclient.DialContext(c.ctx, url)
	if err != nil {
		return err
	}
	defer eth.Close()
	usdt, err := c.at[0].AssetNamed(c.ctx, "usdt.eth")
	if err != nil {
		return err
	}
	logs, err := eth.FilterLogs(c.ctx, ethereum.FilterQuery{
		FromBlock: new(big.Int), Addresses: []common.Address{common.HexToAddress(usdt.Token)},
		Topics: [][]common.Hash{{crypto.Keccak256Hash([]byte("Transfer(address,address,uint256)"))}},
	})
	if err != nil {
		return err
	}
	for _, l := range logs {
		from, to := common.BytesToAddress(l.Topics[1].Bytes()).Hex(), common.BytesToAddress(l.Topics[2].Bytes()).Hex()
		if slices.Contains(ours, from) && !slices.Contains(ours, to) {
			out.add(to, new(big.Int).SetBytes(l.Data).String())
		}
	}
	return nil
}
