package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/btcsuite/btcd/btcutil/base58"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/genesischeck"
)

// The same script under Litecoin's prefix on test networks, and under the one that it shares with Bitcoin.
var (
	ltcPayee       = base58.CheckEncode([]byte("the hash of a script"), 58)
	ambiguousPayee = base58.CheckEncode([]byte("the hash of a script"), 196)
)

// newCLIOnLitecoin has an account that supplies 100 LTC and 10,000 USDT.
func newCLIOnLitecoin(t *testing.T) payeeCLI {
	c := newPayeeCLI(t, apitest.WithLitecoin)
	c.Deposit(c.account, "ltc", ledger.PurposeSupply, 100e8)
	c.Deposit(c.account, "usdt.eth", ledger.PurposeSupply, 10_000e6)
	c.Wait(0)
	return c
}

func TestLitecoinAtTheCommandLine(t *testing.T) {
	c := newCLIOnLitecoin(t)
	c.prints("deposit-address LTC", "rltc1p", "Send only LTC on Litecoin regtest", "do not need MWEB", "after 24 confirmations, or about 60 minutes")
	c.prints("account", "supply address on ltc")
	c.prints("withdraw Ł0.5 ltc --to litecoin:"+ltcPayee+"?amount=0.5", "To: "+apitest.LitecoinCAIP2+":"+ltcPayee)
	c.Settle()
	c.prints("outflow 3", "LTC", ltcPayee)
	c.FoldRoot()
	proof, _ := c.succeeds("proof")
	c.prints("verify-proof "+tempFile(t, "proof.json", proof)+" --genesis "+c.View().Cluster.String(), "ltc")
	c.prints("payout-list add "+ltcPayee, "To: "+apitest.LitecoinCAIP2+":")

	borrower := c.accountOf("account open --with eth")
	c.Deposit(borrower, "ltc", ledger.PurposeSupply, 10e8)
	c.Wait(0)
	c.succeeds("borrow 700 usdt.eth --with eth --to " + ethPayee)
	c.prints("position --with eth", "ltc top-up", "A deposit of LTC protects the loan only once it is final")
}

func TestLitecoinMistakesAreNamedBeforeAnythingIsSent(t *testing.T) {
	c := newCLIOnLitecoin(t)
	before := c.View().Height
	c.fails("withdraw 1 ltc --to "+btcPayee, "is an address on Bitcoin regtest, but the address must be on Litecoin regtest")
	c.fails("withdraw 0.001 btc --to "+ltcPayee, "is an address on Litecoin")
	c.fails("withdraw 1 ltc --to "+ambiguousPayee, "begins with Q")
	c.fails("withdraw 1 ltc --to tmweb1"+strings.Repeat("q", 113), "MWEB")
	for _, line := range []string{"account open --signer ", "account open --signer " + apitest.LitecoinCAIP2 + ":", "account link "} {
		c.fails(line+ltcPayee, "Litecoin wallets cannot sign")
		c.fails(line+ltcPayee, "open-loan with --no-wallet")
	}
	if c.View().Height != before {
		t.Error("a rejected request entered the log")
	}
}

func TestAnUnsignedLoanAgainstLitecoin(t *testing.T) {
	c := newCLIOnLitecoin(t)
	t.Chdir(t.TempDir()) // for the receipt
	loan := c.accountOf("open-loan 300 usdt.eth --no-wallet --collateral 10 --collateral-asset ltc --to " + ethPayee + " --return-to " + ltcPayee)
	c.prints("receipt "+loan, "nobody can change this loan's addresses")
	c.Deposit(loan, "ltc", ledger.PurposeSupply, 10e8)
	c.Wait(10 * time.Second)
	c.Settle()
	c.Deposit(loan, "usdt.eth", ledger.PurposeRepay, 400e6)
	c.Wait(10 * time.Second)
	c.Settle()
	c.prints("position --account "+loan, "was returned to "+ltcPayee)
}

func TestGenesisModelsWithLitecoin(t *testing.T) {
	for _, networks := range []string{"litecoin,bitcoin,ethereum", "signet,litecoin-testnet", "LTC"} {
		g, err := made(t, filled(genesisOutput(t, "--networks", networks)))
		if _, listed := g.Listing().Asset("ltc"); err != nil || !listed || len(genesischeck.Warnings(g)) > 0 {
			t.Errorf("%s: %v, %v", networks, err, genesischeck.Warnings(g))
		}
	}
	for networks, want := range map[string]string{
		"bitcoin,litecoin-testnet": "cannot be combined", "litecoin,signet,litecoin-testnet": "same chain", "signet,litecoin-testnet,testnet4": "same chain",
	} {
		if _, err := genesisCmd(t, "--networks", networks); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", networks, err, want)
		}
	}
	model := filled(genesisOutput(t, "--networks", "bitcoin,litecoin"))
	for _, c := range []struct{ old, new, cause string }{
		{"Final = 24", "Final = 12", "between 24 blocks and"},
		{"MinRate = 10_000", "MinRate = 1_500", "MinRate"},
		{"Symbol = 'LTC'", "Symbol = 'BTC'", "price of BTC"},
		{"bip122:12a765e31ffd4059bada1e25190f6e98", apitest.LitecoinCAIP2, "worthless test coins"},
	} {
		if _, err := made(t, strings.Replace(model, c.old, c.new, 1)); err == nil || !strings.Contains(err.Error(), c.cause) {
			t.Errorf("%s: %v; want %q", c.new, err, c.cause)
		}
	}
	g, _ := made(t, model)
	g.Pools[1].SupplyCap = fixed.New(5_000e8)
	if w := genesischeck.Warnings(g); len(w) != 1 || !strings.Contains(w[0], "50,000 USD") {
		t.Errorf("a high supply cap: %v", w)
	}
}

func TestLitecoinIsProposedByName(t *testing.T) {
	c, flags := operatorOf(t, apitest.NewWithKeys(t))
	c.fails("vote asset ltc"+flags, "propose it first")
	c.fails("vote chain litecoin-testnet"+flags, "--start is required")
	c.prints("vote chain litecoin"+flags, apitest.LitecoinCAIP2, "credited after 24 blocks")
	c.prints("vote asset LTC"+flags, "supply cap 500", "LTV limit 45")
}

func TestVotesUseLitecoinsUnits(t *testing.T) {
	c, flags := operatorOf(t, apitest.NewWithKeys(t, apitest.WithLitecoin))
	txid := strings.Repeat("ab", 32)
	c.prints(fmt.Sprintf("vote book LTC:%s:1 0.5LTC%s", strings.ToUpper(txid), flags), "ltc: coin ltc:"+txid+":1 of 0.5")
	c.fails("vote book ltc:"+txid+":2 0.5BTC"+flags, "in LTC")
	c.prints("vote param --chain ltc min_rate=20litoshi/vB"+flags, "20.00 litoshi/vB")
}

func TestStressRunsOnLitecoin(t *testing.T) {
	prices := tempFile(t, "ltc.csv", "Date,Price\n2024-08-05 00:00,100\n2024-08-05 00:01,60\n2024-08-05 00:09,60\n")
	stdout, _, err := runStress("--prices", "ltc="+prices, "--loans", "6", "--json")
	if err != nil || !strings.Contains(stdout, "borrower_loss_bps") || strings.Contains(stdout, `"borrower_loss_bps":0,`) {
		t.Errorf("no loan against LTC was liquidated: %s, %v", stdout, err)
	}
}
