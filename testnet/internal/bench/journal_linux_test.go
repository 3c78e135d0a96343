package bench_test

import (
	"cmp"
	"os"
	"path/filepath"
	"testing"

	"github.com/coffer-network/coffer/testnet/internal/bench"
)

// BenchmarkJournal measures what a journal adds to a payout, and what it writes at rest. Each iteration is one round
// without a journal, with a directory and with a bucket.
func BenchmarkJournal(b *testing.B) {
	bucket := os.Getenv("COFFER_TEST_BUCKET")
	if bucket == "" {
		b.Skip("this benchmark needs a server: run it through .ci/bucket.sh")
	}
	n, network := startNetwork(b, buildCoffer(b), cmp.Or(*keep, b.TempDir()))
	bench.MeasureJournal(b, network, n.Dir, bucket+"/"+filepath.Base(n.Dir), os.Getenv("COFFER_TEST_BUCKET_CREDENTIALS"))
}
