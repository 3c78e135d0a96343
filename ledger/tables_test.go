package ledger

import (
	"reflect"
	"slices"
	"testing"
)

// Code outside this package gets a State from Frozen or View, and must not be able to change its tables.
func TestTablesExportOnlyReaders(t *testing.T) {
	readers := []string{"Get", "All", "From", "Len", "Number", "NumberOn", "IsZero", "MarshalCBOR", "UnmarshalCBOR"}
	tables := 0
	for field := range reflect.TypeFor[State]().Fields() {
		methods := reflect.PointerTo(field.Type)
		if _, isTable := methods.MethodByName("Len"); !isTable {
			continue
		}
		tables++
		for m := range methods.Methods() {
			if !slices.Contains(readers, m.Name) {
				t.Errorf("State.%s exports the method %s", field.Name, m.Name)
			}
		}
		for inner := range field.Type.Fields() {
			if inner.IsExported() {
				t.Errorf("State.%s exports the field %s", field.Name, inner.Name)
			}
		}
	}
	if tables < 60 {
		t.Errorf("only %d tables were found", tables)
	}
}
