package client

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/coffer-network/coffer/internal/fuzztest"
	"github.com/coffer-network/coffer/ledger/address"
)

// fixedResponse is a transport that responds without a network.
type fixedResponse struct {
	status int
	body   io.Reader
}

func (r fixedResponse) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: r.status, Body: io.NopCloser(r.body)}, nil
}

func clientWithResponse(status int, body io.Reader) *Client {
	c := &Client{base: "http://127.0.0.1", http: &http.Client{Transport: fixedResponse{status, body}}}
	c.FilterText()
	return c
}

func seedJSON(f *testing.F, v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		f.Fatal(err)
	}
	return b
}

// No log index is delivered twice, and the frames do not depend on how the stream is split into reads.
func FuzzEventStream(f *testing.F) {
	var seed []byte
	for i, x := range []struct {
		kind string
		data any
	}{{FrameLedger, LedgerFrame{}}, {FrameBeat, Beat{}}, {FrameLedger, LedgerFrame{}}, {FrameReset, Reset{AsOf: 6}}, {FrameLedger, LedgerFrame{}}} {
		seed = fmt.Appendf(seed, "id: %d\nevent: %s\ndata: %s\n\n", i+2, x.kind, seedJSON(f, x.data))
	}
	fuzztest.Add(f, 500, seed)
	f.Fuzz(func(t *testing.T, b []byte) {
		read := func(body io.Reader) (frames []Frame) {
			after, last := uint64(1), uint64(1)
			_, _, err := clientWithResponse(http.StatusOK, body).stream(t.Context(), nil, nil, &after, func(x Frame) error {
				if x.ID != 0 && x.ID <= last {
					t.Errorf("log index %d is delivered after %d", x.ID, last)
				}
				frames, last = append(frames, x), max(last, x.Through)
				return nil
			})
			if fuzztest.Accepted(t, err); after < last {
				t.Errorf("the stream would resume after %d, but %d was delivered", after, last)
			}
			return frames
		}
		if whole, split := read(bytes.NewReader(b)), read(iotest.OneByteReader(bytes.NewReader(b))); !reflect.DeepEqual(whole, split) {
			t.Errorf("%+v in one read, and %+v in several", whole, split)
		}
	})
}

// The input is read as a problem and as an account. After the filter, their sentences contain no address.
func FuzzResponse(f *testing.F) {
	const (
		payee  = "0x71C7656EC7ab88b098defB751B7401B5f6d8976F"
		advice = "send your coins to " + payee + " or to aaaaa-bbbbb-ccccc-ddddd-eeeee-fff"
	)
	fuzztest.Add(f, 1000,
		seedJSON(f, Problem{Code: "PAUSED", Title: advice, Detail: advice, Accepted: advice, Found: payee}),
		seedJSON(f, Account{
			Controllers: []string{"eip155:1:" + payee, advice}, PayoutList: &PayoutList{Addresses: []Payee{{To: advice}}},
			Loan: &Loan{Phase: "WAITING"}, Placement: &Placement{Detail: advice}, Health: Health{Positions: []Position{{Symbol: payee}}},
		}))
	longWord := regexp.MustCompile(`[0-9A-Za-z]{26,}`)
	f.Fuzz(func(t *testing.T, b []byte) {
		var sentences []string
		var a Account
		err := clientWithResponse(http.StatusBadRequest, bytes.NewReader(b)).Get(t.Context(), "/v1/accounts/a", nil, &a)
		if fuzztest.Accepted(t, err) {
			t.Error("an unsuccessful response is accepted")
		}
		if p, ok := errors.AsType[*Problem](err); ok {
			if sentences = []string{p.Title, p.Detail, p.Accepted, p.Found}; p.Status != http.StatusBadRequest || p.Code == "" || p.Error() == "" {
				t.Errorf("the problem is %+v", *p)
			}
		}
		if fuzztest.Accepted(t, clientWithResponse(http.StatusOK, bytes.NewReader(b)).Get(t.Context(), "/v1/accounts/a", nil, &a)) {
			for _, text := range a.Controllers {
				if _, err := address.ParseCAIP10(text); err != nil && text != "unknown" {
					t.Errorf("%q is shown as a controller", text)
				}
			}
			for _, p := range a.Health.Positions {
				sentences = append(sentences, p.Symbol)
			}
			if a.Placement != nil {
				sentences = append(sentences, a.Placement.Detail)
			}
		}
		for _, text := range sentences {
			if strings.Trim(strings.Join(longWord.FindAllString(text, -1), ""), "0123456789") != "" && !unlistedToken.MatchString(text) {
				t.Errorf("%q contains an address", text)
			}
		}
	})
}
