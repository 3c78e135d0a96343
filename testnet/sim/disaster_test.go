package sim

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/escrow"
)

// disaster stops a whole cluster, and recovers it from the shortest history that its witnesses allow.
type disaster struct {
	*sim
	oldest   uint64                   // the height of the old records that the liars supply
	states   map[uint64]*ledger.State // by height
	audits   map[uint64]func()        // by height; each takes the auditor back there
	records  map[*member]record       // nil until the crash
	withheld []func()                 // each broadcasts a transaction
	dropped  int                      // log entries
}

// record is what a member has left, or claims to have.
type record struct {
	height uint64
	disk   bool
}

// expectDisaster brings all journals up to date. From then on, they advance only when a session waits for them.
func (s *sim) expectDisaster() *disaster {
	d := &disaster{sim: s, oldest: s.reference.Height, audits: map[uint64]func(){}}
	d.states = map[uint64]*ledger.State{d.oldest: s.reference.View()}
	for _, m := range s.members {
		m.journal = d.oldest
	}
	s.cfg.mistakes.booked = func(r *ledger.Result) { // The auditor has not seen this entry yet.
		d.states[r.Header.Height], d.audits[r.Header.Height-1] = s.reference.View(), s.auditor.savepoint()
	}
	return d
}

// savepoint returns a function that makes the auditor forget later log entries. It keeps what the chains show and what was signed.
func (a *auditor) savepoint() func() {
	was := *a
	was.asks, was.outflows, was.credited = maps.Clone(a.asks), maps.Clone(a.outflows), maps.Clone(a.credited)
	for to, asks := range was.asks {
		was.asks[to] = slices.Clone(asks)
	}
	was.left, was.in, was.out, was.lost = maps.Clone(a.left), maps.Clone(a.in), maps.Clone(a.out), maps.Clone(a.lost)
	was.swept, was.writtenOff = maps.Clone(a.swept), maps.Clone(a.writtenOff)
	claims := map[*escrowLoan]*escrowClaim{}
	for _, l := range a.s.escrows.loans {
		claims[l] = l.claim
	}
	return func() {
		*a = was
		for l, claim := range claims {
			l.claim = claim
		}
	}
}

func (s *sim) committee() (ms []*member) {
	for _, m := range s.reference.Epoch().Members {
		ms = append(ms, s.member(m.ID))
	}
	return ms
}

// crash stops all members. lost has a bit for each one whose disk is destroyed.
func (d *disaster) crash(lost uint) {
	d.records = map[*member]record{}
	for i, m := range d.committee() {
		r := record{height: m.journal, disk: lost>>i&1 == 0}
		switch {
		case m.liar:
			r.height = d.oldest
		case r.disk:
			r.height = max(r.height, m.disk.promised)
		}
		d.records[m] = r
		m.kill()
	}
	for id := range d.reference.Live.All() {
		if b, _ := d.reference.Batches.Get(id); b.MovesFunds() {
			for _, a := range b.Attempts {
				d.withhold(b, a)
			}
		}
	}
}

// withhold gives the liars an attempt's transaction if all parties have joined its sessions, whether or not an honest
// member got the signatures.
func (d *disaster) withhold(b ledger.Batch, a ledger.Attempt) {
	joined := map[inputKey]*session{}
	for _, ss := range d.sessions {
		if len(ss.joined) == len(ss.req.Parties) {
			joined[ss.key] = ss
		}
	}
	var sigs []chains.Signature
	var schnorr []escrow.Signature
	for i := range a.Signatures() {
		ss := joined[inputKey{batch: b.ID, body: a.Body, input: i}]
		if ss == nil {
			return
		}
		sig := d.dealer.sign(ss.req)
		sigs, schnorr = append(sigs, chains.Signature{R: sig.R, S: sig.S, RecID: sig.RecID}), append(schnorr, asSchnorr(sig))
	}
	if b.Kind == ledger.BatchEscrow {
		raw := d.escrowSpend(b, schnorr)
		d.withheld = append(d.withheld, func() { d.broadcastEscrowSpend(raw) })
		return
	}
	c := d.chain(b.Chain)
	raw := must(c.Finish(must(c.Build(a)), sigs))
	d.auditor.signed[raw.TxID] = a
	d.withheld = append(d.withheld, func() { _ = c.Broadcast(ctx, raw.Bytes) }) // It may have expired or been replaced.
}

