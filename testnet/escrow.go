package testnet

import (
	"context"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client/escrowwallet"
	"github.com/coffer-network/coffer/node/guardian"
	"github.com/coffer-network/coffer/testnet/host"
)

const (
	escrowGuardians = 3
	escrowQuorum    = 2
	// guardianEvery is the time between a guardian's checks, in which one Bitcoin block is mined.
	guardianEvery    = bitcoinEvery
	guardianPatience = time.Hour
	// guardianPricesDir holds the prices of the guardians' own feed.
	guardianPricesDir = "escrow-prices"
)

// EscrowGuardian is a guardian that co-signs the collections of a testnet's escrow loans.
type EscrowGuardian struct {
	Name string // of its directory and its log
	Key  string // x-only, in hex

	proc atomic.Pointer[host.Proc]
}

// Proc returns the guardian's latest process, or nil if it has never been started.
func (g *EscrowGuardian) Proc() *host.Proc { return g.proc.Load() }

func escrowGuardianName(i int) string { return "escrow-guardian-" + strconv.Itoa(i+1) }

// makeEscrowGuardians creates the guardians' keys if Options.Escrow asks for them, and finds those of a resumed network.
func (n *Network) makeEscrowGuardians() error {
	if !n.Escrow && !guardian.Exists(filepath.Join(n.Dir, escrowGuardianName(0))) {
		return nil
	}
	for i := range escrowGuardians {
		g := &EscrowGuardian{Name: escrowGuardianName(i)}
		var err error
		if g.Key, err = guardian.MakeKey(filepath.Join(n.Dir, g.Name)); err != nil {
			return fmt.Errorf("create %s: %w", g.Name, err)
		}
		n.EscrowGuardians = append(n.EscrowGuardians, g)
	}
	return nil
}

// escrowKeys returns the keys of the escrow guardians, ascending.
func (n *Network) escrowKeys() (keys []string) {
	for _, g := range n.EscrowGuardians {
		keys = append(keys, g.Key)
	}
	slices.Sort(keys)
	return keys
}

// offerEscrows enables escrow loans with the ratios that the manual suggests.
func offerEscrows(p *ledger.Params, guardians []string) {
	p.EscrowGuardians, p.EscrowQuorum, p.EscrowDebtCap, p.EscrowMaxLoan = guardians, escrowQuorum, 1_000_000, 100_000
	p.EscrowLTV, p.EscrowLT, p.EscrowBonus, p.EscrowRateBps = 6_000, 7_000, 10_800, 3_000
}

// EscrowSettings returns the arguments of "coffer vote param" that enable escrow loans with the network's guardians.
func (n *Network) EscrowSettings() []string {
	var p ledger.Params
	offerEscrows(&p, n.escrowKeys())
	return strings.Fields(fmt.Sprintf(
		"escrow_guardians=%s escrow_quorum=%d escrow_debt_cap=%d escrow_max_loan=%d escrow_ltv=%d escrow_lt=%d escrow_bonus=%d escrow_rate_bps=%d",
		strings.Join(p.EscrowGuardians, ","), p.EscrowQuorum, p.EscrowDebtCap, p.EscrowMaxLoan, p.EscrowLTV, p.EscrowLT, p.EscrowBonus, p.EscrowRateBps))
}

// startGuardianPrices starts the guardians' price feed, which begins with the members' prices.
func (n *Network) startGuardianPrices() (err error) {
	if len(n.EscrowGuardians) == 0 {
		return nil
	}
	n.Prices.mu.Lock()
	first := maps.Clone(n.Prices.prices)
	n.Prices.mu.Unlock()
	n.GuardianPrices, err = startPrices(filepath.Join(n.Dir, guardianPricesDir), 0, first)
	if err != nil {
		return err
	}
	price, _ := n.GuardianPrices.Get("BTC")
	return n.GuardianPrices.Set("BTC", price) // This stores the prices, so that a resumed feed does not copy them again.
}

func (n *Network) startEscrowGuardians(ctx context.Context) error {
	for _, g := range n.EscrowGuardians {
		if err := n.configureGuardian(filepath.Join(n.Dir, g.Name)); err != nil {
			return fmt.Errorf("configure %s: %w", g.Name, err)
		}
		if err := n.startGuardian(ctx, g); err != nil {
			return err
		}
	}
	return nil
}

