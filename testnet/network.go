package testnet

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/web"
	"github.com/ethereum/go-ethereum/common"
)

// Options of a testnet. N, M and F matter when the directory is new; a resumed one keeps its own.
type Options struct {
	Dir              string
	N, M, F          int
	NoFaultTolerance bool
	Chains           []string // of a new directory, ledger.Bitcoin and so on; nil: all four, Solana where there is Node.js; may also name Litecoin and RollupNames
	Self             string   // the coffer binary, from which nodes are started
	APIPort          int      // first node's API; the others follow; 0: any
	Guardians        []string // of a new directory: keys of who guards external bonds (demo.MakeGuardians)
	RaftMillis       int      // heartbeat and election timeout of the nodes; 0: the testnet's own
	Progress         host.Progress
	Log              *slog.Logger

	// Init makes a node's directory; nil: node.InitDrawn.
	Init func(dir string, passphrase []byte) (ledger.MemberID, error)

	// Model gives a new network its rates, ratios, caps, minimums, floats and fee limits. It must
	// list all four chains. nil: the relaxed settings.
	Model *ledger.Genesis

	// Escrow runs three guardians that co-sign collections, now and whenever the network is resumed. A new network
	// offers escrow loans from its genesis, and an existing one after a vote for [Network.EscrowSettings].
	Escrow bool

	// Backups gives every node automatic backups and a journal outside its data directory. A resumed network keeps them.
	Backups bool

	// Notifier is the base URL of a hosted notifier for the web app to offer. The testnet does not start one.
	Notifier string

	Place Placement // where nodes run; zero: on loopback
}

// Network is a running testnet.
type Network struct {
	Options
	Genesis  ledger.Genesis
	Bitcoin  *Bitcoin
	Ethereum *Ethereum
	Solana   *Solana   // nil: not on this network
	ICP      *ICP      // likewise
	Litecoin *Litecoin // likewise
	Rollups  []*Rollup
	Prices   *Prices
	Nodes    []*host.NodeProc
	Built    time.Time // end of the build: what the demo's seconds count from

	EscrowGuardians []*EscrowGuardian // see Options.Escrow
	GuardianPrices  *Prices           // their own price feed; nil if there are none

	control *Control
	begin   sync.Mutex // held while a node is started that ended

	// replaced maps each process that Begin has replaced to its node's name. Wait polls, and would otherwise miss
	// the death of a node that is restarted at once.
	replaced sync.Map

	unlock func()
	once   sync.Once
}

// saved is what a resumed network must find as it was: addresses are in genesis and in the nodes' configurations.
type saved struct {
	BitcoinRPC  int      `json:"bitcoinRpc"`
	BitcoinPeer int      `json:"bitcoinPeer"`
	Ethereum    int      `json:"ethereum"`
	Prices      int      `json:"prices"`
	Peers       []int    `json:"peers"`
	APIs        []int    `json:"apis"`
	Operators   []int    `json:"operators"`
	API         []string `json:"api"` // base URLs, for clients
	Solana      int      `json:"solana,omitempty"`
	ICP         int      `json:"icp,omitempty"`
	Litecoin    int      `json:"litecoin,omitempty"`
	Model       bool     `json:"model,omitempty"` // created with Options.Model

	Rollups []RollupPorts `json:"rollups,omitempty"`
}

const networkFile = "network.json"

// APIs returns the base URLs of the nodes of the testnet in dir.
func APIs(dir string) ([]string, error) {
	s, err := loadSaved(dir)
	if err != nil {
		return nil, fmt.Errorf("find the testnet in %s: %w", dir, err)
	}
	return s.API, nil
}

func loadSaved(dir string) (saved, error) {
	var s saved
	b, err := os.ReadFile(filepath.Join(dir, networkFile))
	if err != nil {
		return s, err
	}
	return s, json.Unmarshal(b, &s)
}

