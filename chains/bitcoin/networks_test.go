package bitcoin

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// A genesis may name any public network, and each is identified by its first block.
func TestNetworks(t *testing.T) {
	for _, reference := range []string{
		"000000000019d6689c085ae165831e93", "000000000933ea01ad0ee984209779ba", "00000000da84f2bafbbc53dee25a72ae",
		"00000008819873e925422c1ff0f99f7c", "0f9188f13cb7b2c71f2a335e3a4fc328",
	} {
		c, err := New(Config{Chain: ledger.ChainParam{Name: "btc", CAIP2: address.NamespaceBitcoin + ":" + reference}})
		if err != nil {
			t.Error(err)
			continue
		}
		if first := c.params.GenesisHash.String(); !strings.HasPrefix(first, reference) {
			t.Errorf("%s: its first block is %s", reference, first)
		}
	}
	if _, err := New(Config{Chain: ledger.ChainParam{Name: "btc", CAIP2: address.NamespaceBitcoin + ":00000000000000000000000000000000"}}); err == nil {
		t.Error("a network that nobody knows")
	}
}

// All signets have the same first block, so only the challenge reveals a node of another signet.
func TestSignetsAreToldApart(t *testing.T) {
	const public = "512103ad5e0edad18cb1f0fc0d28a3d4f1f3e445640337489abb10404f2d1e086be430210359ef5021964fe22d6f8e05b2463c9540ce96883fe3b278760f048f5189f2e6c452ae"
	signet, err := address.BitcoinChain(address.Signet)
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct{ genesis, node, refused string }{
		{"", public, ""},
		{"", "", ""}, // a node that does not report its challenge, as before Bitcoin Core 29
		{"", "51", "but the genesis requires"},
		{"51", "51", ""},
		{"51", public, "but the genesis requires"},
		{"51", "so", "signet challenge"},
		{"51", "52", "but the genesis requires"},
		{"51", "", "a signet whose challenge it does not report"},
	} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var call struct{ Method string }
			if err := json.NewDecoder(r.Body).Decode(&call); err != nil {
				t.Error(err)
			}
			result := `"00000008819873e925422c1ff0f99f7cc9bbb232af63a077a480a3633bee1ef6"`
			if call.Method == "getblockchaininfo" {
				result = fmt.Sprintf(`{"chain":"signet","signet_challenge":%q}`, x.node)
			}
			fmt.Fprintf(w, `{"result":%s,"error":null,"id":1}`, result)
		}))
		c, err := New(Config{Chain: ledger.ChainParam{Name: "btc", CAIP2: signet, Challenge: x.genesis}, URL: node.URL})
		if err != nil {
			t.Fatal(err)
		}
		err = c.Reach(t.Context())
		node.Close()
		if (err == nil) != (x.refused == "") || err != nil && (!errors.Is(err, chains.ErrEndpoint) || !strings.Contains(err.Error(), x.refused)) {
			t.Errorf("genesis %.8q, node %.8q: %v", x.genesis, x.node, err)
		}
	}
}