// configureGuardian writes a guardian's settings at every start, because the port of its price feed changes.
func (n *Network) configureGuardian(dir string) error {
	rpc := n.Bitcoin.RPC()
	s := guardian.Settings{
		Genesis: n.Genesis.Hash(), Bitcoin: rpc.URL, Cookie: filepath.Join(dir, "bitcoin.cookie"), Venues: VenueURLs(n.GuardianPrices.URL()),
		Patience: guardian.Duration(guardianPatience), Networks: map[string]string{},
	}
	for chain, url := range n.ChainURLs() {
		if address.IsFurtherNetwork(chain) {
			s.Networks[chain] = url
		} else {
			*map[string]*string{ledger.Ethereum: &s.Ethereum, ledger.Solana: &s.Solana, ledger.ICP: &s.ICP}[chain] = url
		}
	}
	if n.Litecoin != nil { // Both nodes have the same credentials.
		s.Litecoin, s.LitecoinCookie = n.Litecoin.RPC().URL, s.Cookie
	}
	for _, np := range n.Nodes {
		s.Nodes = append(s.Nodes, np.API)
	}
	if err := writeFile(s.Cookie, []byte(rpc.User+":"+rpc.Password)); err != nil {
		return err
	}
	if !guardian.Exists(dir) {
		_, err := guardian.Create(dir, s)
		return err
	}
	g, err := guardian.Open(dir)
	if err != nil {
		return err
	}
	return g.Configure(s)
}

func (n *Network) startGuardian(ctx context.Context, g *EscrowGuardian) error {
	args := []string{"guardian", "watch", "--cosign", "--every", guardianEvery.String(), "--dir", filepath.Join(n.Dir, g.Name)}
	p, err := host.StartProc(ctx, host.ProcConfig{Name: g.Name, Path: n.Self, Dir: n.Dir, Args: args})
	if err == nil {
		g.proc.Store(p)
	}
	return err
}

// SetPrice changes an asset's price for the members, and for the escrow guardians if there are any.
func (n *Network) SetPrice(asset, price string) error {
	if err := n.Prices.Set(asset, price); err != nil || n.GuardianPrices == nil {
		return err
	}
	return n.GuardianPrices.Set(asset, price)
}

// describeEscrows lists the escrow guardians, and says how to open an escrow loan or how to enable them.
func (n *Network) describeEscrows(w io.Writer) {
	if len(n.EscrowGuardians) == 0 {
		return
	}
	fmt.Fprintf(w, "Any %d of these %d guardians can co-sign the liquidation of an escrow loan:\n\n", escrowQuorum, escrowGuardians)
	for _, g := range n.EscrowGuardians {
		fmt.Fprintf(w, "  %s  key %s  log %s\n", g.Name, g.Key, g.Proc().LogPath())
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if offer, err := n.Nodes[0].Client.Escrows(ctx, "", 1); err == nil && !offer.Offered {
		fmt.Fprint(w, "\nThis network does not offer escrow loans yet. To enable them, vote for them:\n\n")
		for _, np := range n.Nodes[:min(len(n.Nodes), n.Genesis.Epoch.Q())] {
			fmt.Fprintf(w, "  coffer vote param %s --text 'offer escrow loans' --dir %s/%s\n", strings.Join(n.EscrowSettings(), " "), n.Dir, np.Name)
		}
	}
	height, _ := n.Bitcoin.RPC().Height(ctx) // Without it, the user takes the height from the next command.
	fmt.Fprintf(w, `
Once Bob has supplied USDT, you can open an escrow loan. The height must be at most %[1]d blocks old,
and "coffer testnet mine --dir %[2]s" prints the current one.

  coffer wallet new --file alice.json
  coffer escrow open 10000 usdt.eth --collateral 1 --height %[3]d --file alice.json \
    --to 0x71C7656EC7ab88b098defB751B7401B5f6d8976F --refund-to bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080 \
    --guardian %[4]s
  coffer testnet faucet BTC ESCROW_ADDRESS 1 --dir %[2]s
  coffer escrow show --file alice.json

`, escrowwallet.MaxHeightGap, n.Dir, height, strings.Join(n.escrowKeys(), ","))
}