// Start brings up chains, nodes and keys, in the order of spec chains, and returns when the network can lend. On an
// error everything it started is stopped.
func Start(ctx context.Context, o Options) (_ *Network, err error) {
	if err := web.CheckNotifier(o.Notifier); err != nil {
		return nil, err
	}
	n := &Network{Options: o}
	if n.Dir, err = filepath.Abs(o.Dir); err != nil {
		return nil, err
	}
	if n.unlock, err = host.LockDir(n.Dir); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			n.Stop()
		}
	}()
	s, err := loadSaved(n.Dir)
	fresh := errors.Is(err, os.ErrNotExist)
	if err != nil && !fresh {
		return nil, fmt.Errorf("resume %s: %w", n.Dir, err)
	}
	programs, err := n.findPrograms(ctx, fresh, s)
	if err != nil {
		return nil, err
	}
	n.Built = time.Now()
	if fresh {
		if s, err = n.pickPorts(); err != nil {
			return nil, err
		}
	} else if err := checkPorts(s); err != nil {
		return nil, err
	}
	members := make([]ledger.MemberID, len(s.Peers))
	if err := n.initNodes(fresh, members); err != nil {
		return nil, err
	}
	if err := n.makeEscrowGuardians(); err != nil {
		return nil, err
	}
	task := o.Progress.Begin("Starting the chain nodes", host.Size{Expected: 6 * time.Second})
	err = n.startChains(ctx, programs, s)
	task.End(err)
	if err != nil {
		return nil, err
	}
	if n.Prices, err = StartPrices(n.Dir, s.Prices); err != nil {
		return nil, err
	}
	if err := n.startGuardianPrices(); err != nil {
		return nil, err
	}
	if n.Place.Forward != nil {
		out := slices.DeleteFunc([]int{s.BitcoinRPC, s.Ethereum, s.Solana, s.ICP, s.Litecoin, s.Prices}, func(port int) bool { return port == 0 })
		for _, r := range s.Rollups {
			out = append(out, r.Proxy)
		}
		if err := n.Place.Forward(out, s.APIs); err != nil {
			return nil, fmt.Errorf("join the nodes' networks: %w", err)
		}
	}
	if n.control, err = startControl(controlConfig{Dir: n.Dir, Bitcoin: n.Bitcoin, Ethereum: n.Ethereum, Prices: n.Prices, Network: n}); err != nil {
		return nil, err
	}
	if fresh {
		if err := n.writeGenesis(ctx, s, members); err != nil {
			return nil, err
		}
	}
	if n.Genesis, err = datadir.LoadGenesis(n.NodeDir(0)); err != nil {
		return nil, err
	}
	if n.Backups {
		if err := n.configureBackups(len(members)); err != nil {
			return nil, fmt.Errorf("configure backups: %w", err)
		}
	}
	if err := n.startNodes(ctx, s); err != nil {
		return nil, err
	}
	if err := n.WhileProgressing(ctx, n.becomeReady); err != nil {
		return nil, err
	}
	if err := n.startEscrowGuardians(ctx); err != nil {
		return nil, err
	}
	return n, n.openDesk(ctx)
}

// NodeDir returns the data directory of node i.
func (n *Network) NodeDir(i int) string { return filepath.Join(n.Dir, host.NodeName(i)) }

// PassphraseFile returns the path of the passphrase that unlocks every node's keystore.
func (n *Network) PassphraseFile() string { return filepath.Join(n.Dir, "passphrase") }

func peerAddr(ip string, port int) string { return "/ip4/" + ip + "/tcp/" + strconv.Itoa(port) }

// Placement puts nodes elsewhere than on loopback: the chaos run gives each a network of its own.
type Placement struct {
	Hosts   []string                  // addresses of the nodes for their peers
	Enter   [][]string                // what comes before a node's command line
	Forward func(out, in []int) error // serves loopback's ports where the nodes are, and node i's port in[i] here; nil: not needed
}

func (p Placement) host(i int) string {
	if i < len(p.Hosts) {
		return p.Hosts[i]
	}
	return host.LoopbackIP
}

// command is the program and the arguments of node i.
func (p Placement) command(i int, path string, args []string) (string, []string) {
	if i >= len(p.Enter) {
		return path, args
	}
	all := slices.Concat(p.Enter[i], []string{path}, args)
	return all[0], all[1:]
}