// escrowSpend returns the collection or the release that the cluster's signatures for a batch complete.
func (d *disaster) escrowSpend(b ledger.Batch, sigs []escrow.Signature) []byte {
	if err := d.auditor.escrowSigned(b); err != nil {
		d.fail("auditor: %w", err)
	}
	plan := b.Newest().Escrow
	if e, _ := d.reference.Escrows.Get(plan.Account); plan.TxID != "" {
		signed := *e.Collection
		signed.Cluster, e.Collection = sigs, &signed
		return must(e.SignedCollection())
	}
	var coins []escrow.Coin
	for _, outpoint := range plan.Coins {
		k, _ := d.reference.EscrowCoins.Get(outpoint)
		coins = append(coins, k.Coin)
	}
	l := d.auditor.escrowLoan(plan.Account)
	spend := must(l.contract.Sweep(escrow.Release, coins, l.home, 8*satPerKVB))
	return must(spend.Finish(escrow.Signatures{Borrower: signEach(l.client.key, spend.Digests()...), Cluster: sigs}))
}

func (d *disaster) broadcastWithheld() {
	for _, broadcast := range d.withheld {
		broadcast()
	}
}

// witnesses returns as few members as the ledger accepts, and those with the oldest records, in ascending order.
func (d *disaster) witnesses() []*member {
	ms := d.committee()
	slices.SortStableFunc(ms, func(a, b *member) int { return cmp.Compare(d.records[a].height, d.records[b].height) })
	for i, m := range ms {
		if v := d.states[d.records[m].height]; v.CheckWitnesses(d.proof(v, ms[:i+1]).Witnesses) == nil {
			return ms[:i+1]
		}
	}
	return ms
}

func (d *disaster) proof(v *ledger.State, witnesses []*member) (p ledger.RecoveryProof) {
	a := v.QuenchApproval(must(v.AfterQuench(nil)))
	p.Certificate.Approval = a
	for _, m := range d.committee() {
		p.Certificate.Signatures = append(p.Certificate.Signatures, ledger.SignApproval(m.key, a))
	}
	for _, m := range witnesses {
		p.Witnesses = append(p.Witnesses, ledger.SignCompleteness(m.key, a, d.records[m].disk))
	}
	return p
}

// recoverAt drops the log after a height, and starts all members on the recovered state.
func (d *disaster) recoverAt(height uint64, witnesses []*member) error {
	v := d.states[height].View()
	p := d.proof(v, witnesses)
	r, err := v.Recover(p)
	if err != nil {
		return err
	}
	if d.dropped = d.log.size() - int(height); d.dropped > 0 {
		d.audits[height]()
	}
	d.reference, d.cfg.mistakes.booked = v, nil
	d.log.entries, d.log.headers = append(d.log.entries[:height], p.Command()), append(d.log.headers[:height], r.Header)
	d.log.roots = slices.DeleteFunc(d.log.roots, func(h uint64) bool { return h > height })
	if v.RootHeight == v.Height {
		d.log.roots = append(d.log.roots, v.Height)
	}
	d.log.since[v.Epoch().Number] = v.Height
	var snapshot bytes.Buffer
	if err := v.Encode(&snapshot); err != nil {
		return err
	}
	for _, m := range d.committee() {
		if left := d.records[m]; !left.disk || left.height > height || m.liar { // A backup has only the key shares.
			shares := m.disk.shares
			m.disk = newDisk()
			m.disk.shares = shares
		}
		clear(m.disk.cursors)
		m.disk.promised, m.disk.head, m.disk.snapshot, m.journal = v.Height, v.Head, v.Frozen(), v.Height
		m.boot(must(ledger.ReadState(bytes.NewReader(snapshot.Bytes()))))
	}
	if err := d.auditor.chains(); err != nil {
		d.fail("auditor after the recovery: %w", err)
	}
	return nil
}
