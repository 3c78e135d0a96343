package tss

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/bnb-chain/tss-lib/v2/common"

	"github.com/coffer-network/coffer/tss/frost"
	"github.com/coffer-network/coffer/tss/keystore"
)

// A Frost session signs in two rounds, with the same key shares as tss-lib's sessions (spec: signing §12). No message
// can crash a library here, so it runs in this process. Its nonces are generated after the session is recorded as
// joined, exist only in memory, and are used once.
//
// On secp256k1, a session makes all the signatures that its request names, or none. A message then concatenates the
// values for each signature. Each signature has its own nonces, and no hash of one covers another. Sharing one pair of
// nonces would reveal the key to an attacker who runs concurrent sessions.
func frostRules(c Curve, first, second string) []*rule {
	scheme, most := frostSchemes[c], mostOf(c)
	return []*rule{
		{name: first, url: first, round: 1, broadcast: true, joins: true, plain: func(b []byte) error {
			_, err := commitmentsOf(scheme, b, most)
			return err
		}},
		{name: second, url: second, round: 2, broadcast: true, plain: func(b []byte) error {
			all, ok := cut(b, partSize, most)
			if !ok {
				return violate("F2", "parts of %d bytes", len(b))
			}
			for _, one := range all {
				if scheme.Scalar([32]byte(one)) != nil {
					return violate("F2", "a partial signature is not a scalar")
				}
			}
			return nil
		}},
	}
}

const partSize = 32

// mostOf returns the largest number of signatures that one session makes.
func mostOf(c Curve) int {
	if c == Secp256k1 {
		return MostSigned(0)
	}
	return 1
}

// commitmentsOf decodes a party's commitments for between 1 and most signatures.
func commitmentsOf(scheme frost.Scheme, b []byte, most int) ([]frost.Commitment, error) {
	all, ok := cut(b, scheme.CommitmentSize(), most)
	if !ok {
		return nil, violate("F1", "commitments of %d bytes", len(b))
	}
	out := make([]frost.Commitment, len(all))
	for i, one := range all {
		var err error
		if out[i], err = scheme.Commitment(one); err != nil {
			return nil, violate("F1", "%v", err)
		}
	}
	return out, nil
}

// cut splits a message into between 1 and most values of the given size.
func cut(b []byte, size, most int) ([][]byte, bool) {
	if len(b) == 0 || len(b)%size != 0 || len(b)/size > most {
		return nil, false
	}
	return slices.Collect(slices.Chunk(b, size)), true
}

var frostSchemes = map[Curve]frost.Scheme{Ed25519: frost.Ed25519, Secp256k1: frost.BIP340}

type frostMachine struct {
	frost.Scheme
	protocol *protocol
	self     int
	name     SessionID
	share    [32]byte
	until    time.Time
	heard    int // parties whose commitments have arrived
	parted   int // parties whose partial signatures have arrived
	signed   []*making
	sums     []*common.SignatureData
}

// making is one signature in progress.
type making struct {
	frost.Session
	job         frost.Job
	nonces      *frost.Nonces
	commitments []frost.Commitment // by party, like parts
	parts       [][partSize]byte
}

func newFrost(j *job) (*frostMachine, error) {
	r := j.Request
	p, err := protocolOf(Frost, r.Key.Curve)
	if err != nil {
		return nil, err
	}
	if j.Share == nil {
		return nil, ErrNoKeyShare
	}
	what, share, err := frostJob(j.Share, r.Cluster, r.Parties)
	if err != nil {
		return nil, err
	}
	m := &frostMachine{
		Scheme: frostSchemes[r.Key.Curve], protocol: p, self: j.Self, name: r.Session, share: share,
		// The deadline uses the wall clock, because a machine that is resumed twice from one memory snapshot would
		// otherwise use its nonces twice.
		until: time.Now().Round(0).Add(r.Deadline),
	}
	for _, one := range frostJobs(what, r.Digest, r.Tweak, r.Each) {
		m.signed = append(m.signed, &making{job: one, commitments: make([]frost.Commitment, len(r.Parties)), parts: make([][partSize]byte, len(r.Parties))})
	}
	return m, nil
}