func (n *Network) pickPorts() (saved, error) {
	var s saved
	if n.N < 3 || n.N > 10 {
		return s, fmt.Errorf("--nodes is %d, but a cluster must have 3 to 10 nodes", n.N)
	}
	pick := func(to *int, wish host.PortWish) error {
		p, err := host.PickPort(wish)
		*to = p
		return err
	}
	s.Peers, s.APIs, s.Operators = make([]int, n.N), make([]int, n.N), make([]int, n.N)
	errs := []error{
		pick(&s.BitcoinRPC, host.PortWish{Purpose: "Bitcoin RPC"}), pick(&s.BitcoinPeer, host.PortWish{Purpose: "Bitcoin peers"}),
		pick(&s.Ethereum, host.PortWish{Purpose: "Ethereum RPC"}), pick(&s.Prices, host.PortWish{Purpose: "price feed"}),
	}
	if slices.Contains(n.Chains, ledger.Solana) {
		errs = append(errs, pick(&s.Solana, host.PortWish{Purpose: "Solana RPC"}))
	}
	if slices.Contains(n.Chains, ledger.ICP) {
		errs = append(errs, pick(&s.ICP, host.PortWish{Purpose: "Internet Computer"}))
	}
	if slices.Contains(n.Chains, ledger.Litecoin) {
		errs = append(errs, pick(&s.Litecoin, host.PortWish{Purpose: "Litecoin RPC"}))
	}
	for _, name := range RollupNames() {
		if r := (RollupPorts{Name: name}); slices.Contains(n.Chains, name) {
			errs = append(errs, pick(&r.Node, host.PortWish{Purpose: "node of " + name}), pick(&r.Proxy, host.PortWish{Purpose: "RPC of " + name}))
			s.Rollups = append(s.Rollups, r)
		}
	}
	for i := range n.N {
		wish := host.PortWish{Purpose: "API of " + host.NodeName(i), Flag: "--api-port"}
		if n.APIPort != 0 {
			wish.Number = n.APIPort + i
		}
		errs = append(errs, pick(&s.APIs[i], wish), pick(&s.Peers[i], host.PortWish{Purpose: "peers of " + host.NodeName(i)}),
			pick(&s.Operators[i], host.PortWish{Purpose: "operator of " + host.NodeName(i)}))
		s.API = append(s.API, "http://"+host.Loopback(s.APIs[i]))
	}
	return s, errors.Join(errs...)
}

// checkPorts: a resumed network must find its ports free, since genesis and configurations name them.
func checkPorts(s saved) error {
	optional := slices.DeleteFunc([]int{s.Solana, s.ICP, s.Litecoin}, func(port int) bool { return port == 0 })
	for _, r := range s.Rollups {
		optional = append(optional, r.Node, r.Proxy)
	}
	for _, p := range slices.Concat([]int{s.BitcoinRPC, s.BitcoinPeer, s.Ethereum, s.Prices}, s.Peers, optional, s.APIs, s.Operators) {
		if _, err := host.PickPort(host.PortWish{Purpose: "used by this network before", Number: p, Flag: "a fresh --dir"}); err != nil {
			return err
		}
	}
	return nil
}

// initNodes makes the nodes' identities and keystores, under one passphrase that only this testnet knows.
func (n *Network) initNodes(fresh bool, members []ledger.MemberID) error {
	if !fresh {
		return nil
	}
	var b [24]byte
	rand.Read(b[:])
	pass := hex.EncodeToString(b[:])
	if err := userfile.Write(n.PassphraseFile(), []byte(pass+"\n"), userfile.Unused); errors.Is(err, os.ErrExist) {
		return fmt.Errorf("%s has a passphrase file but no complete testnet, and the file will not be overwritten: use a new directory", n.Dir)
	} else if err != nil {
		return err
	}
	create := n.Init
	if create == nil {
		create = node.InitDrawn
	}
	for i := range members {
		id, err := create(n.NodeDir(i), []byte(pass))
		if err != nil {
			return fmt.Errorf("init %s: %w", host.NodeName(i), err)
		}
		members[i] = id
	}
	return nil
}

