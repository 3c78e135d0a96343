package keystore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"testing"
)

func noErrors(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func TestForgottenSessionIsNeverJoinedAgain(t *testing.T) {
	k, dir := initStore(t)
	id := share(1).ID
	old, recent, undated := [32]byte{1}, [32]byte{2}, [32]byte{3}
	noErrors(t, k.JoinDated(old, id, 100), k.JoinDated(recent, id, 200), k.Join(undated, id))
	for _, before := range []uint64{200, 50} { // An earlier time does not lower the watermark.
		_, err := k.ForgetSessions(before)
		noErrors(t, err)
	}
	k = reopen(t, k, dir)
	if lines, err := k.JoinedLines(); err != nil || len(lines) != 2 || lines[0].Session != recent {
		t.Errorf("remaining sessions: %v, %v", lines, err)
	}
	if err := k.JoinDated(old, id, 100); !errors.Is(err, ErrSessionExpired) {
		t.Errorf("the forgotten session: %v", err)
	}
	for _, err := range []error{k.JoinDated(recent, id, 200), k.Join(recent, id), k.JoinDated(undated, id, 300)} {
		if !errors.Is(err, ErrJoined) {
			t.Errorf("a remembered session: %v", err)
		}
	}
	noErrors(t, k.JoinDated([32]byte{4}, id, 101))
	if lines, err := k.UndatedLines(); err != nil || len(lines) != 1 || lines[0].Session != undated {
		t.Errorf("undated sessions: %v, %v", lines, err)
	}
}

func TestWipeDeletesTheDatesOfSessions(t *testing.T) {
	k, _ := initStore(t)
	noErrors(t, k.StageKeyShare(share(1)), k.JoinDated([32]byte{1}, share(1).ID, 100), k.JoinDated([32]byte{2}, share(2).ID, 100))
	noErrors(t, k.Wipe([]ShareID{share(1).ID}, proof))
	if dated, err := k.datedSessions(); err != nil || len(dated) != 1 || dated[[32]byte{2}] == nil {
		t.Errorf("dates after the wipe: %v, %v", dated, err)
	}
}

func TestBacklogIsDeletedInSteps(t *testing.T) {
	k, _ := initStore(t)
	for part := range maxPruned/500 + 1 {
		values := map[string][]byte{}
		for i := range 500 {
			values[fmt.Sprint(part, "/", i)] = binary.AppendUvarint(nil, uint64(i))
		}
		noErrors(t, k.PutAll(values))
	}
	noErrors(t, k.Put("kept", []byte{1}))
	for _, want := range []bool{true, false} {
		if more, err := k.DeleteValues(func(name string) bool { return name != "kept" }); err != nil || more != want {
			t.Errorf("more: %t, %v; want %t", more, err, want)
		}
	}
	var left []string
	noErrors(t, k.keys(prefixNamed, func(key recordKey) error { left = append(left, string(key[1:])); return nil }))
	if len(left) != 1 || left[0] != "kept" {
		t.Errorf("%d values are left", len(left))
	}
}
