package frost

import (
	"bytes"
	"crypto/sha256"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"
)

// The functions of dcrd that end in NonConst index tables by their arguments, and skip zero bytes.
func TestSecretsStayOutOfVariableTimeCode(t *testing.T) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, "bip340.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	withSecrets, found := []string{"Nonces", "commitTo", "Part"}, 0
	for _, d := range file.Decls {
		f, ok := d.(*ast.FuncDecl)
		if !ok || !slices.Contains(withSecrets, f.Name.Name) {
			continue
		}
		found++
		ast.Inspect(f, func(n ast.Node) bool {
			if s, ok := n.(*ast.SelectorExpr); ok && strings.HasSuffix(s.Sel.Name, "NonConst") {
				t.Errorf("%s: %s handles secrets and calls %s", files.Position(s.Pos()), f.Name.Name, s.Sel.Name)
			}
			return true
		})
	}
	if found != len(withSecrets) {
		t.Fatalf("bip340.go has %d of the functions %v", found, withSecrets)
	}
}

func variableTimeCommit(nonce *[32]byte) (p point, _ error) {
	var k scalar
	k.SetBytes(nonce)
	secp256k1.ScalarBaseMultNonConst(&k, &p)
	p.ToAffine()
	return p, nil
}

func TestBothLibrariesCommitToTheSamePoint(t *testing.T) {
	nonces := [][32]byte{{31: 1}, {31: 2}, {0: 0x80}, new(scalar).SetInt(1).Negate().Bytes()}
	for i := range byte(100) {
		nonces = append(nonces, sha256.Sum256([]byte{i}))
	}
	for _, nonce := range nonces {
		got, err := commitTo(&nonce)
		if want, _ := variableTimeCommit(&nonce); err != nil || !bytes.Equal(encode(&got), encode(&want)) {
			t.Errorf("the commitment to the test nonce %x differs: %v", nonce, err)
		}
	}
	for _, nonce := range [][32]byte{{}, [32]byte(bytes.Repeat([]byte{0xff}, 32))} {
		if _, err := commitTo(&nonce); err == nil {
			t.Errorf("%x was accepted as a nonce", nonce)
		}
	}
}

// BenchmarkNonceTiming alternates between random nonces and nonces with 16 zero bytes, and reports the ratio of their
// median times. It is 1 if the time does not depend on the nonce.
func BenchmarkNonceTiming(b *testing.B) {
	for name, commit := range map[string]func(*[32]byte) (point, error){"constant-time": commitTo, "variable-time": variableTimeCommit} {
		b.Run(name, func(b *testing.B) {
			var times [2][]time.Duration
			var nonce [32]byte
			for b.Loop() {
				for class := range times {
					nonce = sha256.Sum256(nonce[:])
					clear(nonce[:16*class])
					began := time.Now()
					if _, err := commit(&nonce); err != nil {
						b.Fatal(err)
					}
					times[class] = append(times[class], time.Since(began))
				}
			}
			median := func(all []time.Duration) float64 { return float64(slices.Sorted(slices.Values(all))[len(all)/2]) }
			b.ReportMetric(median(times[1])/median(times[0]), "sparse/random")
		})
	}
}