func (n *Network) startChains(ctx context.Context, with programs, s saved) error {
	// Made before both start at once: each would make its own, and Ethereum's genesis holds the faucet's address.
	if _, err := loadFaucetKeys(n.Dir); err != nil {
		return err
	}
	errs := make([]error, 5+len(s.Rollups))
	var wg sync.WaitGroup
	n.Rollups = make([]*Rollup, len(s.Rollups))
	for i, ports := range s.Rollups {
		wg.Go(func() { n.Rollups[i], errs[5+i] = StartRollup(ctx, n.Dir, with.ethNode, ports) })
	}
	if s.Solana != 0 {
		wg.Go(func() { n.Solana, errs[0] = StartSolana(ctx, n.Dir, s.Solana) })
	}
	if s.ICP != 0 {
		wg.Go(func() { n.ICP, errs[1] = StartICP(n.Dir, s.ICP) })
	}
	if s.Litecoin != 0 {
		wg.Go(func() {
			n.Litecoin, errs[4] = StartLitecoin(ctx, LitecoinConfig{Dir: n.Dir, Program: with.litecoind, Port: s.Litecoin, Every: bitcoinEvery, Log: n.Log})
		})
	}
	wg.Go(func() {
		n.Bitcoin, errs[2] = StartBitcoin(ctx, BitcoinConfig{
			Dir: n.Dir, BTCD: with.btcd, RPCPort: s.BitcoinRPC, PeerPort: s.BitcoinPeer, Every: bitcoinEvery, Log: n.Log,
		})
	})
	wg.Go(func() {
		n.Ethereum, errs[3] = StartEthereum(ctx, EthereumConfig{Dir: n.Dir, Program: with.ethNode, Port: s.Ethereum})
	})
	wg.Wait()
	n.Rollups = slices.DeleteFunc(n.Rollups, func(r *Rollup) bool { return r == nil })
	return errors.Join(errs...)
}

func (n *Network) writeGenesis(ctx context.Context, s saved, ids []ledger.MemberID) error {
	on, err := n.localChains(ctx)
	if err != nil {
		return err
	}
	members := make([]ledger.Member, len(ids))
	for i, id := range ids {
		members[i] = ledger.Member{ID: id, Name: host.NodeName(i), Operator: "operator-" + strconv.Itoa(i+1), Addr: peerAddr(n.Place.host(i), s.Peers[i])}
	}
	g, err := NewGenesis(n.Options, members, on, time.Now())
	if err != nil {
		return err
	}
	if len(n.EscrowGuardians) > 0 {
		offerEscrows(&g.Params, n.escrowKeys())
	}
	s.Model = n.Model != nil
	for i := range ids {
		if err := node.SaveGenesis(n.NodeDir(i), g); err != nil {
			return err
		}
		c := nodeConfig(n.NodeDir(i), s.Peers[i], s.APIs[i], s.Operators[i], n.Bitcoin.RPC(), n.Ethereum.URL(), n.Prices.URL())
		c.Listen = peerAddr(n.Place.host(i), s.Peers[i])
		c.APIs = s.API
		if n.ICP != nil {
			c.Chains = append(c.Chains, config.ChainConfig{Name: ledger.ICP, URL: n.ICP.URL})
		}
		if n.Solana != nil {
			c.Chains = append(c.Chains, config.ChainConfig{Name: ledger.Solana, URL: n.Solana.URL})
		}
		if n.Litecoin != nil {
			c.Chains = append(c.Chains, n.Litecoin.Endpoint())
		}
		for _, r := range n.Rollups {
			c.Chains = append(c.Chains, config.ChainConfig{Name: r.Name, URL: r.URL()})
		}
		if n.RaftMillis != 0 {
			c.RaftMillis = n.RaftMillis
		}
		if err := c.Save(); err != nil {
			return err
		}
	}
	b, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	return writeFile(filepath.Join(n.Dir, networkFile), append(b, '\n'))
}

