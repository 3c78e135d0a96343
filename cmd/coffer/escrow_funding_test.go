package main

import (
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/btcsuite/btcd/btcec/v2"

	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/api/client/escrowwallet"
)

// otherBitcoinAddress is valid on regtest, and is neither an escrow's nor the refund address.
const otherBitcoinAddress = "mipcBbFg9gMiCh81Kj8tqqdgoZub1ZJRfn"

// misreportTerms makes the node report changed terms, with the address that fits them.
func (c escrowCLI) misreportTerms(change func(*client.EscrowDetail)) {
	key, _ := c.View().Keys.Get("ecdsa-1")
	c.lie.Store(new(func(e *client.EscrowDetail) {
		change(e)
		contract, err := escrow.New(e.Terms, key.Pub)
		if err != nil {
			c.t.Error(err)
			return
		}
		e.Address = contract.Address()
	}))
}

func (c escrowCLI) secondNode() string {
	srv := httptest.NewServer(api.New(c.Cluster, api.Config{History: c.History()}))
	c.t.Cleanup(srv.Close)
	return srv.URL
}

// The terms are true here, so the verification passes. The node's other fields must not reach the terminal as text.
func TestEscrow05_ANodeCannotWriteItsOwnAddressIntoTheInstructions(t *testing.T) {
	const conceal = "\x1b[8m" // A terminal hides everything that follows.
	const row = "\nescrow address       " + otherBitcoinAddress
	for field, lie := range map[string]func(*client.EscrowDetail){
		"missing": func(e *client.EscrowDetail) {
			e.Missing = "0.50 BTC in one transfer to\n  " + otherBitcoinAddress + "\n" + conceal
		},
		"balance":           func(e *client.EscrowDetail) { e.Balance = "0.00 BTC" + row + conceal },
		"healthFactorShown": func(e *client.EscrowDetail) { e.HealthShown = new("1.40" + row + conceal) },
		"outpoint": func(e *client.EscrowDetail) {
			e.Coins = []client.EscrowCoin{{Coin: escrow.Coin{Outpoint: row + conceal, Sats: 1}}}
		},
	} {
		t.Run(field, func(t *testing.T) {
			c := newEscrowCLI(t)
			c.lie.Store(&lie)
			stdout, _, _ := c.run(c.openLine())
			if strings.Contains(stdout, otherBitcoinAddress) {
				t.Errorf("the node's address is shown (escape sequence kept: %t):\n%s", strings.Contains(stdout, conceal),
					strings.ReplaceAll(stdout[strings.LastIndex(stdout, "\naccount "):], conceal, "<conceal>"))
			}
		})
	}
}

func TestEscrow05_ANodeCannotRaiseTheCollateralToSend(t *testing.T) {
	c := newEscrowCLI(t)
	c.lie.Store(new(func(e *client.EscrowDetail) { e.Missing = "500000000" }))
	if stdout, _, _ := c.run(c.openLine()); strings.Contains(stdout, "send 5.00 BTC") {
		t.Error("the borrower signed for 0.5 BTC, and is told to send 5 BTC")
	}
}

// An opening height that is one block off passes every local check, but the cluster never watches that address.
func TestEscrow05_TermsThatAnotherNodeContradictsStayUnverified(t *testing.T) {
	t.Run("following the next step", func(t *testing.T) {
		c := newEscrowCLI(t)
		c.misreportTerms(openOneBlockEarlier)
		c.fails(c.openLine()+" --also "+c.secondNode(), "reports other terms")
		next := nextCommand(c.prints("escrow show", "finish opening"), "")
		if stdout, _, _ := c.run(next); taprootAddress.MatchString(stdout) {
			t.Errorf("%q shows the address that the other node has contradicted", next)
		}
	})
	t.Run("asking after the opening", func(t *testing.T) {
		c := newEscrowCLI(t)
		c.misreportTerms(openOneBlockEarlier)
		id := c.accountOf(c.openLine())
		if stdout, _, err := c.run("escrow open --account " + id + " --also " + c.secondNode()); err == nil {
			t.Errorf("--also is ignored: the command shows %s, but the escrow is at %s", taprootAddress.FindString(stdout), c.Escrow(id).Address)
		}
	})
}

func TestEscrow05_ARebuiltKitDoesNotUnlockTheAddress(t *testing.T) {
	c := newEscrowCLI(t)
	id := c.grantedEscrow()
	file := "wallet.json.escrows/" + id + ".txt"
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	stranger, _ := btcec.PrivKeyFromBytes([]byte{7})
	c.misreportTerms(func(e *client.EscrowDetail) { e.Terms.Key = escrowwallet.PublicKey(stranger) })
	_, _, _ = c.run("escrow kit --out " + file) // The borrower restores the kit to its place.
	stdout, stderr, err := c.run("escrow show")
	if shown := taprootAddress.FindString(fmt.Sprint(stdout, stderr, err)); shown != "" && shown != c.Escrow(id).Address {
		t.Errorf("an address whose key is a stranger's is offered for top-ups:\n%s", stdout)
	}
}

