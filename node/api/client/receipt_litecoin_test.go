package client

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/btcsuite/btcd/btcutil/base58"
	"github.com/coffer-network/coffer/internal/receipttext"
)

// A legacy Litecoin address can begin with the letters of the bech32 prefix, and its case matters.
func TestReceiptWithALegacyLitecoinAddressOpens(t *testing.T) {
	const chain = "bip122:12a765e31ffd4059bada1e25190f6e98"
	legacy := base58.CheckEncode(base58.Decode("LTC1" + strings.Repeat("m", 30))[1:21], 48)
	text := "Coffer asks you to authorise this request\n\nAction: Open loan\nCollateral: 30.00000000 LTC\nCollateral pool: ltc\n" +
		"Amount: 1000.000000 USDT\nPool: usdt.eth\nTo: eip155:1:0x71C7656EC7ab88b098defB751B7401B5f6d8976F\nMax fee: 10.000000 USDT\n" +
		"Refund to: " + chain + ":" + legacy + "\nAuto-return: yes\nOverpayment to: none\nSalt: 000102030405060708090a0b0c0d0e0f\n"
	tail := "Cluster: example/00112233445566778899aabbccddeeff\nExpires: 2027-01-01T00:05:00Z"
	id := TextID("coffer/unsigned-loan\x00" + text[strings.Index(text, "\nCollateral: "):] + tail)
	text += "Account: " + id[:32] + "\n" + tail
	g, cluster := grammarOfReceipt(text)
	if _, err := parseReceipt(g, cluster, text); err != nil {
		t.Fatalf("the receipt is not valid: %v", err)
	}
	link := "https://node.example/#/receipt/" + base64.RawURLEncoding.EncodeToString([]byte(text))
	if a, err := parseReceipt(g, cluster, receiptText(g, receipttext.Find(link)[0])); err != nil || a.Text != text {
		t.Errorf("the unchanged link of a loan that returns to %s does not open: %v", legacy, err)
	}
}
