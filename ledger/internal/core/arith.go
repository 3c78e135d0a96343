package core

import (
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/fixed"
)

func Upsert[T any](list []T, v T, key func(T) string) []T {
	i, found := slices.BinarySearchFunc(list, key(v), func(t T, k string) int { return strings.Compare(key(t), k) })
	list = slices.Clone(list)
	if found {
		list[i] = v
		return list
	}
	return slices.Insert(list, i, v)
}

func Greater(a, b fixed.Int) fixed.Int {
	if a.Less(b) {
		return b
	}
	return a
}

func Lesser(a, b fixed.Int) fixed.Int {
	if b.Less(a) {
		return b
	}
	return a
}

func CodeOf(c *fixed.Calc) Code {
	if c.Err() != nil {
		return Arith
	}
	return OK
}