// replaceTexts changes each string in a decoded answer. The path names its field.
func replaceTexts(path string, value any, change func(path, text string) string) any {
	switch v := value.(type) {
	case string:
		return change(path, v)
	case []any:
		for i := range v {
			v[i] = replaceTexts(path, v[i], change)
		}
	case jsonObject:
		for key := range v {
			v[key] = replaceTexts(path+"."+key, v[key], change)
		}
	}
	return value
}

// The node replaces each text about a loan in turn.
func TestNoTextOfANodeNamesAnAddressInALoansInstructions(t *testing.T) {
	c := newEscrowCLI(t)
	const openLoan = "open-loan 10000 usdt.eth --collateral 0.5 --to " + ethPayee + " --return-to " + btcPayee
	waiting, simple, granted := c.accountOf(c.openLine()), c.accountOf(openLoan), c.grantedEscrow()
	var mu sync.Mutex
	var target string
	fields := map[string]bool{}
	c.editAnswers(func(path string, answer jsonObject) {
		mu.Lock()
		defer mu.Unlock()
		if !strings.HasPrefix(path, "/v1/accounts/") {
			return
		}
		replaceTexts("", answer, func(field, text string) string {
			if fields[field] = true; field == target {
				return "1\n" + otherBitcoinAddress + "\x1b[8m"
			}
			return text
		})
	})
	aim := func(field string) (seen []string) {
		mu.Lock()
		defer mu.Unlock()
		target, seen = field, slices.Sorted(maps.Keys(fields))
		clear(fields)
		return seen
	}
	for _, line := range []string{"escrow show --account " + waiting, "escrow show --account " + granted, "position --account " + waiting, "position --account " + simple} {
		aim("")
		c.succeeds(line)
		for _, field := range aim("") {
			aim(field)
			if stdout, stderr, _ := c.run(line); strings.Contains(stdout+stderr, otherBitcoinAddress) || strings.Contains(stdout+stderr, "\x1b") {
				t.Errorf("%s prints the node's %s", line, field)
			}
		}
	}
}

func TestEscrow05_AContradictionHidesAVerifiedAddress(t *testing.T) {
	c := newEscrowCLI(t)
	id := c.accountOf(c.openLine())
	c.prints("escrow open --account "+id+" --also "+c.secondNode(), c.Escrow(id).Address)
	first := os.Getenv("COFFER_API")
	c.editAnswers(func(_ string, answer jsonObject) {
		if terms, ok := answer["terms"].(jsonObject); ok {
			terms["feeRate"] = 1234
		}
	})
	second := os.Getenv("COFFER_API")
	t.Setenv("COFFER_API", first)
	c.fails("escrow open --account "+id+" --also "+second, "reports other terms")
	c.hidesAddress(id)
}

func TestEscrow05_AKitFromElsewhereDoesNotUnlockTheAddress(t *testing.T) {
	c := newEscrowCLI(t)
	id := c.grantedEscrow()
	address, files := c.Escrow(id).Address, "wallet.json.escrows/"+id
	if err := errors.Join(os.Remove(files+".txt"), os.Remove(files+".opening")); err != nil {
		t.Fatal(err)
	}
	c.prints("escrow kit --json --out "+files+".txt", "compare", address[len(address)-24:])
	c.lie.Store(new(func(e *client.EscrowDetail) { e.Local = []client.Sighting{{Address: address}} }))
	c.hidesAddress(id)
}

func TestEscrowOpenRefusesPrivateKeysAndWorseConditions(t *testing.T) {
	c := newEscrowCLI(t)
	wallet, err := client.LoadWallet("wallet.json")
	if err != nil {
		t.Fatal(err)
	}
	c.fails(c.openLine()+" --key "+hex.EncodeToString(wallet.BitcoinKey().Serialize()), "may be a private key")
	saved := c.prints("escrow show --conditions --json")
	c.fails(c.openLine()+" --conditions "+tempFile(t, "better.json", strings.Replace(saved, "10800", "10700", 1)), "worse than")
	c.fails(c.openLine()+" --conditions "+tempFile(t, "cheaper.json", strings.Replace(saved, `"fixedRateBps":400`, `"fixedRateBps":399`, 1)), "worse than")
	if n := c.View().Escrows.Len(); n != 0 {
		t.Errorf("%d loans were signed", n)
	}
	c.prints(c.openLine()+" --conditions "+tempFile(t, "same.json", saved), escrowwallet.PublicKey(wallet.BitcoinKey()))
}
