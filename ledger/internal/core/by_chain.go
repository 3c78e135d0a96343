package core

import "slices"

// ByChain holds a value for each UTXO chain other than Bitcoin. Bitcoin's value stays in the field that it had before
// there were others, so that no state needs a migration. The rows are never written to, because views share them.
type ByChain[T any] struct {
	Rows *[]ChainValue[T] `cbor:"1,keyasint"` // sorted by chain; a pointer keeps the records around it comparable
}

// ChainValue is a row of ByChain.
type ChainValue[T any] struct {
	Chain string `cbor:"1,keyasint"`
	Value T      `cbor:"2,keyasint"`
}

// Get returns the value of a chain, given that of Bitcoin.
func (b ByChain[T]) Get(chain string, bitcoin T) (value T) {
	if chain == Bitcoin {
		return bitcoin
	}
	if b.Rows != nil {
		if i := slices.IndexFunc(*b.Rows, func(r ChainValue[T]) bool { return r.Chain == chain }); i >= 0 {
			return (*b.Rows)[i].Value
		}
	}
	return value
}

// Set replaces the value of a chain, given the field that holds that of Bitcoin.
func (b *ByChain[T]) Set(chain string, bitcoin *T, value T) {
	if chain == Bitcoin {
		*bitcoin = value
		return
	}
	var rows []ChainValue[T]
	if b.Rows != nil {
		rows = *b.Rows
	}
	rows = Upsert(rows, ChainValue[T]{chain, value}, func(r ChainValue[T]) string { return r.Chain })
	b.Rows = &rows
}
