package meeting

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/p2p"
)

const (
	// maxFileBytes is the limit of a Raft snapshot.
	maxFileBytes = 16 << 30
	chunkBytes   = p2p.MaxRequest
	// parallelChunks allows for 10 MiB/s at a round-trip time of 100 ms.
	parallelChunks = 16
)

// File identifies the contents of a file.
type File struct {
	Size   int64       `cbor:"1,keyasint"`
	SHA256 ledger.Hash `cbor:"2,keyasint"`
}

// Describe reads the file at path.
func Describe(path string) (File, error) {
	f, err := os.Open(path)
	if err != nil {
		return File{}, err
	}
	sum := sha256.New()
	size, err := io.Copy(sum, f)
	return File{size, ledger.Hash(sum.Sum(nil))}, errors.Join(err, f.Close())
}

func (m *Meeting) answerChunk(_ context.Context, _ p2p.ID, offset []byte) ([]byte, error) {
	if len(offset) == 8 {
		chunk := make([]byte, chunkBytes)
		if n, _ := m.file.ReadAt(chunk, int64(binary.BigEndian.Uint64(offset))); n > 0 { // The receiver notices a short read.
			return chunk[:n], nil
		}
	}
	return nil, errors.New("the file cannot be read at this offset")
}

// Download copies a participant's file to path, and checks that it has the wanted contents. The participant may be
// this one.
func (m *Meeting) Download(ctx context.Context, from ledger.MemberID, want File, path string) error {
	if want.Size > maxFileBytes {
		return fmt.Errorf("the file has %d bytes, but the limit is %d", want.Size, int64(maxFileBytes))
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, m.cfg.Wait)
	defer cancel()
	chunks, ctx := errgroup.WithContext(ctx)
	chunks.SetLimit(parallelChunks)
	for offset := int64(0); offset < want.Size && ctx.Err() == nil; offset += chunkBytes {
		chunks.Go(func() error {
			chunk, err := m.chunk(ctx, from, binary.BigEndian.AppendUint64(nil, uint64(offset)))
			if err == nil {
				_, err = f.WriteAt(chunk, offset)
			}
			return err
		})
	}
	if err := errors.Join(chunks.Wait(), f.Sync(), f.Close()); err != nil {
		return err
	}
	got, err := Describe(path)
	if err == nil && got != want {
		err = errors.New("the file differs from the one that was announced")
	}
	return err
}

// chunk repeats its request after a broken connection, but not after a refusal.
func (m *Meeting) chunk(ctx context.Context, from ledger.MemberID, offset []byte) ([]byte, error) {
	if from == m.host.ID() {
		return m.answerChunk(ctx, from, offset)
	}
	for {
		chunk, err := m.host.Request(ctx, from, requestChunk, offset)
		if _, refused := errors.AsType[*p2p.RemoteError](err); err == nil || refused || ctx.Err() != nil {
			return chunk, err
		}
		time.Sleep(askEvery)
	}
}