func (n *Network) startNodes(ctx context.Context, s saved) error {
	for i, api := range s.API {
		c, err := client.New(api, nil)
		if err != nil {
			return err
		}
		n.Nodes = append(n.Nodes, &host.NodeProc{Name: host.NodeName(i), API: api, Client: c})
	}
	errs := make([]error, len(n.Nodes))
	var wg sync.WaitGroup
	for i := range n.Nodes {
		wg.Go(func() { errs[i] = n.StartNode(ctx, i) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// StartNode starts node i, or starts it again, by coffer node start or by the command as.
func (n *Network) StartNode(ctx context.Context, i int, as ...string) error {
	if len(as) == 0 {
		as = []string{"node", "start"}
	}
	args := slices.Concat(as, []string{"--dir", n.NodeDir(i), "--passphrase-file", n.PassphraseFile()})
	path, args := n.Place.command(i, n.Self, args)
	return host.StartNode(ctx, n.Nodes[i], host.ProcConfig{Path: path, Dir: n.Dir, Args: args})
}

// becomeReady watches the nodes generate their keys, funds the vaults and waits until the ledger has prices, fee rates
// and floats.
func (n *Network) becomeReady(ctx context.Context) error {
	err := n.until(ctx, "the replay and migration of the ledger", func(st *client.Status) bool { return st.Rules.InForce+1 >= ledger.NewestRules })
	if err != nil {
		return err
	}
	task := n.Progress.Begin("Generating primes for the key shares", host.Size{Expected: 20 * time.Second})
	err = n.until(ctx, "the primes", func(st *client.Status) bool {
		return st.Epoch > 0 || !strings.Contains(strings.Join(st.NotReady, " "), "pre-parameters")
	})
	task.End(err)
	if err != nil {
		return err
	}
	task = n.Progress.Begin("Generating the threshold keys", host.Size{Expected: 45 * time.Second})
	err = n.until(ctx, "the threshold keys", func(st *client.Status) bool { return st.Epoch > 0 })
	task.End(err)
	if err != nil {
		return err
	}
	task = n.Progress.Begin("Waiting for fee floats, prices and fee rates", host.Size{Expected: 15 * time.Second})
	err = n.fundFloats(ctx)
	if err == nil {
		// Ledger time first: after days of rest a request would be over by the time it is ordered.
		err = n.until(ctx, "ledger time and prices", func(st *client.Status) bool { return takesRequests(st) && len(st.Prices) >= 3 })
	}
	if err == nil {
		err = n.await(ctx, "fee floats and fee rates", func() bool { return n.floatsBooked(ctx) })
	}
	task.End(err)
	return err
}

// WaitReady returns when every node accepts requests.
func (n *Network) WaitReady(ctx context.Context) error {
	return n.until(ctx, "the nodes to accept requests", takesRequests)
}

// takesRequests reports whether a request that is prepared now can be executed. A resumed ledger
// reports that it is catching up only after enough members have attested their clocks, so the
// times are compared as well.
func takesRequests(st *client.Status) bool {
	return st.Ready && !st.CatchingUp && st.Now.Sub(st.LedgerTime) < time.Minute
}

// statusEvery is how often the network looks at its nodes and processes.
const statusEvery = 200 * time.Millisecond

// WhileProgressing runs work until it ends or stops making progress.
func (n *Network) WhileProgressing(ctx context.Context, work func(context.Context) error) error {
	return host.WhileProgressing(ctx, host.StallLimit*time.Duration(slowdown(len(n.Nodes))), work)
}

// until waits for every node's status; a node that dies ends the wait.
func (n *Network) until(ctx context.Context, what string, done func(*client.Status) bool) error {
	return n.await(ctx, what, func() bool {
		all := true
		for _, np := range n.Nodes {
			st, err := np.Client.Status(ctx)
			if err == nil {
				host.ReachedStatus(ctx, st)
			}
			all = all && err == nil && done(st)
		}
		return all
	})
}

// await waits until ready returns true. It fails if a child dies or ctx ends first.
func (n *Network) await(ctx context.Context, what string, ready func() bool) (err error) {
	ended := func() bool {
		if ready() {
			return true
		}
		err = firstDeath(n.Procs())
		return err != nil
	}
	if !host.Until(ctx, statusEvery, ended) {
		return fmt.Errorf("wait for %s: %w; logs: %s", what, context.Cause(ctx), filepath.Join(n.Dir, "logs"))
	}
	return err
}

// firstDeath returns the error of the first process that has ended without being asked to, if any.
func firstDeath(procs []*host.Proc) error {
	for _, p := range procs {
		if err := p.Err(); err != nil {
			return err
		}
	}
	return nil
}

// Wait returns when ctx ends or a chain node dies. That a node of the cluster died is told, and the others go on: this is
// what the network is there to show.
func (n *Network) Wait(ctx context.Context, say io.Writer) (err error) {
	told := map[*host.Proc]bool{}
	host.Until(ctx, statusEvery, func() bool {
		for p, name := range n.replaced.Range {
			if p := p.(*host.Proc); p.Err() != nil && !told[p] {
				told[p] = true
				fmt.Fprintf(say, "%v\nThe other nodes kept running, and %s has been started again.\n", p.Err(), name)
			}
			n.replaced.Delete(p)
		}
		for _, p := range n.participants() {
			if p.Err() != nil && !told[p] {
				told[p] = true
				fmt.Fprintf(say, "%v\nThe other nodes keep running. Restart it with: coffer testnet start %s --dir %s\n", p.Err(), p.Name(), n.Dir)
			}
		}
		err = firstDeath(n.chainProcs())
		return err != nil
	})
	return err
}

// named returns the process of a node or an escrow guardian that was started, and the function that starts it again.
func (n *Network) named(name string) (start func(context.Context) error, _ *host.Proc, _ error) {
	for i, np := range n.Nodes {
		if p := np.Proc(); np.Name == name && p != nil {
			return func(ctx context.Context) error { return n.StartNode(ctx, i) }, p, nil
		}
	}
	names := "node-1, node-2"
	for _, g := range n.EscrowGuardians {
		if p := g.Proc(); g.Name == name && p != nil {
			return func(ctx context.Context) error { return n.startGuardian(ctx, g) }, p, nil
		}
		names = "node-1, " + escrowGuardianName(0)
	}
	return nil, nil, fmt.Errorf("no node %.40q was started here: names are %s and so on", name, names)
}

// End ends a node or an escrow guardian, at its own pace or with SIGKILL.
func (n *Network) End(ctx context.Context, name string, kill bool) error {
	_, p, err := n.named(name)
	if err != nil {
		return err
	}
	select {
	case <-p.Done():
		return fmt.Errorf("%s is not running", name)
	default:
	}
	if kill {
		p.Kill()
		return nil
	}
	return p.Stop(ctx)
}

// Begin starts a node or an escrow guardian that ended.
func (n *Network) Begin(ctx context.Context, name string) error {
	n.begin.Lock() // two at once would be two processes of one identity
	defer n.begin.Unlock()
	start, p, err := n.named(name)
	if err != nil {
		return err
	}
	select {
	case <-p.Done():
		n.replaced.Store(p, name)
		return start(ctx)
	default:
		return fmt.Errorf("%s is already running", name)
	}
}

// Procs returns the latest processes of the nodes, the escrow guardians and the chain nodes.
func (n *Network) Procs() []*host.Proc { return append(n.participants(), n.chainProcs()...) }

// participants returns the processes of the nodes and escrow guardians that have been started.
func (n *Network) participants() (ps []*host.Proc) {
	for _, np := range n.Nodes {
		if p := np.Proc(); p != nil {
			ps = append(ps, p)
		}
	}
	for _, g := range n.EscrowGuardians {
		if p := g.Proc(); p != nil {
			ps = append(ps, p)
		}
	}
	return ps
}

func (n *Network) chainProcs() (ps []*host.Proc) {
	if n.Bitcoin != nil {
		ps = append(ps, n.Bitcoin.Proc)
	}
	if n.Ethereum != nil {
		ps = append(ps, n.Ethereum.Proc)
	}
	if n.Solana != nil {
		ps = append(ps, n.Solana.Proc)
	}
	if n.Litecoin != nil {
		ps = append(ps, n.Litecoin.Proc)
	}
	for _, r := range n.Rollups {
		ps = append(ps, r.Proc)
	}
	return ps
}

// fundFloats sends the operators' own coins, once: gas money to the two vaults
// of each EVM network, and the pool's float.
func (n *Network) fundFloats(ctx context.Context) error {
	cl, err := n.Nodes[0].Client.Cluster(ctx)
	if err != nil {
		return err
	}
	for _, c := range cl.Chains {
		for _, v := range c.Vaults {
			if c.Name == ledger.Bitcoin && v.Role == address.RolePool {
				if err := n.fundPool(ctx, v.Pay()); err != nil {
					return err
				}
			}
			if c.Name == ledger.Solana {
				if err := n.fundSolana(ctx, v.Address); err != nil {
					return err
				}
			}
			evm, err := n.evmNamed(c.Name)
			if err != nil {
				continue // The testnet runs no EVM node for this chain.
			}
			to := common.HexToAddress(v.Address)
			have, err := evm.Client().BalanceAt(ctx, to, nil)
			if err != nil {
				return fmt.Errorf("read balance of %s: %w", v.Role, err)
			}
			if have.Sign() > 0 {
				continue // a resumed network
			}
			if _, err := evm.FundETH(ctx, to, new(big.Int).SetBytes(n.float(c.Name).Bytes())); err != nil {
				return fmt.Errorf("fund %s: %w", v.Role, err)
			}
		}
	}
	return nil
}

// float returns the amount that the genesis expects in each of a chain's floats, in base units.
func (n *Network) float(chain string) fixed.Int {
	c, _ := n.Genesis.Listing().Chain(chain)
	return c.Float
}

// poolFunded marks a network whose pool vault was sent its float.
const poolFunded = "pool-funded"

// fundPool sends the float of boosted Bitcoin payouts, once. Nobody waits for its
// confirmations: boosted payouts do.
func (n *Network) fundPool(ctx context.Context, to string) error {
	mark := filepath.Join(n.Dir, poolFunded)
	sats, _ := n.float(ledger.Bitcoin).Uint64()
	if _, err := os.Stat(mark); err == nil || sats == 0 {
		return nil
	}
	for range poolCoins {
		if _, err := n.Bitcoin.Fund(ctx, to, int64(sats/poolCoins)); err != nil {
			return fmt.Errorf("fund the pool vault: %w", err)
		}
	}
	return os.WriteFile(mark, nil, 0o600)
}

// floatsBooked reports whether a payout could be quoted: fee rates are agreed and the floats booked.
func (n *Network) floatsBooked(ctx context.Context) bool {
	cl, err := n.Nodes[0].Client.Cluster(ctx)
	return err == nil && !slices.ContainsFunc(cl.Chains, func(c client.Chain) bool {
		return c.RateAge == nil || ledger.IsEVM(c.Name) && len(c.Floats) < 2 || c.Name == ledger.Solana && len(c.Floats) < 1
	})
}

// Stop ends every process in order, nodes first, and leaves the directory. It may be called more than once.
func (n *Network) Stop() {
	n.once.Do(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		if n.control != nil { // before the nodes, since it may start one
			n.note(n.control.Stop(ctx))
		}
		var wg sync.WaitGroup
		for _, p := range n.participants() {
			wg.Go(func() { n.note(p.Stop(ctx)) })
		}
		wg.Wait()
		if n.GuardianPrices != nil {
			n.note(n.GuardianPrices.Stop(ctx))
		}
		if n.Prices != nil {
			n.note(n.Prices.Stop(ctx))
		}
		if n.Bitcoin != nil {
			n.note(n.Bitcoin.Stop(ctx))
		}
		if n.Litecoin != nil {
			n.note(n.Litecoin.Stop(ctx))
		}
		if n.Ethereum != nil {
			n.note(n.Ethereum.Stop(ctx))
		}
		for _, r := range n.Rollups {
			n.note(r.Stop(ctx))
		}
		if n.Solana != nil {
			n.note(n.Solana.Stop(ctx))
		}
		if n.ICP != nil {
			n.note(n.ICP.Stop(ctx))
		}
		if n.unlock != nil {
			n.unlock()
		}
	})
}

func (n *Network) note(err error) {
	if err != nil && n.Log != nil {
		n.Log.Warn("stop", slog.Any("err", err))
	}
}
