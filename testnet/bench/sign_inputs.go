package bench

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/bitcoin"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/tss"
)

// manyInputs is the largest number of inputs that the ledger plans for one transaction.
const manyInputs = 100

const regtestCAIP2 = "bip122:0f9188f13cb7b2c71f2a335e3a4fc328"

// toldInputs is the kind of the request in which signers send their signatures to the other members.
const toldInputs = 1

// spendMany returns the median time to sign a transaction with manyInputs inputs.
func (b SignBench) spendMany(ctx context.Context, c *benchCluster) (seconds float64, err error) {
	task := b.Progress.Begin("Signing transactions with 100 inputs", host.Size{Total: int64(b.Rounds)})
	defer func() { task.End(err) }()
	told := make([]chan []chains.Signature, len(c.signers))
	for i := range told {
		told[i] = make(chan []chains.Signature, c.m)
		c.hosts[i].HandleRequest(toldInputs, func(_ context.Context, _ p2p.ID, body []byte) ([]byte, error) {
			var sigs []chains.Signature
			err := ledger.Unmarshal(body, &sigs)
			if err == nil {
				told[i] <- sigs
			}
			return nil, err
		})
	}
	all := make([]float64, b.Rounds)
	for i := range all {
		if all[i], err = c.spendMany(ctx, i, told); err != nil {
			return 0, fmt.Errorf("a transaction of %d inputs: %w", manyInputs, err)
		}
		task.Add(1)
	}
	slices.Sort(all)
	return all[len(all)/2], nil
}

// spendMany returns the seconds until every member has finished a Bitcoin transaction with many Taproot inputs. Each
// member does a node's work, apart from the ledger's. All build the transaction and parse it again. The signers derive
// each input's key, sign all inputs in one session, and store and send the signatures. The other members verify and
// store them.
func (c *benchCluster) spendMany(ctx context.Context, round int, told []chan []chains.Signature) (seconds float64, err error) {
	btc, err := bitcoin.New(bitcoin.Config{Chain: ledger.ChainParam{Name: ledger.Bitcoin, CAIP2: regtestCAIP2}})
	if err != nil {
		return 0, err
	}
	plan, err := c.manyCoins(round)
	if err != nil {
		return 0, err
	}
	began := time.Now()
	all, ctx := errgroup.WithContext(ctx)
	for i := range c.signers {
		all.Go(func() error {
			u, err := btc.Build(plan)
			if err != nil {
				return err
			}
			if _, _, err := btc.Reads(u); err != nil {
				return err
			}
			var sigs []chains.Signature
			if i < c.m {
				if sigs, err = c.signMany(ctx, i, round, u); err != nil {
					return err
				}
			} else {
				for range c.m { // Every signer sends them.
					select {
					case sigs = <-told[i]:
					case <-ctx.Done():
						return ctx.Err()
					}
				}
				for k, in := range u.Inputs {
					if err := tss.VerifyBIP340(in.Pub, [32]byte{}, in.Digest[:], tss.Signature(sigs[k])); err != nil {
						return fmt.Errorf("input %d: %w", k, err)
					}
				}
			}
			if err := c.stores[i].Put(fmt.Sprintf("signed/%d", round), ledger.Marshal(sigs)); err != nil {
				return err
			}
			_, err = btc.Finish(u, sigs)
			return err
		})
	}
	err = all.Wait()
	return time.Since(began).Seconds(), err
}

// manyCoins returns an attempt that spends one coin from each of manyInputs deposit addresses.
func (c *benchCluster) manyCoins(round int) (ledger.Attempt, error) {
	const sats = 100_000
	tx := ledger.BitcoinTx{Fee: sats}
	for i := range manyInputs {
		p := address.Path{Chain: ledger.Bitcoin, Role: address.RoleMinter}
		binary.BigEndian.PutUint64(p.Subaccount[24:], uint64(i+1))
		child, err := address.DeriveTaproot(benchKey.ID, c.shares[benchKey][0].Pub, p)
		if err != nil {
			return ledger.Attempt{}, err
		}
		tx.Inputs = append(tx.Inputs, ledger.BitcoinIn{
			Outpoint: fmt.Sprintf("%064x:%d", round+1, i), Sats: sats, Pub: child.Pub, Path: child.Path, Taproot: true,
		})
	}
	to, err := address.P2TR(address.Regtest, tx.Inputs[0].Pub)
	tx.Outputs = []ledger.BitcoinOut{{Address: to, Sats: (manyInputs - 1) * sats}}
	return ledger.Attempt{Bitcoin: &tx}, err
}

// signMany signs all inputs as member i, and sends the signatures to the members outside the session.
func (c *benchCluster) signMany(ctx context.Context, i, round int, u chains.Unsigned) ([]chains.Signature, error) {
	r := c.request(round, 0, [32]byte{}, c.parties[:c.m])
	r.Kind, r.Digest, r.Tweak = tss.Frost, nil, [32]byte{}
	r.Batch += 1 << 32 // This keeps the session's name apart from those of the other measurements.
	for k, in := range u.Inputs {
		child, err := address.DeriveTaproot(benchKey.ID, c.shares[benchKey][i].Pub, in.Path)
		if err != nil {
			return nil, err
		}
		r.Each = append(r.Each, tss.One{Input: uint16(k), Digest: in.Digest, Tweak: child.Delta})
	}
	r.Session = tss.SessionName(r)
	made, err := c.signers[i].SignEach(ctx, r)
	if err != nil {
		return nil, err
	}
	sigs := make([]chains.Signature, len(made))
	for k, s := range made {
		sigs[k] = chains.Signature(s)
	}
	for _, other := range c.parties[c.m:] {
		if _, err := c.hosts[i].Request(ctx, p2p.ID(other), toldInputs, ledger.Marshal(sigs)); err != nil {
			return nil, err
		}
	}
	return sigs, nil
}
