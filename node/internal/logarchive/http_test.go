package logarchive

import (
	"encoding/binary"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func fetchFrom(t *testing.T, h http.Handler, from uint64) (Page, error) {
	t.Helper()
	server := httptest.NewServer(h)
	defer server.Close()
	return Fetch(t.Context(), server.Client(), server.URL+"/", from)
}

func TestGuardianReadsFromAnotherGuardian(t *testing.T) {
	c := plantest.Running(t)
	m := newMember(t, c)
	m.apply(c.Log...)
	m.flush(t)
	source := m.store
	for range 2 {
		s, p := must(ledger.NewState(c.State.Genesis)), must(fetchFrom(t, source, 1))
		noError(t, replay(s, &p))
		if s.Head != c.State.Head {
			t.Fatalf("replayed up to height %d", s.Height)
		}
		source = emptyStore(t)
		source.Durable = true
		noError(t, source.Append(p))
	}
}

func TestFetchTellsWhyThereIsNoPage(t *testing.T) {
	s := emptyStore(t)
	appendAll(t, s, chain(1, 10, 20)[5:], 5)
	var pruned *PrunedError
	if _, err := fetchFrom(t, s, 1); !errors.As(err, &pruned) || pruned.Next != 6 {
		t.Errorf("pruned: %v", err)
	}
	if _, err := fetchFrom(t, s, 11); !errors.Is(err, ErrNothingNew) {
		t.Errorf("at the end: %v", err)
	}
	if _, err := fetchFrom(t, s, 0); err == nil || !strings.Contains(err.Error(), "400") {
		t.Errorf("height 0: %v", err)
	}
	if _, err := fetchFrom(t, http.NotFoundHandler(), 1); !errors.Is(err, ErrNoLog) {
		t.Errorf("no archive: %v", err)
	}
	busy := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTooManyRequests) })
	if _, err := fetchFrom(t, busy, 1); !errors.Is(err, ErrBusy) {
		t.Errorf("at a limit: %v", err)
	}
}

func TestFetchRejectsHostileAnswers(t *testing.T) {
	log := chain(1, 5, 20)
	good := must(unsigned(log).Encode())
	start := append([]byte{1}, make([]byte, hashBytes)...)
	for name, body := range map[string][]byte{
		"a web page":         []byte("<html>"),
		"a truncated page":   good[:len(good)-1],
		"another height":     must(unsigned(log[1:]).Encode()),
		"a compression bomb": must(compress(make([]byte, MaxPageBytes+1))),
		"a huge count":       must(compress(binary.AppendUvarint(start, 1<<40))),
	} {
		if _, err := fetchFrom(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(body) }), 1); err == nil {
			t.Errorf("%s was accepted", name)
		}
	}
	endless := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		for block, err := make([]byte, 1<<20), error(nil); err == nil; {
			_, err = w.Write(block)
		}
	})
	if _, err := fetchFrom(t, endless, 1); !errors.Is(err, errTooLarge) {
		t.Errorf("an endless answer: %v", err)
	}
	redirect := http.NewServeMux()
	redirect.Handle(Path, http.RedirectHandler("/elsewhere", http.StatusFound))
	redirect.HandleFunc("/elsewhere", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(good) })
	if _, err := fetchFrom(t, redirect, 1); err == nil {
		t.Error("a redirect was followed")
	}
}

func TestDecodeSurvivesEveryChangedByte(t *testing.T) {
	log := chain(1, 4, 20)
	p := unsigned(log)
	p.Entries, p.Links = log[:3], []ledger.Header{log[3].Header}
	fields := must(must(decompressor()).DecodeAll(must(p.Encode())[len(magic):], nil))
	for i := range fields {
		if _, err := Decode(must(compress(fields[:i]))); err == nil {
			t.Fatalf("the first %d bytes were accepted", i)
		}
		fields[i] ^= 0x81
		if got, err := Decode(must(compress(fields))); err == nil && got.head() != p.head() {
			t.Fatalf("changing byte %d changed the entries unnoticed", i)
		}
		fields[i] ^= 0x81
	}
}
