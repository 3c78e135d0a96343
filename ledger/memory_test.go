package ledger_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/coffer-network/coffer/internal/alloctest"
	"github.com/coffer-network/coffer/internal/cborshape"
	"github.com/coffer-network/coffer/internal/fuzztest"
	"github.com/coffer-network/coffer/internal/memlimit"
	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// firstFrameWith returns the first frame of an empty state whose only batch has the given attempts.
func firstFrameWith(t testing.TB, attempts any) []byte {
	var state, batch anyMap
	if err := errors.Join(Unmarshal(Marshal(State{}), &state), Unmarshal(Marshal(Batch{}), &batch)); err != nil {
		t.Fatal(err)
	}
	batch[7], state[21] = attempts, []any{[]any{1, batch}}
	frame := Marshal(state)
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...)
}

func FuzzReadState(f *testing.F) {
	c, _, _ := Lent(f)
	var valid bytes.Buffer
	if err := c.State.Encode(&valid); err != nil {
		f.Fatal(err)
	}
	fuzztest.Add(f, 100, valid.Bytes())
	f.Add(firstFrameWith(f, make([]struct{}, 1<<16)))
	f.Add(firstFrameWith(f, make([]*Attempt, 1<<16)))
	f.Fuzz(func(t *testing.T, b []byte) {
		const emptyStateBytes = 8 << 20
		alloctest.Within(t, emptyStateBytes+256*len(b), func() {
			_, err := ReadState(bytes.NewReader(b))
			fuzztest.Accepted(t, err)
		})
	})
}

func readLimited(stream []byte) error {
	r := memlimit.NewReader(bytes.NewReader(stream))
	defer r.Release()
	_, err := ReadState(r)
	return err
}

func TestReadStateReservesMemoryBeforeDecoding(t *testing.T) {
	stream := firstFrameWith(t, make([]Attempt, 1<<15))
	// The first limit is too low to read the frame, and the second is too low to decode it.
	for free, allocated := range map[int]int{2 * len(stream): 0, 8 * len(stream): 3 * len(stream)} {
		alloctest.Leave(t, int64(free))
		alloctest.Within(t, allocated, func() {
			if err := readLimited(stream); !errors.Is(err, memlimit.ErrExceeded) {
				t.Errorf("got %v, want %v", err, memlimit.ErrExceeded)
			}
		})
	}
}

// The factors are multiples of the snapshot's size. Before protocol version 4, most of a snapshot is one frame.
func TestAGenuineSnapshotLoadsWithinTheLimit(t *testing.T) {
	for version, factor := range map[uint64]int{3: 20, NewestRules: 6} {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			c, _ := usedCluster(t, UnderRules(version))
			copyRecords(c.State, 30_000)
			var stream bytes.Buffer
			if err := c.State.Encode(&stream); err != nil {
				t.Fatal(err)
			}
			alloctest.Leave(t, int64(factor*stream.Len()))
			if err := readLimited(stream.Bytes()); err != nil {
				t.Error(err)
			}
		})
	}
}

// For every type in a state or a log entry, the shape check accepts the emptiest and the fullest value. The
// emptiest one must not be much larger than its encoding, or a list of them would defeat the memory budget.
func TestDecodedSize(t *testing.T) {
	const itemBytes = 64 // as in frameMemory
	seen := map[reflect.Type]bool{}
	var visit func(typ reflect.Type, repeated bool)
	allocated := func(typ reflect.Type, repeated bool) {
		if seen[typ] {
			return
		}
		seen[typ] = repeated
		v := reflect.New(typ)
		empty := Marshal(v.Interface())
		fillValue(v.Elem())
		if !cborshape.Fits(empty, v.Interface()) || !cborshape.Fits(Marshal(v.Interface()), v.Interface()) {
			t.Errorf("the encoding of a %s does not fit its type", typ)
		}
		if items, _ := cborshape.Count(empty); repeated && uint64(typ.Size()) > itemBytes*items+uint64(len(empty)) {
			t.Errorf("%d items can stand for a %s of %d bytes", items, typ, typ.Size())
		}
		if typ.Kind() == reflect.Struct && len(empty) > 1 && empty[0]>>5 == 5 && cborshape.Fits([]byte{0xa0}, v.Interface()) {
			t.Errorf("the shape check does not look into a %s", typ)
		}
		visit(typ, repeated)
	}
	visit = func(typ reflect.Type, repeated bool) {
		if all, isTable := reflect.PointerTo(typ).MethodByName("All"); isTable {
			allocated(all.Type.Out(0).In(0).In(1), true)
			return
		}
		switch typ.Kind() {
		case reflect.Interface, reflect.Map:
			t.Errorf("the memory for a %s is not bounded by its shape", typ)
		case reflect.Slice, reflect.Array, reflect.Pointer:
			allocated(typ.Elem(), repeated || typ.Kind() == reflect.Slice)
		case reflect.Struct:
			for f := range typ.Fields() {
				if f.IsExported() && f.Tag.Get("cbor") != "-" {
					visit(f.Type, repeated)
				}
			}
		}
	}
	for _, root := range []any{State{}, Command{}, Proposal{}, AccountProof{}} {
		allocated(reflect.TypeOf(root), false)
	}
	if !seen[reflect.TypeFor[Attempt]()] {
		t.Error("the test does not reach the rows of the tables")
	}
}

// fillValue makes every exported field non-zero, so that the encoder omits none.
func fillValue(v reflect.Value) {
	switch k := v.Kind(); {
	case !v.CanSet():
	case v.CanInt():
		v.SetInt(-1)
	case v.CanUint():
		v.SetUint(200)
	case k == reflect.Bool:
		v.SetBool(true)
	case k == reflect.String:
		v.SetString("x")
	case k == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillValue(v.Elem())
	case k == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillValue(v.Index(0))
	case k == reflect.Array:
		fillValue(v.Index(0))
	case k == reflect.Struct:
		for _, field := range v.Fields() {
			fillValue(field)
		}
	}
}
