package client

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/coffer-network/coffer/internal/receipttext"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

// ReceiptLink returns the address of the node's page for an unsigned loan. The link contains the whole text.
func (c *Client) ReceiptLink(a Action) string {
	page := ""
	if u, err := url.Parse(c.base); err == nil {
		u.User = nil
		page = u.String()
	}
	return page + "/#/receipt/" + base64.RawURLEncoding.EncodeToString([]byte(a.Text))
}

// ReadReceipt verifies the receipt whose link or text a document contains. The document may have been wrapped, quoted
// or encoded by a mail program, or retyped. One intact copy is enough, but receipts of several loans are an error.
// The link's host is never contacted.
func (c *Client) ReadReceipt(ctx context.Context, document string) (Action, error) {
	copies := receipttext.Find(document)
	switch {
	case len(copies) == 0 && receipttext.Mentions(document):
		return Action{}, errors.New("the receipt is incomplete or was changed: copy its whole link, or all lines from Action to Expires")
	case len(copies) == 0:
		return Action{}, ErrNoReceipt
	}
	g, err := c.Grammar(ctx)
	if err != nil {
		return Action{}, err
	}
	cl, err := c.Cluster(ctx)
	if err != nil {
		return Action{}, err
	}
	var receipt Action
	var damage error
	for _, terms := range copies {
		switch a, err := parseReceipt(g, cl.Cluster, receiptText(g, terms)); {
		case err != nil:
			damage = cmp.Or(damage, err)
		case receipt.Text != "" && receipt.Text != a.Text:
			return Action{}, fmt.Errorf("the text has receipts of several loans, including %x and %x: save each in a file of its own", receipt.Command.Account, a.Command.Account)
		default:
			receipt = a
		}
	}
	if receipt.Text == "" {
		return Action{}, damage
	}
	return receipt, nil
}

// receiptText writes terms as the ledger spells them. A value that cannot be read is left for the parser to reject.
func receiptText(g *address.Grammar, terms receipttext.Terms) string {
	amount := func(value, pool string) string {
		asset := g.Pools[strings.ToLower(terms[pool])]
		whole, fraction, _ := strings.Cut(strings.TrimSuffix(strings.ToUpper(value), asset.Symbol), ".")
		fraction = strings.TrimRight(fraction, "0") // Typists miscount zeros.
		return whole + "." + fraction + strings.Repeat("0", max(0, int(asset.Decimals)-len(fraction))) + " " + asset.Symbol
	}
	text := g.Brand + " asks you to authorise this request\n\nAction: " + address.ActionOpenLoan
	for _, label := range receipttext.Labels {
		value := terms[label]
		switch label {
		case "Collateral":
			value = amount(value, "Collateral pool")
		case "Amount", "Max fee":
			value = amount(value, "Pool")
		case "To", "Refund to", "Overpayment to":
			value = canonicalPayee(g, value)
		case "Expires":
			value = strings.ToUpper(value)
		default:
			value = strings.ToLower(value)
		}
		text += "\n" + label + ": " + value
	}
	return text
}

// canonicalPayee restores the case of an Ethereum address, and of a value that was typed in capitals. No intact receipt
// has such a value, so an address in base58 keeps its case.
func canonicalPayee(g *address.Grammar, value string) string {
	lower := strings.ToLower(value)
	if strings.HasPrefix(lower, address.NamespaceEthereum+":") {
		if to, err := typed.Address(lower, g.Chains...); err == nil {
			return to.String()
		}
	}
	if lower == "none" || value == strings.ToUpper(value) {
		return lower
	}
	return value
}

func (c *Client) verifyReceipt(ctx context.Context, text string) (Action, error) {
	g, err := c.Grammar(ctx)
	if err != nil {
		return Action{}, err
	}
	cl, err := c.Cluster(ctx)
	if err != nil {
		return Action{}, err
	}
	return parseReceipt(g, cl.Cluster, text)
}

func parseReceipt(g *address.Grammar, cluster, text string) (Action, error) {
	cmd, err := g.Parse(text)
	switch {
	case cmd != nil && cmd.Cluster != cluster:
		return Action{}, fmt.Errorf("the receipt is for cluster %s, but the node belongs to %s", cmd.Cluster, cluster)
	case err != nil:
		return Action{}, fmt.Errorf("the receipt is incomplete, was changed, or is for another cluster: %w", err)
	case !cmd.Unsigned:
		return Action{}, errors.New("the receipt is not that of an unsigned loan")
	}
	return Action{Command: *cmd, Text: text, ID: TextID(text), grammar: g}, nil
}
