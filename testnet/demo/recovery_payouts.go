package demo

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"strconv"

	"github.com/ethereum/go-ethereum/common"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet/solana"
)

// route describes the lender's withdrawals on one chain. Its amounts are in base units.
type route struct {
	chain, pool        string
	supply, withdrawal uint64
	payee              func(*client.Wallet) client.Signer
	fast               bool // A payout is final within a second of its signature.
}

// recoveryRoutes ends with the fast chains, so that they are read just before the loss. openLoan supplies the USDT.
var recoveryRoutes = []route{
	{ledger.Bitcoin, btcPool, suppliedBTC, oneBTC / 100, (*client.Wallet).SignerBTC, false},
	{ledger.Ethereum, usdtPool, 0, 100 * usdt, (*client.Wallet).SignerETH, false},
	{ledger.Solana, solPool, depositedSOL, oneSOL / 2, (*client.Wallet).SignerSOL, true},
	{ledger.ICP, icpPool, depositedICP, 10 * oneICP, (*client.Wallet).SignerICP, true},
}

// maxSigned limits a slow chain's share of the 16 pending payouts that an account may have.
const maxSigned = 3

type stage string

const (
	stageQueued  stage = "queued"
	stagePlanned stage = "planned"
	stageSigning stage = "signing"
	stageSigned  stage = "signed" // broadcast, but not final in the ledger
	stageFinal   stage = "final"
	stageDropped stage = "dropped" // not in the recovered ledger
)

// trackedPayout pays a new address, whose balance therefore shows how often it was made.
type trackedPayout struct {
	client.Outflow
	stage stage
}

func (p *trackedPayout) update(o *client.OutflowDetail) {
	switch p.Outflow = o.Outflow; {
	case o.Paid:
		p.stage = stageFinal
	case len(o.Local.Sent) > 0 || o.State == ledger.Mined.String():
		p.stage = stageSigned
	case len(o.Local.Running)+len(o.Local.Signed) > 0:
		p.stage = stageSigning
	case o.State == ledger.Planned.String():
		p.stage = stagePlanned
	default:
		p.stage = stageQueued
	}
}

// request withdraws to a new address. It returns false if the account has too many pending payouts.
func (d *disaster) request(ctx context.Context, r route) (bool, error) {
	w, err := client.NewWallet(d.lender.Pin())
	if err != nil {
		return false, err
	}
	payout := client.Payout{Pool: r.pool, Amount: strconv.FormatUint(r.withdrawal, 10), To: r.payee(w).ID().Address}
	req, err := d.lender.Withdraw(ctx, d.lender.signer, d.lender.account, payout)
	if client.IsCode(err, "OUTFLOW_CAP") {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("withdraw %s: %w", r.pool, err)
	}
	o, err := d.lender.Outflow(ctx, req.Outflow)
	if err != nil {
		return false, err
	}
	p := &trackedPayout{}
	p.update(o)
	d.payouts = append(d.payouts, p)
	return true, nil
}

// keepInFlight reports whether each slow chain has a signed payout that is not final, each fast chain has one that is
// at least being signed, and some payout is still unsigned. Otherwise it requests more. The fast chains get their
// requests together, once the slow ones are ready.
func (d *disaster) keepInFlight(ctx context.Context) (bool, error) {
	var wanted, fast []route
	slowReady, fastReady, fastIdle, anyUnsigned := true, true, true, false
	for _, r := range d.routes {
		count, err := d.countStages(ctx, r.chain)
		if err != nil {
			return false, nil // The node may be busy, and the context bounds the wait.
		}
		signed, unsigned := count[stageSigned], count[stageQueued]+count[stagePlanned]+count[stageSigning]
		anyUnsigned = anyUnsigned || unsigned > count[stageQueued]
		if r.fast {
			fast, fastReady, fastIdle = append(fast, r), fastReady && signed+count[stageSigning] > 0, fastIdle && unsigned == 0
		} else if slowReady = slowReady && signed > 0; unsigned == 0 && signed < maxSigned {
			wanted = append(wanted, r)
		}
	}
	if slowReady && fastReady && anyUnsigned {
		return true, nil
	}
	if slowReady && fastIdle {
		wanted = append(wanted, fast...)
	}
	for _, r := range wanted {
		if _, err := d.request(ctx, r); err != nil {
			return false, err
		}
	}
	return false, nil
}

// countStages updates and counts the payouts of a chain that were not final.
func (d *disaster) countStages(ctx context.Context, chain string) (map[stage]int, error) {
	count := map[stage]int{}
	for _, p := range d.payouts {
		if p.Chain == chain && p.stage != stageFinal {
			o, err := d.follower.Outflow(ctx, p.ID)
			if err != nil {
				return nil, err
			}
			p.update(o)
			count[p.stage]++
		}
	}
	return count, nil
}

// markDropped finds the requests that the recovered ledger lacks. None of them may have been signed.
func (d *disaster) markDropped(ctx context.Context) error {
	for _, p := range d.payouts {
		switch o, err := d.follower.Outflow(ctx, p.ID); {
		case err != nil && !client.IsCode(err, "UNKNOWN_OUTFLOW"):
			return err
		case err == nil && o.To == p.To: // The ID of a dropped payout is used again.
		case p.stage == stageSigned || p.stage == stageFinal:
			return fmt.Errorf("payout %d was %s, but the recovered ledger lacks it", p.ID, p.stage)
		default:
			p.stage, p.Net = stageDropped, "0"
			d.out.DroppedRequests++
		}
	}
	return nil
}

func (d *disaster) awaitPayouts(ctx context.Context) error {
	for _, p := range d.payouts {
		if p.stage == stageDropped {
			continue
		}
		o, err := d.settled(ctx, p.ID)
		if err != nil {
			return err
		}
		if p.update(o); !o.Paid {
			return fmt.Errorf("payout %d is in state %s", o.ID, o.State)
		}
	}
	return nil
}

// countOverpaid counts the destinations that have received too much. Every difference is also an error.
func countOverpaid(ctx context.Context, payouts []*trackedPayout, received func(ctx context.Context, chain, to string) (*big.Int, error)) (overpaid int, differences error) {
	for _, p := range payouts {
		got, err := received(ctx, p.Chain, p.To)
		if err != nil {
			return overpaid, fmt.Errorf("read the balance of %s: %w", p.To, err)
		}
		if owed, ok := new(big.Int).SetString(p.Net, 10); ok && got.Cmp(owed) > 0 {
			overpaid++
		}
		if got.String() != p.Net {
			differences = errors.Join(differences, fmt.Errorf("%s has received %s base units of %s, but was owed %s", p.To, got, p.Symbol, p.Net))
		}
	}
	return overpaid, differences
}

// received asks a chain's node how much of its route's asset an address has received.
func (d *disaster) received(ctx context.Context, chain, to string) (*big.Int, error) {
	switch chain {
	case ledger.Bitcoin:
		script, scriptErr := address.ScriptOf(address.Regtest, to)
		receipts, err := d.Bitcoin.RPC().Receipts(ctx)
		return big.NewInt(receipts[string(script)]), errors.Join(scriptErr, err)
	case ledger.Ethereum:
		return d.evm.TokenBalance(ctx, common.HexToAddress(to))
	case ledger.Solana:
		var balance struct{ Value uint64 }
		err := solana.Call(ctx, solana.Archive(d.ChainURLs()[chain]), &balance, "getBalance", to)
		return new(big.Int).SetUint64(balance.Value), err
	}
	balance, err := d.ICP.Balance(to)
	return new(big.Int).SetUint64(balance), err
}
