package node

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/consensus/raftlog"
	"github.com/coffer-network/coffer/internal/mishap"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/history"
	"github.com/coffer-network/coffer/node/internal/admission"
	"github.com/coffer-network/coffer/node/internal/archive"
	"github.com/coffer-network/coffer/node/internal/journal"
	"github.com/coffer-network/coffer/node/internal/keeping"
	"github.com/coffer-network/coffer/node/internal/metrics"
	"github.com/coffer-network/coffer/node/internal/observing"
	"github.com/coffer-network/coffer/node/internal/signers"
	"github.com/coffer-network/coffer/node/internal/signing"
	"github.com/coffer-network/coffer/node/internal/upgrade"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/policy"
	"github.com/coffer-network/coffer/node/recovery"
	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/keystore"
	"github.com/coffer-network/coffer/web"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// Node is one running member. It puts its workers together.
type Node struct {
	backend
	key ed25519.PrivateKey
	reg *prometheus.Registry

	liar config.Traitor // nil: an honest node
	tss  *tss.Signer
	raft *raftlog.Store

	public, operator net.Listener
	control          net.Listener // control.sock
	history          *history.Store
	wg               sync.WaitGroup

	signer   *signing.Signer
	attestor *observing.Attestor
	seats    *seats
	stops    *stops
	figures  figures // what metrics need to have seen before
}

// Open opens what a node keeps on disk and joins its peers. Run does the work;
// Close must follow either way. A wrong passphrase is keystore.ErrPassphrase.
func Open(cfg config.Config, g ledger.Genesis, passphrase []byte, log *slog.Logger) (*Node, error) {
	return open(cfg, g, log, func() (*keystore.Keystore, ed25519.PrivateKey, error) {
		return datadir.OpenKeystore(cfg.Dir, passphrase, log)
	})
}