// frostJobs returns a job for each signature of a session. All have the same key and signers.
func frostJobs(by frost.Job, message []byte, tweak [32]byte, each []One) []frost.Job {
	if len(each) == 0 {
		by.Tweak, by.Message = tweak, message
		return []frost.Job{by}
	}
	jobs := make([]frost.Job, len(each))
	for i, one := range each {
		jobs[i] = by
		jobs[i].Tweak, jobs[i].Message = one.Tweak, one.Digest[:]
	}
	return jobs
}

// frostJob extracts the public key, the signers in the order of parties, and the secret from a key share.
func frostJob(k *keystore.KeyShare, cluster [32]byte, parties []PartyID) (j frost.Job, secret [32]byte, err error) {
	d, err := decodePoints(k, cluster)
	if err != nil {
		return j, secret, fmt.Errorf("%w: %s: %w", ErrNoKeyShare, k.ID, err)
	}
	defer clear(d.Xi[:])
	j.Pub = k.Pub
	for _, party := range parties {
		at := slices.Index(k.Parties, [32]byte(party))
		if at < 0 {
			return j, secret, fmt.Errorf("party %s holds no share of %s", party, k.ID)
		}
		s := frost.Signer{Position: uint32(at), Pub: compressed(Curve(k.Curve), d.BigXj[at])}
		d.Ks[at].FillBytes(s.X[:])
		j.Signers = append(j.Signers, s)
	}
	return j, *d.Xi, nil
}

// caught turns a panic into an error, so that a bug here ends the session and not the node.
func caught(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("panicked: %.120v", p)
	}
}

func (m *frostMachine) start() (outs []outgoing, err error) {
	defer caught(&err)
	var all []byte
	for i, one := range m.signed {
		if err := m.commit(i, one); err != nil {
			return nil, err
		}
		all = append(all, one.commitments[m.self].Bytes()...)
	}
	m.heard++
	return []outgoing{{rule: m.protocol.rules[0], to: -1, payload: all}}, nil
}

// commit generates the nonces of one signature from fresh randomness.
func (m *frostMachine) commit(i int, one *making) (err error) {
	var seed [32]byte
	if _, err := rand.Read(seed[:]); err != nil {
		return err
	}
	defer clear(seed[:])
	place := binary.BigEndian.AppendUint32(slices.Clone(m.name[:]), uint32(i))
	one.nonces, one.commitments[m.self], err = m.Nonces(one.job, m.self, m.share, seed, place)
	return err
}

// hear records a party's commitments.
func (m *frostMachine) hear(from int, b []byte) error {
	all, err := commitmentsOf(m.Scheme, b, mostOf(m.protocol.curve))
	if err != nil {
		return err
	}
	if len(all) != len(m.signed) {
		return miscounted("F1", len(b), len(m.signed))
	}
	for i, one := range m.signed {
		one.commitments[from] = all[i]
	}
	m.heard++
	return nil
}

// miscounted reports a wrong number of values. This is only a suspicion, because a member outside the session does not
// know how many were requested.
func miscounted(check string, bytes, signatures int) error {
	return &violation{check: check, detail: fmt.Sprintf("%d bytes for %d signatures", bytes, signatures), local: true}
}

func (m *frostMachine) feed(from int, r *rule, payload []byte) (outs []outgoing, err error) {
	defer caught(&err)
	if r.round == 1 {
		if err := m.hear(from, payload); err != nil || m.heard < len(m.signed[0].commitments) {
			return nil, err
		}
		return m.answer()
	}
	if err := r.plain(payload); err != nil {
		return nil, err
	}
	return nil, m.add(from, payload)
}

// answer computes this member's partial signatures, once all commitments have arrived.
func (m *frostMachine) answer() (outs []outgoing, err error) {
	var all []byte
	for _, one := range m.signed {
		if time.Now().Round(0).After(m.until) {
			return nil, errors.New("the session has expired according to the wall clock")
		}
		if one.Session, err = m.Begin(one.job, one.commitments); err != nil {
			return nil, err
		}
		part, err := one.Part(m.self, m.share, one.nonces)
		if err != nil {
			return nil, err
		}
		all = append(all, part[:]...)
	}
	return []outgoing{{rule: m.protocol.rules[1], to: -1, payload: all}}, m.add(m.self, all)
}

