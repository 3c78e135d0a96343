package insurance

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/node/guardian"
	"github.com/spf13/cobra"
)

func TestCreatingAnOrderAgainKeepsItsSignatures(t *testing.T) {
	signed, err := ReadOrder("../../testdata/slash.json")
	if err != nil {
		t.Fatal(err)
	}
	unsigned := func(lockTime uint32) *guardian.Order {
		o, packet := *signed, packetOf(signed)
		for i := range packet.Inputs {
			packet.Inputs[i].TaprootScriptSpendSig = nil
		}
		packet.UnsignedTx.LockTime += lockTime
		if o.PSBT, err = packet.B64Encode(); err != nil || o.PSBT == signed.PSBT {
			t.Fatalf("remove the signatures: %v", err)
		}
		return &o
	}
	for lockTime, said := range []string{"keeps its signatures", "differs from the signed one"} {
		file, o := filepath.Join(t.TempDir(), "order.json"), unsigned(uint32(lockTime))
		want := map[int]string{0: signed.PSBT, 1: o.PSBT}[lockTime]
		var out strings.Builder
		cmd := new(cobra.Command)
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		if err := errors.Join(WriteOrder(file, signed), saveNewOrder(&session.Session{Cmd: cmd}, file, o)); err != nil {
			t.Fatal(err)
		}
		if stored, err := ReadOrder(file); err != nil || stored.PSBT != want || !strings.Contains(out.String(), said) {
			t.Errorf("expected %q, but the command printed %q, and reading the order gave %v", said, &out, err)
		}
	}

	key := filepath.Join(t.TempDir(), "order.json")
	if err := os.WriteFile(key, []byte(strings.Repeat("5a", 32)+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := WriteOrder(key, signed); !errors.Is(err, fs.ErrExist) {
		t.Errorf("writing an order over a guardian's key returned %v", err)
	}
}
