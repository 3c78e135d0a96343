package journal

import (
	"errors"
	"os"
	"testing"
)

func TestChecksBeforeAStartAgreeWithTheStartedNode(t *testing.T) {
	for _, c := range []struct {
		name        string
		lost, moved bool
		want        error
	}{
		{"intact", false, false, nil}, {"moved", false, true, nil}, {"lost", true, false, errMissing}, {"lost and moved", true, true, errNeedsBackup},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := running(t)
			location := m.dir
			if c.lost {
				m.ok(errors.Join(os.RemoveAll(m.dir), os.Mkdir(m.dir, 0o700)))
			}
			if c.moved {
				location = t.TempDir()
			}
			predicted := errors.Join(CheckStart(t.Context(), m.source(location)), CheckClosure(t.Context(), m.source(location)))
			m.reload(location)
			if got := m.trySigning(); !errors.Is(got, c.want) || !errors.Is(predicted, c.want) {
				t.Errorf("the checks report %v and the node %v, want %v", predicted, got, c.want)
			}
		})
	}
}
