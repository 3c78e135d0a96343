package wire

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"math/big"
	"slices"
)

// Hash returns the Internet Computer's hash of structured data, which defines request IDs and ICRC-3 block
// hashes. v is a []byte, a string, a uint64, a *big.Int, an Int, or a []any or map[string]any of such values.
func Hash(v any) (h [32]byte, err error) {
	switch x := v.(type) {
	case []byte:
		return sha256.Sum256(x), nil
	case string:
		return sha256.Sum256([]byte(x)), nil
	case uint64:
		return sha256.Sum256(AppendLEB(nil, x)), nil
	case *big.Int:
		return sha256.Sum256(AppendNat(nil, x)), nil
	case Int:
		return sha256.Sum256(appendSLEB(nil, x.Int)), nil
	case []any:
		var all []byte
		for _, e := range x {
			if h, err = Hash(e); err != nil {
				return h, err
			}
			all = append(all, h[:]...)
		}
		return sha256.Sum256(all), nil
	case map[string]any:
		var pairs [][]byte
		for name, e := range x {
			key := sha256.Sum256([]byte(name))
			if h, err = Hash(e); err != nil {
				return h, err
			}
			pairs = append(pairs, append(key[:], h[:]...))
		}
		slices.SortFunc(pairs, bytes.Compare)
		return sha256.Sum256(bytes.Join(pairs, nil)), nil
	}
	return h, fmt.Errorf("no hash for %T", v)
}

// Block converts an ICRC-3 value from its Candid form to the plain form that Hash accepts.
func Block(v any) (any, error) {
	x, ok := v.(Variant)
	if !ok {
		return nil, errCandid
	}
	switch inner := x.Value.(type) {
	case []byte, string, *big.Int, Int:
		return inner, nil
	case []any:
		if x.Tag == Label("Array") {
			out := make([]any, len(inner))
			for i := range inner {
				var err error
				if out[i], err = Block(inner[i]); err != nil {
					return nil, err
				}
			}
			return out, nil
		}
		out := make(map[string]any, len(inner))
		for _, pair := range inner {
			r, _ := pair.(Record)
			name, ok := r[0].(string)
			if _, twice := out[name]; !ok || twice {
				return nil, errCandid
			}
			of, err := Block(r[1])
			if err != nil {
				return nil, err
			}
			out[name] = of
		}
		return out, nil
	}
	return nil, errCandid
}

// Value converts a block to its Candid form.
func Value(v any) Variant {
	switch x := v.(type) {
	case []byte:
		return Case("Blob", x)
	case string:
		return Case("Text", x)
	case *big.Int:
		return Case("Nat", x)
	case uint64:
		return Case("Nat", new(big.Int).SetUint64(x))
	case []any:
		out := make([]any, len(x))
		for i := range x {
			out[i] = Value(x[i])
		}
		return Case("Array", out)
	case map[string]any:
		out := []any{}
		for _, name := range slices.Sorted(maps.Keys(x)) {
			out = append(out, Record{0: name, 1: Value(x[name])})
		}
		return Case("Map", out)
	}
	panic(fmt.Sprintf("no block holds %T", v))
}
