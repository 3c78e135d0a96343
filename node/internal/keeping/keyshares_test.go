package keeping

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/keystore"
	"github.com/coffer-network/coffer/tss/tsstest"
)

// An audit calls a dealt KeyShare sound, and names what is not this member's, not
// the ledger's key, not readable or not there. What is wiped is listed and not
// asked for.
//
// Seen failing with the ledger's key not compared ("another key than the ledger's:
// sound"), with tss.Audit left out ("another member's: sound"), with staged
// shares taken for active ones ("missing []") and with retired ones taken for none,
// though a rollback puts them in force again ("after a rollback").
func TestKeyAudit(t *testing.T) {
	young, c := plantest.New(t), plantest.Running(t) // the same genesis, without keys and with
	self := plantest.IDOf(c.Keys[0])
	var parties []tss.PartyID
	for _, k := range c.Keys {
		parties = append(parties, tss.PartyID(plantest.IDOf(k)))
	}
	deal := func(key string, curve tss.Curve, try uint64) map[tss.PartyID]keystore.KeyShare {
		s, err := tss.Deal(tss.Request{
			Cluster: c.State.Cluster, Key: tss.KeyID{ID: key, Curve: curve}, Epoch: 1, Try: try, Parties: parties, M: 3,
		}, tsstest.PreParams(4))
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	ks, err := keystore.Init(filepath.Join(t.TempDir(), "keystore"), []byte("p"), keystore.Options{Node: self, Drawn: true})
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	stage := func(s keystore.KeyShare, activate bool) keystore.ShareID {
		if err := ks.StageKeyShare(s); err != nil {
			t.Fatal(err)
		}
		if activate {
			if err := ks.Activate(s.ID); err != nil {
				t.Fatal(err)
			}
		}
		return s.ID
	}
	own := stage(deal(ledger.KeyECDSA1, tss.Secp256k1, 1)[parties[0]], true)
	foreign := stage(deal(ledger.KeyEd255191, tss.Ed25519, 1)[parties[1]], false)
	broken := deal(ledger.KeyEd255191, tss.Ed25519, 3)[parties[0]]
	broken.Secret = []byte("nothing that decodes")
	damaged := stage(broken, false)
	gone := stage(deal(ledger.KeyEd255191, tss.Ed25519, 4)[parties[0]], false)
	if err := ks.Wipe([]keystore.ShareID{gone}, keystore.Proof{Height: 1, Head: [32]byte{1}, Reason: "test"}); err != nil {
		t.Fatal(err)
	}

	for when, tc := range map[string]struct {
		id   keystore.ShareID
		s    *ledger.State
		want string
	}{
		"its own":                         {own, young.State, client.KeyShareSound},
		"another key than the ledger's":   {own, c.State, "differs from the ledger's"},
		"another member's":                {foreign, young.State, "secret and public share"},
		"damaged":                         {damaged, young.State, "key share"},
		"one that is wiped":               {gone, young.State, "wiped"},
		"one that the keystore never saw": {keystore.ShareID{Key: "x", Epoch: 1, Try: 1}, young.State, "cannot be read"},
	} {
		if got := auditKeyShare(ks, tc.s, self, tc.id); !strings.Contains(got, tc.want) || got == client.KeyShareSound != (tc.want == client.KeyShareSound) {
			t.Errorf("%s: %s, want %s", when, got, tc.want)
		}
	}

	infos, err := ks.Shares()
	if err != nil {
		t.Fatal(err)
	}
	retired := slices.Clone(infos)
	for i := range retired {
		if retired[i].ID == own {
			retired[i].State = keystore.Retired
		}
	}
	if list := listKeyShares(c.State, self, retired, ledger.MemberID.String); len(list.Missing) != 1 || !strings.HasPrefix(list.Missing[0], ledger.KeyEd255191) {
		t.Errorf("after a rollback: missing %v", list.Missing)
	}
	list := listKeyShares(c.State, self, infos, func(m ledger.MemberID) string { return m.String()[:4] })
	if len(list.Shares) != 4 || len(list.Missing) != 1 || list.Missing[0] != (keystore.ShareID{Key: ledger.KeyEd255191, Epoch: 1, Try: 1}).String() {
		t.Errorf("%d shares, missing %v", len(list.Shares), list.Missing)
	}
	for _, x := range list.Shares {
		if wiped := x.State == keystore.Wiped.String(); wiped != (x.Try == gone.Try && x.Key == gone.Key) || wiped != (x.Transcript == "") {
			t.Errorf("%+v", x)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	w := NewKeeper(workertest.New(c, 0), Needs{Keys: ks})
	if _, err := w.List(ctx, true); err == nil {
		t.Error("an audit that nobody waits for goes on")
	}
}