func open(cfg config.Config, g ledger.Genesis, log *slog.Logger, unlock func() (*keystore.Keystore, ed25519.PrivateKey, error)) (_ *Node, err error) {
	if err := cfg.Validate(g); err != nil {
		return nil, fmt.Errorf("configuration: %w", err)
	}
	n := &Node{
		backend: backend{
			member:  member{log: log, cfg: cfg},
			started: time.Now(),
		},
		reg: prometheus.NewRegistry(),
	}
	m := workerView{&n.member}
	tuned := config.WithDefaults(cfg)
	n.metrics = metrics.New(n.reg, signing.Checks...)
	release := ThisRelease()
	metrics.WatchProcess(n.reg, release.Version, release.Commit, release.Rules)
	if n.liar, err = config.TraitorOf(cfg, g); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = recovery.WithRemedy(err, cfg.Dir)
			n.Close()
		}
	}()
	// Bind the ports first: a port in use is the commonest reason not to start.
	if n.public, err = listen("api", cfg.API); err != nil {
		return nil, fmt.Errorf("api: %w", err)
	}
	if cfg.Operator != "" {
		if n.operator, err = listen("operator", cfg.Operator); err != nil {
			return nil, fmt.Errorf("operator listener: %w", err)
		}
		if at, ok := n.operator.Addr().(*net.TCPAddr); !ok || !at.IP.IsLoopback() { // whatever the machine calls localhost
			return nil, fmt.Errorf("operator listener %s must be a loopback address", n.operator.Addr())
		}
	}
	if n.keys, n.key, err = unlock(); err != nil {
		return nil, err
	}
	if n.control, err = listenControl(cfg.Dir); err != nil {
		return nil, fmt.Errorf("control socket: %w", err)
	}
	if n.restored, err = keeping.NewRestored(m, n.keys); err != nil {
		return nil, err
	}
	shares, _ := n.keys.Shares() // Only for display. The keeper reports unreadable key shares.
	n.startedWithShares = len(shares) > 0
	n.backups = keeping.NewBackups(m, cfg.Dir, func() ([]byte, config.BackupTarget) { return n.settings.Accepted() }, n.key, n.keys)
	n.self = ledger.MemberID(n.key.Public().(ed25519.PublicKey))
	n.board = signers.NewBoard(n.self, mishap.Now)
	if seat := g.Epoch.Seat(n.self); seat >= 0 {
		n.cfg.Name = g.Epoch.Members[seat].Name
	} else if err := config.CheckSeatless(cfg, n.self); err != nil {
		return nil, err
	}
	n.log = log.With(slog.String("node", n.cfg.Name))
	n.judges = newVerifier(verifierWorkers(), n.reg)
	if n.app, err = newApp(g, n.judges); err != nil {
		return nil, err
	}
	n.history = history.Open(history.Config{
		Dir: filepath.Join(cfg.Dir, "history"), Cluster: n.app.state.Cluster, Log: n.log, Failed: n.metrics.HistoryFailed,
	}.Keep(tuned.HistoryMiB))
	n.app.history, n.app.log = n.history, n.log
	n.app.records = archive.Open(filepath.Join(cfg.Dir, archiveDir), n.log, n.metrics.HistoryFailed)
	if n.app.strikes, err = config.Strikes(cfg, n.app.state.Cluster); err != nil {
		return nil, err
	}
	n.app.journal = journal.NewWriter(journal.Config{
		Node: journalView{&n.backend}, Cluster: n.app.state.Cluster, Member: n.self, Keys: n.keys, Records: n.app.records, Log: n.log, Metrics: n.reg,
	})
	n.app.archive = &logArchive{dir: filepath.Join(cfg.Dir, "log-archive"), view: n.View, log: n.log, flushJournal: n.app.journal.Flush}
	users := config.Users{Member: m, History: n.history, LimitDisk: func(l config.DiskLimits) { n.room.limit(l) }}
	if n.settings, err = config.NewLive(cfg, g, users); err != nil {
		return nil, err
	}
	var genesis []ledger.MemberID
	for _, founder := range g.Epoch.Members {
		genesis = append(genesis, founder.ID)
	}
	peers := configuredPeers(cfg, n.app.state, nil, nil)
	if n.peers, err = p2p.New(p2p.Config{Key: n.key, Listen: cfg.Listen, Peers: peers, AliveAfter: time.Duration(tuned.AliveAfter), Agent: ThisRelease().agent(), Genesis: n.app.state.Cluster, Log: n.log}); err != nil {
		if errors.Is(err, p2p.ErrListen) {
			err = fmt.Errorf("%w (%s)", err, listenAdvice("listen"))
		}
		return nil, err
	}
	n.programs = programs{n.self, n.peers}
	if n.rules, err = newRulesPoll(&n.member, rulesNeeds{
		key: n.key, keys: n.keys, peers: n.peers, peer: n.upgradePeer, clock: time.Now, submit: n.Submit,
		consensus: func() consensus.Status { return n.cons.Status() },
	}); err != nil {
		return nil, err
	}
	rules := func() ([]policy.Limit, *policy.Screening) { return n.settings.Config().Limits, n.settings.Screening() }
	if n.approver, err = signing.NewApprover(m, rules, n.restored.Learner, n.keys); err != nil {
		return nil, err
	}
	n.observer, n.oracle = observing.NewObserver(m, cfg.Dir, n.approver), observing.NewOracle(m)
	n.sessions = signing.NewSessions(m)
	n.sigs = signing.NewSignatures(m, signatureStore(n.liar, n.keys), signaturePeers(n.liar, n.peers))
	n.broadcaster = signing.NewBroadcaster(m, n.sigs)
	failures, err := signing.NewLateFailures(m, cfg.Dir)
	if err != nil {
		return nil, err
	}
	failures.Register(n.reg)
	n.tss, err = tss.New(tss.Config{
		Identity: n.key, Cluster: n.app.state.Cluster, Keystore: n.keys, Log: n.log, Failures: failures,
		Transport: sessionTransport(n.liar, n.peers), OnJoin: n.sessions.OnJoin, JoinWait: time.Duration(cfg.JoinWait), SilenceMin: time.Duration(cfg.Silence),
		// In a second try every member has to make its pre-parameters first, some in
		// 10 s and others in a minute where many share the cores.
		KeygenJoinWait: 2 * time.Minute,
	})
	if err != nil {
		return nil, err
	}
	metrics.WatchChildren(n.reg, n.tss.Stats)
	n.accuser = signing.NewAccuser(m, cfg.Dir, n.tss, n.peers)
	n.keeper = keeping.NewKeeper(m, keeping.Needs{Keys: n.keys, Sessions: n.sessions, TSS: n.tss, Accuser: n.accuser, Backups: n.backups, Restored: n.restored})
	n.signer = signing.NewSigner(m, signing.Needs{Sigs: n.sigs, Sessions: n.sessions, TSS: n.tss, Peers: n.peers, Observer: n.observer, Approver: n.approver, Accuser: n.accuser, Failures: failures, Shares: n.keys, ECDSAWork: n.tss.ECDSAWork})
	signing.HearSessions(m, n.peers, n.tss)

	if err := os.MkdirAll(filepath.Join(cfg.Dir, "raft"), 0o700); err != nil {
		return nil, err
	}
	var unfinished string
	if n.app.trail, unfinished, err = openTrail(filepath.Join(cfg.Dir, "raft", "applying")); err != nil {
		return nil, err
	}
	if unfinished != "" {
		n.log.Warn("this node exited while applying a log entry: if that happens again, see Broken in the runbook", slog.String("command", unfinished))
	}
	if n.raft, err = raftlog.Open(filepath.Join(cfg.Dir, "raft", "log")); err != nil {
		return nil, err
	}
	if began, err := recovery.Quenched(n.keys, n.raft); err != nil {
		return nil, err
	} else if began {
		n.restored.Recovered()
		n.app.archive.resume(cfg.Dir)
	}
	n.room, err = openRoom(cfg.Disk, func() (uint64, error) { return FreeDisk(cfg.Dir) }, n.raft.SyncP99, n.log)
	if err != nil {
		return nil, err
	}
	raftTimeout := time.Duration(tuned.RaftMillis) * time.Millisecond
	cons, err := consensus.New(infiltrated(n, consensus.Config{
		Self: n.self, Cluster: n.app.state.Cluster, Genesis: genesis, Dir: filepath.Join(cfg.Dir, "raft"),
		App: n.app, Log: n.raft, Stream: n.peers.Raft(),
		Address:     raftAddress,
		Checkpoints: cfg.Checkpoints,
		Forwarder:   forwarder{n.peers}, Gossip: gossip{n.peers},
		Promises: n.keys, Mark: datadir.RaftMarks{Keys: n.keys}, Room: n.room.admits,
		Sign:       func(a ledger.Approval) ledger.MemberSig { return ledger.SignApproval(n.key, a) },
		MayApprove: n.mayApprove, Arrived: n.app.arrived, Undone: n.app.undone,
		SignSlot:      func(s consensus.Slot) ledger.MemberSig { return consensus.SignSlot(n.key, s) },
		SignComplaint: func(x consensus.Complaint) ledger.MemberSig { return consensus.SignComplaint(n.key, x) },
		Alive:         func(m ledger.MemberID) bool { return n.peers.Alive(p2p.ID(m)) },
		MayVote:       func() bool { is, _ := n.restored.Learner(); return !is }, Knows: n.programs.know, ClaimsOtherGenesis: n.claimsOtherGenesis,
		Clock: mishap.Now, Settings: consensus.Settings{HeartbeatTimeout: raftTimeout, ElectionTimeout: raftTimeout}, Logger: n.log,
	}))
	if err != nil {
		return nil, err
	}
	n.cons, n.proof = cons, journaledProof{cons, n.app.journal}
	n.observer.Approved = func() uint64 { return cons.Promise().Height }
	n.observer.ReadIndex = cons.ReadIndex
	if n.voice, err = observing.NewSender(m, n.key, n.keys, cons); err != nil {
		return nil, err
	}
	n.attestor = observing.NewAttestor(m, observing.Sources{
		Sender: n.voice, Consensus: cons, Observer: n.observer, Facts: n.facts, Learner: n.restored.Learner, Traitor: n.liar,
	})
	n.reg.MustRegister(collector{&n.backend, &n.figures})
	hear := func(kind byte, what string, handle func(ledger.MemberID, []byte) error) {
		n.peers.HandleGossip(kind, func(from p2p.ID, body []byte) {
			if err := handle(ledger.MemberID(from), body); err != nil {
				n.log.Debug("rejected a peer's "+what, slog.String("peer", n.name(ledger.MemberID(from))), slog.Any("err", err))
			}
		})
	}
	hear(consensus.GossipApproval, "approval", cons.HandleApproval)
	hear(consensus.GossipHead, "head report", cons.HandleHead)
	hear(consensus.GossipComplaint, "complaint about the leader", cons.HandleComplaint)
	hear(consensus.GossipAccount, "report of the leader's signed entries", cons.HandleAccount)
	hear(signers.GossipKind, "report of its obstacles", func(from ledger.MemberID, body []byte) error { return n.board.Hear(n.View(), from, body) })
	hear(upgrade.GossipKind, "readiness for an upgrade", func(from ledger.MemberID, body []byte) error { return n.rules.readiness.Hear(n.View(), from, body) })
	n.peers.OnDisconnect(func(id p2p.ID) { n.rules.readiness.Disconnected(ledger.MemberID(id)) })
	n.peers.HandleGossip(gossipRules, n.rules.hear)
	n.peers.HandleGossip(observing.GossipHints, n.observer.HearHints)
	metrics.WatchConsensus(n.reg, n.cons.Status)
	n.seats = &seats{member: &n.member, peers: n.peers, raft: cons}
	n.stops = newStops(&n.member, n.started, n.peers, n.unable)
	n.answerPeers()
	return n, nil
}

