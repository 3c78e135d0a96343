package ledger_test

import (
	"encoding/hex"
	"fmt"
	"runtime"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// trusting accepts every signature. A node verifies signatures on other cores.
type trusting struct{}

func (trusting) Verdict(SignatureCheck) bool { return true }

// minuteOfRejections returns a state with 100,000 depositors, and a minute's log entries: rejected borrows that
// each come from another account, and every member's clock twice a second.
func minuteOfRejections(b *testing.B, version uint64, perSecond int) (s *State, log [][]byte) {
	const accounts = 100_000
	c, lender, w := Lent(b, UnderRules(version))
	s = c.State
	source := At(&s.Accounts, AccountOf(c, lender))
	supply := source.Position("usdt.eth")
	supply.Supply = Must(fixed.Sub(supply.Supply, fixed.New(accounts)))
	source.Positions = []Position{supply}
	LendingOf(s).Accounts.Put(source.ID, source)
	for i := range accounts {
		a := Account{ID: scaleID(i), Wallets: []string{w.ID.String()}, Active: s.Millis, Credited: true}
		a.Positions = []Position{{Pool: "usdt.eth", Supply: fixed.New(1)}}
		LendingOf(s).Accounts.Put(a.ID, a)
	}
	LendingOf(s).Accounts.Fold()
	c.Broken = true // Skip the invariant check, because the accounts have no addresses.
	c.Tick(60_000 - s.Millis%60_000)

	signed := *w.Sign("any text")
	for step := range 120 {
		for i := range perSecond / 2 {
			signed.Text = c.Text(w, c.BorrowUSDT("90000000000"), func(cmd *address.Command) {
				cmd.Nonce = 0
				copy(cmd.Account[:], Must(hex.DecodeString(scaleID(step*perSecond/2+i))))
			})
			log = append(log, Marshal(Command{Intent: &signed}))
		}
		for _, key := range c.Keys {
			c.Seq++
			log = append(log, Marshal(Command{Attestation: NewAttestation(key, s.Cluster, c.Seq, KindClock, Clock{Millis: s.Millis + uint64(step+1)*500})}))
		}
	}
	return s, log
}

// BenchmarkExtraRoots compares the processor time for a minute of rejections with and without extra roots.
func BenchmarkExtraRoots(b *testing.B) {
	for _, perSecond := range []int{10, 100, 1_000} {
		b.Run(fmt.Sprint(perSecond, " per second"), func(b *testing.B) {
			var millis [2]float64
			for i, version := range []uint64{core.ExtraRoots.Since() - 1, core.ExtraRoots.Since()} {
				start, log := minuteOfRejections(b, version, perSecond)
				runtime.GC()
				before, roots := cpu(), 0
				for range b.N {
					s := start.View()
					for _, entry := range log {
						r := s.ExecuteWith(entry, trusting{})
						if r.Request != nil && (r.Code == OK || len(r.Events) == 0) {
							b.Fatalf("the request got %s, and is not a rejection that consumed its nonce", r.Code)
						}
						if r.Header.Root != (Hash{}) {
							roots++
						}
					}
				}
				millis[i] = float64(cpu()-before) / 1e6 / float64(b.N)
				b.ReportMetric(millis[i], fmt.Sprintf("v%d-cpu-ms", version))
				b.ReportMetric(float64(roots/b.N), fmt.Sprintf("v%d-roots", version))
			}
			b.ReportMetric(millis[1]/millis[0], "ratio")
			b.ReportMetric(0, "ns/op")
		})
	}
}
