// Package meeting connects the commands that several operators run at the same time. The commands exchange one
// message each in named rounds, and download each other's files.
//
// A participant asks for the others' messages instead of sending its own. A command that is started late, or
// started again, therefore catches up without any further protocol.
package meeting

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/p2p"
)

const (
	// A running node answers neither of these requests.
	requestRound byte = 64
	requestChunk byte = 65

	codeNotYet = p2p.CodeFirstFree
	codeLeft   = p2p.CodeFirstFree + 1

	askEvery = 100 * time.Millisecond
	// reportAfter keeps rounds that end promptly out of the progress report.
	reportAfter = 3 * time.Second
	// linger is how long Close waits for the others to fetch the last message.
	linger = 5 * time.Second
)

// Config describes a meeting.
type Config struct {
	Key      ed25519.PrivateKey
	Listen   string
	Others   []ledger.Member // with the addresses at which they listen now
	File     string          // the file that the others may download
	Wait     time.Duration   // limits each round and each download
	Progress func(string)
}

// Meeting is one participant's side of a meeting. Its methods must not be called concurrently.
type Meeting struct {
	cfg  Config
	host *p2p.Host
	file *os.File

	mu       sync.Mutex
	messages map[string][]byte // by round
	last     string            // the newest round
	left     bool
	informed map[p2p.ID]bool // the participants that need nothing more from this one
}

// Open begins to listen and to connect. The caller must call Close.
func Open(cfg Config) (_ *Meeting, err error) {
	m := &Meeting{cfg: cfg, messages: map[string][]byte{}, informed: map[p2p.ID]bool{}}
	if m.file, err = os.Open(cfg.File); err != nil {
		return nil, err
	}
	if m.host, err = p2p.New(p2p.Config{Key: cfg.Key, Listen: cfg.Listen, Log: slog.New(slog.DiscardHandler)}); err != nil {
		return nil, errors.Join(fmt.Errorf("%w; on a new machine, pass its address with --listen", err), m.file.Close())
	}
	m.host.HandleRequest(requestRound, m.answerRound)
	m.host.HandleRequest(requestChunk, m.answerChunk)
	var peers []p2p.Peer
	for _, o := range cfg.Others {
		if p2p.CheckAddr(o.Addr) != nil {
			o.Addr = "" // That participant can still connect to this one.
		}
		peers = append(peers, p2p.Peer{ID: o.ID, Addr: o.Addr, Role: p2p.Follower})
	}
	if err := m.host.SetPeers(peers); err != nil {
		return nil, errors.Join(err, m.Close())
	}
	return m, nil
}

func (m *Meeting) answerRound(_ context.Context, from p2p.ID, round []byte) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	message, ok := m.messages[string(round)]
	switch {
	case ok:
		m.informed[from] = !m.left && string(round) == m.last
		return message, nil
	case m.left:
		m.informed[from] = true
		return nil, &p2p.RemoteError{Code: codeLeft}
	}
	return nil, &p2p.RemoteError{Code: codeNotYet}
}

// Exchange publishes this participant's message of a round, and returns everybody's, including its own. With an
// error, it returns those that have arrived. A dishonest participant can give each of the others another message.
func Exchange[T any](ctx context.Context, m *Meeting, round string, own T) (map[ledger.MemberID]T, error) {
	m.mu.Lock()
	m.messages[round], m.last = ledger.Marshal(own), round
	clear(m.informed)
	m.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, m.cfg.Wait)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	answers := make(chan answer)
	waiting := map[ledger.MemberID]string{}
	for _, o := range m.cfg.Others {
		waiting[o.ID] = o.Name
		asking.Go(func() { m.ask(ctx, o, round, answers) })
	}
	all := map[ledger.MemberID]T{m.host.ID(): own}
	report, reported := time.NewTicker(reportAfter), ""
	defer report.Stop()
	for len(waiting) > 0 {
		missing := strings.Join(slices.Sorted(maps.Values(waiting)), ", ")
		select {
		case <-ctx.Done():
			return all, fmt.Errorf("stopped waiting for the %s of %s", round, missing)
		case <-report.C:
			if missing != reported {
				reported = missing
				m.cfg.Progress(fmt.Sprintf("Waiting for the %s of %s.", round, missing))
			}
		case a := <-answers:
			var message T
			switch {
			case a.code() == codeLeft:
				return all, fmt.Errorf("%s has ended its command without sending its %s", a.from.Name, round)
			case a.err != nil:
				waiting[a.from.ID] = a.describe()
			case bounded.Decode(ledger.Unmarshal, a.body, &message) != nil:
				return all, fmt.Errorf("the %s of %s cannot be decoded: all operators must use the same release", round, a.from.Name)
			default:
				all[a.from.ID] = message
				delete(waiting, a.from.ID)
			}
		}
	}
	return all, nil
}

type answer struct {
	from ledger.Member
	body []byte
	err  error
}

// code returns the code of the participant's refusal, or 0.
func (a answer) code() byte {
	if refusal, ok := errors.AsType[*p2p.RemoteError](a.err); ok {
		return refusal.Code
	}
	return 0
}

// describe names a participant whose message is missing, with the cause.
func (a answer) describe() string {
	switch a.code() {
	case codeNotYet:
		return a.from.Name
	case p2p.CodeUnknownKind:
		return a.from.Name + " (its node is still running)"
	}
	return fmt.Sprintf("%s (not reachable at %q)", a.from.Name, a.from.Addr)
}

// ask reports each answer of a participant until it has sent its message.
func (m *Meeting) ask(ctx context.Context, from ledger.Member, round string, answers chan<- answer) {
	for {
		body, err := m.host.Request(ctx, from.ID, requestRound, []byte(round))
		if ctx.Err() != nil {
			return
		}
		select {
		case answers <- answer{from, body, err}:
		case <-ctx.Done():
		}
		if err == nil {
			return
		}
		time.Sleep(askEvery)
	}
}

// Leave tells the others that this participant will send no further message, so that they stop waiting for it.
func (m *Meeting) Leave() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.left = true
	clear(m.informed)
}

// Close gives the others a moment to fetch the last message, and disconnects.
func (m *Meeting) Close() error {
	waits := func(o ledger.Member) bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		return !m.informed[o.ID] && m.host.Connected(o.ID)
	}
	for end := time.Now().Add(linger); slices.ContainsFunc(m.cfg.Others, waits) && time.Now().Before(end); {
		time.Sleep(askEvery)
	}
	time.Sleep(time.Second) // The last answer may still be on its way.
	return errors.Join(m.host.Close(), m.file.Close())
}