// answerPeers says who answers which request of another node.
func (n *Node) answerPeers() {
	n.peers.HandleRequest(worker.RequestSubmit, func(ctx context.Context, from p2p.ID, body []byte) ([]byte, error) {
		return n.cons.HandleForward(ctx, ledger.MemberID(from), body), nil
	})
	signing.AnswerPeers(n.peers, n.sigs, n.accuser)
	n.peers.HandleRequest(worker.RequestSeats, n.seats.tell)
	n.peers.HandleRequest(worker.RequestStop, n.stops.hear)
	n.peers.FindMovedPeers(worker.RequestAddresses)
	serveArchive(n.peers, n.app.records)
}

// listenAdvice names the setting whose address cannot be bound.
func listenAdvice(setting string) string {
	return "set `" + setting + "` in node.toml to an address of this machine, choose another port or stop the process that uses it"
}

func listen(setting, addr string) (net.Listener, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("cannot listen on %s (%s): %w", addr, listenAdvice(setting), err)
	}
	return l, nil
}

// Run works until ctx ends or this node must stop for good.
func (n *Node) Run(ctx context.Context) error {
	// The steps that can fail come first, so that an error leaves no goroutine running.
	proxies, err := api.ParseProxies(n.cfg.Proxies)
	if err != nil {
		return err
	}
	app, err := web.Routes(web.Built(), web.Start{Nodes: n.cfg.APIs, Notifier: n.cfg.Notifier})
	if err != nil {
		return err
	}
	var token string
	if n.operator != nil {
		if token, err = operatorToken(n.cfg.Dir); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, task := range n.upkeep() {
		n.wg.Go(func() { task(ctx) })
	}
	for _, task := range n.workers() {
		n.wg.Go(func() {
			if n.awaitMigration(ctx) {
				task(ctx)
			}
		})
	}
	streams, endStreams := context.WithCancel(ctx)
	defer endStreams()
	servers := []*http.Server{n.serve(n.public, api.New(&n.backend, api.Config{Log: n.log, History: n.history, Version: Version, Proxies: proxies, Closing: streams.Done(), Web: app, Contacts: n.cfg.Contacts, LogArchive: n.app.archive,
		GuardianReport: n.rules.readiness.HearGuardian}))}
	if n.operator != nil {
		scraper, err := config.MetricsToken(n.cfg)
		if err != nil { // a member is not to be missing for want of its metrics
			n.log.Error("cannot read the metrics token: only the operator token can access /metrics", slog.Any("err", err))
		}
		servers = append(servers, n.serve(n.operator, api.NewOperator(&n.backend, api.Config{Log: n.log, Version: Version},
			api.Operator{Token: token, Hosts: n.cfg.OperatorHosts, Metrics: promhttp.HandlerFor(n.reg, promhttp.HandlerOpts{}), MetricsToken: scraper})))
	}
	servers = append(servers, n.serve(n.control, profiled(controlled(api.NewControl(&n.backend, api.Config{Log: n.log, Version: Version}), n.backups, n.settings, n.stops, n.observer.Rescan, n.peerReport))))
	n.log.Info("node started", slog.String("name", n.cfg.Name), slog.String("api", n.public.Addr().String()), slog.String("peer", n.peers.Addr()))

	select {
	case <-ctx.Done():
	case <-n.cons.Done():
		err = recovery.WithRemedy(n.cons.Err(), n.cfg.Dir)
	}
	stop, done := context.WithTimeout(context.Background(), 5*time.Second)
	defer done()
	// Leadership first: whoever asks here meanwhile is forwarded to the next leader,
	// and nobody waits for the calls that are open here.
	if e := n.cons.Transfer(stop); e != nil {
		n.log.Debug("cannot transfer leadership before shutdown", slog.Any("err", e))
	}
	endStreams()
	for _, s := range servers {
		if e := s.Shutdown(stop); e != nil {
			s.Close()
		}
	}
	cancel()
	n.wg.Wait()
	return err
}

// upkeep returns the tasks that run under every protocol version.
func (n *Node) upkeep() []func(context.Context) {
	return []func(context.Context){
		n.backups.Run, n.keeper.Prepare, n.seats.follow, n.seats.meet, n.room.watch, n.rules.run, n.logGenesisMismatch, n.reportObstacles,
		n.app.records.Run, n.runJournal,
		func(ctx context.Context) { n.app.archive.run(ctx, n.cons, n.room) },
		func(ctx context.Context) { fetchArchive(ctx, &n.member, n.peers) },
		func(ctx context.Context) { n.figures.watch(ctx, &n.member, n.cons.Leader) },
		func(ctx context.Context) {
			n.settings.Restarting(ctx, "alerts", func(ctx context.Context) { n.settings.Alerts().Run(ctx) })
		},
	}
}

// workers returns the tasks that must wait for a migration.
func (n *Node) workers() []func(context.Context) {
	work := []func(context.Context){
		n.keeper.Run,
		func(ctx context.Context) {
			n.settings.FollowListed(ctx, func(name string) {
				n.wg.Go(func() {
					n.settings.Restarting(ctx, "chain "+name, func(ctx context.Context) {
						n.observer.Forget(name)
						n.signer.ForgetFence(name)
						n.observer.Follow(ctx, name)
					})
				})
			})
		},
		func(ctx context.Context) { n.observer.Screen(ctx, n.settings.Screening) },
		func(ctx context.Context) { n.observer.AnnounceHints(ctx, n.peers) },
		func(ctx context.Context) {
			n.settings.Restarting(ctx, "venues", func(ctx context.Context) { n.oracle.Run(ctx, n.settings.Config()) })
		},
	}
	loops := map[string]func(context.Context, func()){"attest": n.attestor.Run, "sign": n.signer.Run, "broadcast": n.broadcaster.Run, "share": n.sigs.Share, "accuse": n.accuser.Run}
	loops["collect"] = signing.NewCollections(workerView{&n.member}, n.observer).Run
	if _, ok := n.liar.(Saboteur); ok {
		delete(loops, "broadcast")
		delete(loops, "collect")
	}
	n.metrics.Begin(nil, slices.Collect(maps.Keys(loops)))
	for name, loop := range loops {
		work = append(work, func(ctx context.Context) { worker.Supervise(ctx, workerView{&n.member}, name, loop) })
	}
	if n.liar != nil {
		n.log.Error("THIS NODE IS BYZANTINE: it lies and sends invalid messages as part of a test")
		work = append(work, babble(n))
	}
	return work
}

func (n *Node) serve(l net.Listener, h http.Handler) *http.Server {
	s := api.HTTPServer(h, n.log)
	n.wg.Go(func() {
		if err := s.Serve(admission.Bound(l)); err != nil && !errors.Is(err, http.ErrServerClosed) {
			n.log.Error("listener stopped unexpectedly", slog.String("addr", l.Addr().String()), slog.Any("err", err))
		}
	})
	return s
}

// ReloadAt reloads node.toml on each signal, until ctx ends. The outcome is logged.
func (n *Node) ReloadAt(ctx context.Context, signals <-chan os.Signal) {
	n.settings.ReloadAt(ctx, signals)
}

// Close releases what Open took. Safe after a failed Open.
func (n *Node) Close() error {
	err := n.closeAllButKeys()
	if n.keys != nil {
		err = errors.Join(err, n.keys.Close())
	}
	return err
}

func (n *Node) closeAllButKeys() error {
	var errs []error
	if n.tss != nil {
		n.tss.Close()
	}
	if n.cons != nil {
		errs = append(errs, n.cons.Close())
	}
	if n.judges != nil {
		n.judges.close()
	}
	if n.peers != nil {
		errs = append(errs, n.peers.Close())
	}
	if n.raft != nil {
		errs = append(errs, n.raft.Close())
	}
	if n.history != nil {
		errs = append(errs, n.history.Close())
	}
	if n.app != nil {
		n.app.records.Sync()
		errs = append(errs, n.app.trail.close())
	}
	for _, l := range []net.Listener{n.public, n.operator, n.control} {
		if l != nil {
			if err := l.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
				errs = append(errs, err)
			}
		}
	}
	return errors.Join(errs...)
}

