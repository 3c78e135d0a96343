package p2p

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"testing/iotest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"golang.org/x/time/rate"

	"github.com/coffer-network/coffer/internal/fuzztest"
)

// memoryStream reads fixed bytes, and keeps what is written.
type memoryStream struct {
	network.Stream
	in  io.Reader
	out bytes.Buffer
}

func (s *memoryStream) Read(b []byte) (int, error)     { return s.in.Read(b) }
func (s *memoryStream) Write(b []byte) (int, error)    { return s.out.Write(b) }
func (*memoryStream) SetReadDeadline(time.Time) error  { return nil }
func (*memoryStream) SetWriteDeadline(time.Time) error { return nil }
func (*memoryStream) Scope() network.StreamScope       { return &network.NullScope{} }

// fuzzStream checks that read returns the same messages whether the input arrives at once or byte by byte, and that they
// are parts of the input.
func fuzzStream(f *testing.F, seed []byte, read func(*Host, *link, network.Stream) ([][]byte, error)) {
	h := &Host{log: slog.New(slog.DiscardHandler), refused: refusals{counts: map[Refusal]uint64{}, logged: map[Refusal]time.Time{}}}
	fuzztest.Add(f, 300, seed)
	f.Fuzz(func(t *testing.T, b []byte) {
		from := func(in io.Reader) [][]byte {
			l := newLink(t.Context(), "", parsedPeer{})
			l.gossipRate.SetLimit(rate.Inf)
			messages, err := read(h, l, &memoryStream{in: in})
			fuzztest.Accepted(t, err)
			return messages
		}
		whole, split := from(bytes.NewReader(b)), from(iotest.OneByteReader(bytes.NewReader(b)))
		if !slices.EqualFunc(whole, split, bytes.Equal) || len(whole) == 0 && bytes.Equal(b, seed) {
			t.Errorf("%x in one read, and %x in several", whole, split)
		}
		for _, m := range whole {
			if !bytes.Contains(b, m) {
				t.Errorf("%x was not sent", m)
			}
		}
	})
}

func FuzzMessage(f *testing.F) {
	var seed bytes.Buffer
	if err := writeMessage(&seed, 1, []byte("a request")); err != nil {
		f.Fatal(err)
	}
	fuzzStream(f, seed.Bytes(), func(h *Host, l *link, s network.Stream) ([][]byte, error) {
		first, body, err := h.readMessage(l, s)
		if err != nil {
			return nil, err
		}
		var again bytes.Buffer
		err = writeMessage(&again, first, body)
		return [][]byte{again.Bytes()}, err
	})
}

func FuzzSession(f *testing.F) {
	seed := bytes.Repeat([]byte{1}, queueNameSize)
	for number, body := range []string{"first", "", "third"} {
		seed = append(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(seed, uint64(number)), uint32(len(body))), body...)
	}
	fuzzStream(f, seed, func(h *Host, l *link, s network.Stream) (frames [][]byte, err error) {
		err = h.readSession(l, s, func(_ ID, frame []byte) { frames = append(frames, frame) })
		return frames, err
	})
}

func FuzzGossip(f *testing.F) {
	seed := &memoryStream{}
	if err := errors.Join(writeGossip(seed, kindHeartbeat, nil), writeGossip(seed, 1, []byte("one")), writeGossip(seed, 2, []byte("two"))); err != nil {
		f.Fatal(err)
	}
	fuzzStream(f, seed.out.Bytes(), func(h *Host, l *link, s network.Stream) (messages [][]byte, err error) {
		err = h.readGossip(l, s)
		for kind, body, ok := l.gossiped.take(); ok; kind, body, ok = l.gossiped.take() {
			again := &memoryStream{}
			err = errors.Join(err, writeGossip(again, kind, body))
			messages = append(messages, again.out.Bytes())
		}
		return messages, err
	})
}

// A peer on the internet can report only a few addresses for each member, and only public ones.
func FuzzAddressReport(f *testing.F) {
	var seed []byte
	for i, a := range []string{"192.0.2.1:1", "[2001:db8::1]:2", "192.0.2.3:3", "127.0.0.1:4", "10.0.0.1:5", "169.254.0.1:6"} {
		seed = append(seed, addressEntry(ID{byte(i / 3)}, netip.MustParseAddrPort(a))...)
	}
	fuzztest.Add(f, 300, seed)
	f.Fuzz(func(t *testing.T, report []byte) {
		for id, list := range parseAddressReport(report, netip.MustParseAddr("192.0.2.9")) {
			for i, a := range list {
				if i >= addressesPerPeer || !a.Addr().IsGlobalUnicast() || a.Addr().IsPrivate() || !bytes.Contains(report, addressEntry(id, a)) {
					t.Errorf("%s is accepted as address %d", a, i+1)
				}
			}
		}
	})
}
