package testnet

import (
	"context"
	"fmt"
	"strings"

	"github.com/ethereum/go-ethereum/common"

	"github.com/coffer-network/coffer/testnet/rollup"
)

// This file holds the control server's commands for EVM networks.

type outageRequest struct {
	Chain string `json:"chain"`
	On    bool   `json:"on"`
}

type strayRequest struct {
	Chain   string `json:"chain"`
	Address string `json:"address"`
	Amount  string `json:"amount"`
}

type strayAnswer struct {
	Token string `json:"token"`
}

// faucetRollup sends an asset that is named like usdc.base.
func (c *Control) faucetRollup(ctx context.Context, req FaucetRequest) (answer faucetAnswer, err error) {
	symbol, name, _ := strings.Cut(strings.ToLower(req.Asset), ".")
	r, err := c.cfg.Network.rollupNamed(name)
	switch {
	case err != nil:
		return answer, err
	case symbol == "eth":
		return c.faucetEthereum(ctx, req, etherDecimals, r.FundETH)
	case symbol == "usdc":
		return c.faucetEthereum(ctx, req, TokenDecimals, r.FundToken)
	}
	return answer, fmt.Errorf("the faucet has no %.40q: it gives eth.%s and usdc.%[2]s on that network", req.Asset, name)
}

func (c *Control) outage(ctx context.Context, req outageRequest) (done struct{}, err error) {
	r, err := c.cfg.Network.rollupNamed(req.Chain)
	if err != nil {
		return done, err
	}
	if req.On {
		return done, r.Proxy.SetOutage(ctx, rollup.SequencerDown)
	}
	return done, r.Proxy.SetOutage(ctx, rollup.NoOutage)
}

func (c *Control) stray(ctx context.Context, req strayRequest) (answer strayAnswer, err error) {
	e, err := c.cfg.Network.evmNamed(req.Chain)
	if err != nil {
		return answer, err
	}
	if !common.IsHexAddress(req.Address) {
		return answer, fmt.Errorf("%.80q is not an Ethereum address", req.Address)
	}
	units, err := parseAmount(req.Amount, StrayDecimals)
	if err != nil {
		return answer, err
	}
	token, err := e.SendStrayToken(ctx, common.HexToAddress(req.Address), units)
	return strayAnswer{token.Hex()}, err
}

// SetOutage stops or restarts the sequencer of a rollup.
func (c *ControlClient) SetOutage(ctx context.Context, chain string, on bool) error {
	return c.post(ctx, "/outage", outageRequest{Chain: chain, On: on}, nil)
}

// SendStrayToken sends whole coins of a new, unlisted token on Ethereum or a rollup, and returns its contract.
func (c *ControlClient) SendStrayToken(ctx context.Context, chain, to, amount string) (token string, err error) {
	var answer strayAnswer
	err = c.post(ctx, "/stray", strayRequest{Chain: chain, Address: to, Amount: amount}, &answer)
	return answer.Token, err
}