// facts are what the workers know that this member attests.
func (n *Node) facts(v *ledger.State) plan.World {
	w := plan.World{
		Prices: n.oracle.Prices(), Forked: n.observer.Forked(), Balances: n.approver.Balances(), Refusals: n.approver.Refusals(v),
		Tests: n.sigs.Tests(v), EscrowSigned: n.sigs.Escrows(v), GaveUp: n.sessions.GivenUp(v), TooCheap: n.broadcaster.TooCheap(), Blames: n.accuser.Proven(),
		Ready: n.backups.Reportable(n.keeper.Ready()), Wiped: n.keeper.Wiped(), Screened: n.settings.Screening().AllowedInflows(),
		FeeEveryMillis: uint64(time.Duration(config.WithDefaults(n.cfg).FeeEvery).Milliseconds()),
	}
	if n.keeper.Prepared() {
		w.Clock = uint64(mishap.Now().UnixMilli())
	}
	if len(v.Changes) > 0 { // ready for a session that makes key shares
		have, err := n.keys.PreParams()
		w.Returns = err == nil && have > 0
		for _, m := range v.Epoch().Members {
			if n.peers.Alive(p2p.ID(m.ID)) {
				w.Connected = append(w.Connected, m.ID)
			}
		}
	}
	return w
}