// add records a party's partial signatures, and combines them when all have arrived.
func (m *frostMachine) add(from int, b []byte) error {
	all, ok := cut(b, partSize, len(m.signed))
	if !ok || len(all) != len(m.signed) {
		return miscounted("F2", len(b), len(m.signed))
	}
	for i, one := range m.signed {
		one.parts[from] = [partSize]byte(all[i])
	}
	if m.parted++; m.parted < len(m.signed[0].parts) {
		return nil
	}
	sums := make([]*common.SignatureData, len(m.signed))
	for i, one := range m.signed {
		sig, err := one.Sum(one.parts)
		if err != nil {
			return m.misfits(one, err)
		}
		sums[i] = &common.SignatureData{Signature: sig[:]}
	}
	m.sums = sums
	return nil
}

// misfits finds the invalid partial signature in a sum that does not verify.
func (m *frostMachine) misfits(one *making, err error) error {
	for i, p := range one.parts {
		if errors.Is(one.Check(i, p), frost.ErrPart) {
			return &misfit{party: i, second: m.protocol.rules[1]}
		}
	}
	return err
}

// misfit is a partial signature that does not match its sender's nonces and key share (F3).
type misfit struct {
	party  int
	second *rule // the type of the message that carries it
}

func (m *misfit) Error() string {
	return "F3: a partial signature does not match the signer's nonces and key share"
}

// judgePart lets a member outside the session verify a misfit, from all parties' commitments and one party's partial
// signatures. That party's own signature shows that it responded to exactly these commitments.
func (s *Signer) judgePart(n Named, p *protocol, fs []*frame, known Known) error {
	last := fs[len(fs)-1]
	scheme := frostSchemes[p.curve]
	signs := sha256.Sum256(known.Signs)
	if len(known.Each) > 0 {
		signs = sha256.Sum256(encode(known.Each))
	}
	if signs != n.Digest {
		return errors.New("the message that the session signs is not known to this node")
	}
	share, err := s.activeShare(keystore.ShareID{Key: n.Key, Epoch: n.Epoch, Try: known.Try})
	if err != nil {
		return err
	}
	defer share.Wipe()
	by, secret, err := frostJob(&share, s.cfg.Cluster, n.Parties)
	clear(secret[:])
	if err != nil {
		return err
	}
	jobs := frostJobs(by, known.Signs, n.Tweak, known.Each)

	hashes := make([][32]byte, len(n.Parties))
	commitments := make([][]frost.Commitment, len(jobs)) // by signature and party
	for i, f := range fs[:len(fs)-1] {
		if f.rule != p.rules[0] || f.env.From != n.Parties[i] {
			return errors.New("commitments: expected one message from each party, in order")
		}
		all, ok := cut(f.env.Payload, scheme.CommitmentSize(), len(jobs))
		if !ok || len(all) != len(jobs) {
			return errors.New("commitments: expected one for each signature")
		}
		for k, b := range all {
			c, err := scheme.Commitment(b)
			if err != nil {
				return fmt.Errorf("a commitment: %w", err)
			}
			commitments[k] = append(commitments[k], c)
		}
		hashes[i] = f.hash
	}
	if seen := seenHash(hashes); !bytes.Equal(seen[:], last.env.Seen) {
		return errors.New("the signer responded to different commitments")
	}
	parts, ok := cut(last.env.Payload, partSize, len(jobs))
	if !ok || len(parts) != len(jobs) {
		return errors.New("a partial signature of the wrong length falls under check F2")
	}
	from := slices.Index(n.Parties, last.env.From)
	for k, j := range jobs {
		session, err := scheme.Begin(j, commitments[k])
		if err != nil {
			return err
		}
		switch err := session.Check(from, [partSize]byte(parts[k])); {
		case errors.Is(err, frost.ErrPart):
			return nil
		case err != nil:
			return err
		}
	}
	return errUnproven
}

func (m *frostMachine) result() (any, error) {
	if m.sums == nil {
		return nil, nil
	}
	return m.sums, nil
}

func (m *frostMachine) abort() {}

func (m *frostMachine) close() {
	clear(m.share[:])
	for _, one := range m.signed {
		if one.nonces != nil {
			one.nonces.Forget()
		}
	}
}
