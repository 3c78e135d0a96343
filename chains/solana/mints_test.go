package solana

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

func TestUnusableMintsAreRejected(t *testing.T) {
	w := open(t)
	if err := w.chain.checkMints(t.Context()); err != nil {
		t.Errorf("a classic mint: %v", err)
	}
	var mint2022 string
	w.ask(&mint2022, "faucet_mint2022")
	for want, asset := range map[string]ledger.AssetParam{
		"Token-2022":       {Token: mint2022, Decimals: 6},
		"does not exist":   {Token: addressOf(t.Name()), Decimals: 6},
		"not a token mint": {Token: w.tokenAccount(signerOf(w.hot).Address), Decimals: 6},
		"has 6 decimals":   {Token: w.mint(), Decimals: 9},
	} {
		asset.ID, asset.Chain = "token.sol", ledger.Solana
		w.cfg.Assets = []ledger.AssetParam{asset}
		if err := w.adapter().checkMints(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
