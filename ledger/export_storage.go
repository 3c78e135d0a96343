package ledger

import "github.com/coffer-network/coffer/ledger/internal/storage"

// This file keeps the exported names of package storage available here. They are documented there.

var (
	ErrNotCanonical = storage.ErrNotCanonical
)

func Marshal(v any) []byte { return storage.Marshal(v) }

func Unmarshal(b []byte, v any) error { return storage.Unmarshal(b, v) }

func must[T any](v T, err error) T { return storage.Must(v, err) }