// Adapters between rooms that do not know each other.

func raftAddress(m ledger.MemberID) string {
	a, err := p2p.RaftAddress(p2p.ID(m))
	if err != nil {
		return ""
	}
	return string(a)
}

type forwarder struct{ h *p2p.Host }

func (f forwarder) Forward(ctx context.Context, leader ledger.MemberID, request []byte) ([]byte, error) {
	b, err := f.h.Request(ctx, p2p.ID(leader), worker.RequestSubmit, request)
	if errors.Is(err, p2p.ErrBusy) { // other requests have filled the transport's window
		return nil, &consensus.Overload{Limit: consensus.LimitForwarding}
	}
	return b, err
}

type gossip struct{ h *p2p.Host }

func (g gossip) Broadcast(kind uint8, body []byte) { _ = g.h.Broadcast(kind, body) } // what matters is sent again

// Serve runs an opened node until ctx ends or the node must stop, and then closes it. Each signal
// reloads node.toml. When consensus rewinds the log, the node is opened again within the process.
// The keystore stays open meanwhile, so that the passphrase is not needed again.
func Serve(ctx context.Context, n *Node, g ledger.Genesis, log *slog.Logger, reloads <-chan os.Signal) error {
	for {
		running, stop := context.WithCancel(ctx)
		var reloading sync.WaitGroup
		reloading.Go(func() { n.ReloadAt(running, reloads) })
		err := n.Run(running)
		stop()
		reloading.Wait()
		if !errors.Is(err, consensus.ErrRewind) || ctx.Err() != nil {
			return errors.Join(err, n.Close())
		}
		n.log.Warn("restarting the node", slog.Any("reason", err))
		if n, err = n.reopen(g, log); err != nil {
			return err
		}
	}
}

func (n *Node) reopen(g ledger.Genesis, log *slog.Logger) (*Node, error) {
	cfg, keys, key := n.settings.Config(), n.keys, n.key
	if err := n.closeAllButKeys(); err != nil {
		return nil, errors.Join(err, keys.Close())
	}
	taken := false
	next, err := open(cfg, g, log, func() (*keystore.Keystore, ed25519.PrivateKey, error) {
		taken = true
		return keys, key, nil
	})
	if !taken {
		err = errors.Join(err, keys.Close())
	}
	return next, err
}
