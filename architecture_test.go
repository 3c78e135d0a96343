package coffer_test

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/coffer-network/coffer/"

// prohibition forbids some of our packages to import others. Everything that no prohibition forbids is allowed,
// and tests may import any of our packages.
//
// In both lists, "x/..." means x and every package below it, "..." means all packages, and "*test" means those whose
// name ends in "test". A pattern that begins with "-" is an exception. The last pattern that matches decides.
type prohibition struct {
	from, to string
	indirect bool   // Reaching a package through other packages is forbidden too.
	example  string // This import breaks the prohibition. TestEachProhibitionFires plants it.
	why      string
}

var prohibitions = []prohibition{
	// The ledger.
	{
		from: strings.Join(pure, " "), to: "... -internal/cborshape -" + strings.Join(pure, " -"), indirect: true,
		example: "internal/cborshape imports internal/atomicfile",
		why:     "every replica must compute the same result, so the ledger uses only the pure packages and the check of encodings",
	},
	{
		from: "ledger/internal/lending", to: "ledger/internal/batches ledger/internal/committee ledger/internal/custody", indirect: true,
		example: "ledger/internal/lending imports ledger/internal/custody",
		why:     "the lending rules must not change a batch, a coin or a key",
	},
	{
		from: "ledger/internal/batches ledger/internal/committee ledger/internal/custody", to: "ledger/internal/accounts", indirect: true,
		example: "ledger/internal/custody imports ledger/internal/lending",
		why:     "who signs and what the cluster holds must not depend on anybody's balance",
	},

	// Keys and signatures.
	{
		from: "tss/keystore", to: "... -internal/atomicfile", indirect: true,
		example: "tss/keystore imports internal/redact",
		why:     "the code that stores key shares must stay small enough to be read in full",
	},
	{
		from: "... -tss/... -internal/signrules -node -node/internal/... -node/config -node/datadir -node/keybackup -node/recovery " +
			"-*test -cmd/... -testnet/... node/internal/objectstore cmd/coffer/internal/notify",
		to: "tss/...", indirect: true,
		example: "node/internal/webhook imports tss/keystore",
		why:     "only a member's own node and tools may reach key shares, and code that talks to outsiders must not",
	},
	{
		from:    "node/... -node -node/internal/signing -node/internal/keeping -node/keybackup -node/internal/metrics -*test",
		to:      "tss tss/child tss/frost node/internal/signing node/internal/keeping node/keybackup",
		example: "node/internal/observing imports tss",
		why:     "only the workers that sign and that manage key shares may start a session",
	},
	{
		from: "node/internal/signing", to: "node/config node/internal/observing", indirect: true,
		example: "node/internal/signing imports node/config",
		why:     "the code that releases money gets its inputs from package node, and reads neither the configuration nor the observers",
	},
	{
		from: "node/plan node/policy node/guardian/internal/...", to: "... -ledger/... -chains -internal/... -node/secret", indirect: true,
		example: "node/plan imports chains/bitcoin",
		why:     "plans, local limits and guardians' decisions follow from their arguments, and have no means to make a payment",
	},
	{
		from: "node/internal/peerstatus node/internal/meeting", to: "tss/... consensus/... node/datadir",
		example: "node/internal/peerstatus imports consensus",
		why:     "what peers claim here is only displayed or passed on, and must touch neither key shares nor the log",
	},
	{
		from: "node/api/... node/alert node/history node/venues node/internal/objectstore",
		to:   "consensus/... chains/... node/p2p node/internal/objectstore", indirect: true,
		example: "node/api imports consensus",
		why:     "code that talks to outsiders must not be able to use the log, a peer, a chain node or the journal's bucket by itself",
	},
	{
		from: "node/guardian/...", to: "consensus/... node/p2p node/api/...", indirect: true,
		example: "node/guardian imports node/api/client",
		why:     "guardians judge the members, so they verify the ledger themselves, and neither join the cluster nor believe its API",
	},
	{
		from: "node/... -node/guardian/...", to: "node/guardian/...", example: "node imports node/guardian",
		why: "a guardian's key must never be in the process of a member whom it judges",
	},

	// Test equipment.
	{
		from: "cmd/...", to: "internal/testsig " + fixture, indirect: true,
		example: "testnet imports node/api/apitest",
		why:     "these fixtures accept unverified signatures or change the ledger directly, so only tests may link them",
	},
	{
		from: "... -*test -testnet/... -cmd/coffer/internal/stress", to: "*test internal/testsig internal/ledgerdriver ledger/aging",
		example: "node/api imports internal/ledgerdriver",
		why:     "fixtures have public keys, skip signatures or invent balances, so only tests and simulations may use them",
	},
	{
		from: "... -consensus/raftlog -node -node/config -node/internal/signing -testnet/... -cmd/coffer/internal/testtools",
		to:   "internal/mishap", example: "chains/bitcoin imports internal/mishap",
		why: "each place that can inject a fault into a node must be reviewed, so that real clusters cannot trigger it",
	},
	{
		from: "... -node -testnet/...", to: "consensus/malice", example: "node/internal/signing imports consensus/malice",
		why: "a node may lie to its peers only as a test network's dishonest member",
	},
	{
		from: "testnet/ethnode testnet/icpnode testnet/rollup testnet/rpcproxy testnet/solana internal/iccert/iccerttest",
		to:   "chains/... -chains/icp/wire ledger", indirect: true,
		example: "testnet/rollup imports chains/ethereum",
		why:     "a test double that shared code with an adapter or the ledger would also share its mistakes",
	},

	// The layers, as docs/contribute/architecture.md draws them.
	{
		from: "... -cmd/...", to: "cmd/...", example: "testnet imports cmd/coffer/internal/cli",
		why: "the command line is the top layer",
	},
	{
		from: "... -cmd/... -testnet/...", to: "testnet/... consensus/raftbench", example: "node imports testnet/solana",
		why: "a real node must not depend on test tools",
	},
	{
		from: "... -cmd/... -testnet/... -node/... -internal/custodian", to: "node/... web sdk internal/custodian", example: "consensus imports node/p2p",
		why: "package node connects the lower layers, which know it only through their own interfaces",
	},
	{
		from: "consensus/... ledger/... internal/... -internal/signrules", to: "chains/...", indirect: true,
		example: "consensus imports chains",
		why:     "a chain's facts reach the log and the ledger only as attestations",
	},
	{
		from: "chains/... tss/... ledger/... internal/...", to: "consensus/...", indirect: true,
		example: "chains/bitcoin imports consensus",
		why:     "adapters, signing sessions and the ledger cannot write to the log",
	},
	{
		from: "tss/... consensus/raftlog node/p2p", to: "ledger/... chains/... consensus", indirect: true,
		example: "tss/preparams imports ledger/fixed",
		why:     "signing sessions, the log store and the transport handle bytes, and must not act on their meaning",
	},
}

// libraries of others that only some packages may import. Tests count too,
// unless the package of the test is named in tests.
var libraries = []struct {
	prefix string
	only   []string
	tests  []string
	why    string
}{
	{"github.com/hashicorp/raft", []string{"consensus", "consensus/malice", "consensus/raftbench", "consensus/raftlog", "node/p2p"}, []string{"consensus/internal/accidents", "testnet/cluster"}, "the engine below the log can change only while nobody else sees its types (spec: consensus §11)"},
	{"github.com/libp2p/go-libp2p", []string{"node/p2p"}, nil, "one host, one allow-list"},
	{"github.com/bnb-chain/tss-lib/v2/ecdsa/keygen", []string{"tss", "tss/preparams", "tss/tsstest", "node", "testnet/bench"}, nil, "pre-parameters pass from their maker to the keystore through the node, and through the benchmark"},
	{"github.com/bnb-chain/tss-lib", []string{"tss", "tss/preparams", "tss/tsstest"}, nil, "nothing reaches the library around the guard"},
	{"github.com/dgraph-io/badger", []string{"consensus/raftlog", "tss/keystore"}, []string{"consensus"}, "two stores with two promises about the disk"},
	{"github.com/ethereum/go-ethereum", []string{"chains/ethereum", "testnet", "testnet/bench", "testnet/chaos", "testnet/demo", "testnet/ethnode", "testnet/rollup"}, []string{"testnet/cluster"}, "its signature code differs with cgo, and it is slow to link: one adapter and the testnet's own node"},
	{"github.com/holiman/uint256", []string{"ledger/fixed"}, []string{"chains/ethereum"}, "unchecked 256-bit arithmetic wraps"},
	{"filippo.io/age", []string{"node", "node/datadir/datadirtest", "node/config", "node/internal/keeping", "node/keybackup", "cmd/coffer/internal/operation", "testnet"}, []string{"testnet/cluster"}, "backups alone: the keystore has its own form"},
	{"github.com/consensys/gnark-crypto", []string{"internal/iccert", "internal/iccert/iccerttest", "testnet/icpnode"}, nil, "one place verifies what the Internet Computer certified, and one makes it up"},
	{"github.com/nicholas-fedor/shoutrrr", []string{"cmd/coffer/internal/notify"}, nil, "only coffer notify sends notifications: a node never calls an address that a client names"},
	{"github.com/minio/minio-go/v7", []string{"node/internal/objectstore"}, nil, "one package holds the credentials of a bucket and redacts its errors"},
	{"github.com/gagliardetto/solana-go", []string{"chains/solana"}, []string{"tss"}, "one adapter"},
}

// absent are libraries that the program that holds KeyShares does not contain,
// whoever imports them.
var absent = []struct{ prefix, why string }{
	{"github.com/ethereum/go-ethereum/eth", "the testnet's Ethereum node is a program of its own"},
	{"github.com/ethereum/go-ethereum/node", "the testnet's Ethereum node is a program of its own"},
	{"github.com/cockroachdb/pebble", "the store is Badger"},
	{"github.com/syndtr/goleveldb", "the store is Badger"},
	{"github.com/getsentry/sentry-go", "it reports errors to others"},
	{"github.com/quic-go/quic-go", "nodes speak TCP"},
	{"github.com/pion", "nodes speak TCP"},
	{"github.com/huin/goupnp", "nobody asks a router to open ports"},
}

// pure are the packages that every replica must compute alike.
var pure = []string{"ledger", "ledger/internal/...", "ledger/fixed", "ledger/address", "ledger/escrow", "internal/iccert"}

// impure imports, each with what it would let into Apply. An entry ending in /
// means everything below.
var impure = map[string]string{
	"time": "a clock", "math/rand": "chance", "math/rand/": "chance", "crypto/rand": "chance", "hash/maphash": "a seed per process",
	"os": "files and environment", "os/": "files and environment", "io/fs": "files", "io/ioutil": "files", "path/filepath": "the platform's paths",
	"embed": "files", "syscall": "the system", "net": "the network", "net/": "the network", "runtime": "the scheduler", "runtime/": "the scheduler",
	"sync": "goroutines", "sync/": "goroutines", "context": "deadlines", "log": "logging", "log/": "logging", "testing": "test code",
	"unsafe": "memory addresses", "plugin": "code", "math": "floats", "math/cmplx": "floats", "unique": "memory addresses", "weak": "the collector",
	"expvar": "global state", "flag": "the command line", "html/template": "nothing a ledger needs", "text/template": "nothing a ledger needs",
}

// weakening are names of tss-lib that switch proofs off or change a process-wide
// curve under running sessions.
var weakening = []string{"SetNoProofMod", "SetNoProofFac", "SetCurve"}

// fixture counts as test code, so no other code may import it.
const fixture = "ledger/internal/ledgertest"

// source is one Go file of the repository.
type source struct {
	path string // slash-separated, from the root
	ast  *ast.File
	fset *token.FileSet
}

func (f source) dir() string { return path.Dir(f.path) }
func (f source) test() bool  { return strings.HasSuffix(f.path, "_test.go") || f.dir() == fixture }
func (f source) at(n ast.Node) string {
	return fmt.Sprintf("%s:%d", f.path, f.fset.Position(n.Pos()).Line)
}

// violation is a broken rule with the reason of the rule.
type violation struct{ rule, where, what, why string }

func (v violation) String() string {
	return fmt.Sprintf("%s: %s (%s)\n\treason: %s", v.where, v.what, v.rule, v.why)
}

// The rules, one function each over all files.
var rules = map[string]func([]source) []violation{
	"prohibitions": prohibitedImports,
	"adapters":     independentAdapters,
	"libraries":    libraryImports,
	"pure imports": pureImports,
	"math/big":     bigOnlyForCurves,
	"goroutines":   noGoroutines,
	"map order":    noMapOrder,
	"floats":       noFloats,
	"weakening":    noWeakening,
	"chain names":  noChainNames,
	"workers":      ownWorkers,
	"versions":     namedVersions,
}

func TestArchitecture(t *testing.T) {
	files := repository(t)
	if len(files) < 50 {
		t.Fatalf("%d files: the test looks at the wrong place", len(files))
	}
	for name, rule := range rules {
		t.Run(name, func(t *testing.T) {
			for _, v := range rule(files) {
				t.Error(v)
			}
		})
	}
}

func TestProgramContains(t *testing.T) {
	contained := func(program string) (found []string) {
		t.Helper()
		out, err := exec.Command("go", "list", "-deps", program).Output()
		if err != nil {
			t.Fatal(err)
		}
		for _, a := range absent {
			for p := range strings.Lines(string(out)) {
				if p = strings.TrimSpace(p); covers(a.prefix+"/...", p) {
					found = append(found, fmt.Sprintf("%s\n\treason it should not: %s", p, a.why))
					break
				}
			}
		}
		return found
	}
	for _, f := range contained("./cmd/coffer") {
		t.Errorf("coffer contains %s", f)
	}
	if n := len(contained("./testnet/ethnode")); n < 5 { // its own libraries, with which it is seen that any would be found
		t.Errorf("%d of the Ethereum node's libraries are found", n)
	}
}

// Every rule is shown to fire on a planted mistake and to be silent about its
// honest neighbour.
func TestArchitectureRulesFire(t *testing.T) {
	proven := map[string]bool{}
	for _, p := range []struct {
		rule, path, src string
		hits            int
	}{
		{"versions", "ledger/x.go", `var s struct{ Version int }; var _ = s.Version >= 4`, 1},
		{"versions", "node/x.go", `var s struct{ Version int }; var _ = s.Version > 3`, 1},
		{"versions", "ledger/x.go", `var s struct{ Version int }; var _ = s.Version < 3`, 0},
		{"prohibitions", "ledger/x.go", `import "~/chains"`, 1},
		{"prohibitions", "ledger/x.go", `import "~/ledger/fixed"`, 0},
		{"prohibitions", "ledger/x.go", `import "~/ledger/address/typed"`, 1},
		{"prohibitions", "ledger/x.go", `import "~/internal/new"`, 1},
		{"prohibitions", "ledger/x.go", `import "~/ledger/internal/ledgertest"`, 1},
		{"prohibitions", "ledger/x_test.go", `import "~/ledger/internal/ledgertest"`, 0},
		{"prohibitions", "consensus/x.go", `import "~/tss"`, 1},
		{"prohibitions", "consensus/x.go", `import "~/consensus/raftlog"`, 0},
		{"prohibitions", "consensus/raftlog/x.go", `import "~/ledger"`, 1},
		{"prohibitions", "tss/x.go", `import "~/ledger"`, 1},
		{"prohibitions", "tss/keystore/x.go", `import "~/tss"`, 1},
		{"prohibitions", "chains/x.go", `import "~/node"`, 1},
		{"prohibitions", "chains/bitcoin/x.go", `import "~/testnet/rpcproxy"`, 1},
		{"prohibitions", "chains/bitcoin/x_test.go", `import "~/testnet/rpcproxy"`, 0},
		{"prohibitions", "node/p2p/x.go", `import "~/ledger"`, 1},
		{"prohibitions", "node/api/client/x.go", `import "~/consensus"`, 1},
		{"prohibitions", "node/x.go", `import "~/testnet"`, 1},
		{"prohibitions", "node/new/x.go", `import "~/tss/keystore"`, 1},
		{"prohibitions", "node/internal/new/x.go", `import ("~/ledger"; "~/internal/new")`, 0},
		{"prohibitions", "testnet/rpcproxy/x.go", `import "~/chains"`, 1},
		{"prohibitions", "testnet/sim/x.go", `import ("~/node"; "~/testnet")`, 0},
		{"adapters", "chains/bitcoin/x.go", `import "~/chains/ethereum"`, 1},
		{"adapters", "chains/bitcoin/x_test.go", `import "~/chains/ethereum"`, 1},
		{"adapters", "chains/internal/follow/x.go", `import "~/chains/bitcoin"`, 1},
		{"adapters", "chains/icp/x.go", `import ("~/chains/icp/wire"; "~/chains/internal/follow")`, 0},
		{"libraries", "node/x.go", `import "github.com/hashicorp/raft"`, 1},
		{"libraries", "node/x_test.go", `import "github.com/hashicorp/raft"`, 1},
		{"libraries", "consensus/x.go", `import "github.com/hashicorp/raft"`, 0},
		{"libraries", "node/x.go", `import "github.com/bnb-chain/tss-lib/v2/ecdsa/signing"`, 1},
		{"libraries", "node/x.go", `import "github.com/bnb-chain/tss-lib/v2/ecdsa/keygen"`, 0},
		{"libraries", "ledger/x.go", `import "github.com/holiman/uint256"`, 1},
		{"libraries", "ledger/address/x.go", `import "github.com/ethereum/go-ethereum/crypto"`, 1},
		{"libraries", "consensus/x.go", `import "github.com/libp2p/go-libp2p/core/peer"`, 1},
		{"libraries", "node/x.go", `import "github.com/dgraph-io/badger/v4"`, 1},
		{"pure imports", "ledger/x.go", `import "time"`, 1},
		{"pure imports", "ledger/x.go", `import ("math/rand/v2"; "crypto/rand"; "os"; "net/http"; "log/slog"; "context"; "sync/atomic")`, 7},
		{"pure imports", "ledger/x_test.go", `import "time"`, 0},
		{"pure imports", "node/x.go", `import "time"`, 0},
		{"pure imports", "ledger/x.go", `import "math/bits"`, 0},
		{"math/big", "ledger/x.go", `import "math/big"`, 1},
		{"math/big", "ledger/fixed/x.go", `import "math/big"`, 1},
		{"math/big", "ledger/address/x.go", `import "math/big"`, 0},
		{"goroutines", "ledger/x.go", `func f() { go f() }`, 1},
		{"goroutines", "ledger/x.go", `func f(c chan int) { select { case c <- 1: default: } }`, 3},
		{"goroutines", "node/x.go", `func f() { go f() }`, 0},
		{"map order", "ledger/x.go", `func f(m map[string]int) { for range m {} }`, 1},
		{"map order", "ledger/x.go", `type t map[string]int; func (m t) f() { for k := range m { _ = k } }`, 1},
		{"map order", "ledger/x.go", `import "maps"; func f(m map[string]int) { for k := range maps.Keys(m) { _ = k } }`, 1},
		{"map order", "ledger/x.go", `import ("maps"; "slices"); func f(m map[string]int) { _ = slices.Collect(maps.Keys(m)) }`, 1},
		{"map order", "ledger/x.go", `import ("maps"; "slices"); func f(m map[string]int) { for range slices.Sorted(maps.Keys(m)) {} }`, 0},
		{"map order", "ledger/x.go", `func f[M map[string]int](m M) { for range m {} }`, 1},
		{"map order", "ledger/x.go", `func f(m []int, n int, s string) { for range m {}; for range n {}; for range s {} }`, 0},
		{"map order", "ledger/x.go", `func f() { for range unknown() {} }`, 1},
		{"floats", "ledger/x.go", `func f(a float64) {}`, 1},
		{"floats", "ledger/x.go", `const half = 0.5`, 1},
		{"floats", "ledger/x.go", `type f = complex128`, 1},
		{"floats", "ledger/x.go", `func f(a int) int { return a / 2 }`, 0},
		{"weakening", "tss/x.go", `func f(p interface{ SetNoProofMod() }) { p.SetNoProofMod() }`, 2},
		{"weakening", "testnet/x_test.go", `func f() { tss.SetCurve(nil) }`, 1},
		{"chain names", "ledger/x.go", `func f(chain string) bool { return chain == Solana }`, 1},
		{"chain names", "node/plan/x.go", `func f(chain string) bool { return chain == ledger.ICP }`, 1},
		{"chain names", "ledger/x.go", `func f(chain string) bool { return chain == Bitcoin || chain == "btc" || chain == Litecoin }`, 3},
		{"chain names", "node/plan/x.go", `var m = map[string]int{ledger.Bitcoin: 1, address.ChainBTC: 2}`, 2},
		{"chain names", "node/plan/x.go", `func f(a ledger.Attempt) any { return ledger.Attempt{Bitcoin: a.Bitcoin} }`, 0},
		{"chain names", "node/plan/escrow_x.go", `func f(chain string) bool { return chain == ledger.Bitcoin }`, 0},
		{"chain names", "ledger/x_test.go", `func f(chain string) bool { return chain == Solana }`, 0},
		{"chain names", "node/config/chains.go", `func f(chain string) bool { return chain == ledger.Solana }`, 0},
		{"chain names", "ledger/internal/payouts/x.go", `func f(chain string) bool { return chain == core.Solana }`, 1},
		{"prohibitions", "ledger/internal/lending/x.go", `import "~/ledger/internal/batches"`, 1},
		{"prohibitions", "ledger/internal/payouts/x.go", `import "~/ledger/internal/lending"`, 0},
		{"pure imports", "ledger/internal/lending/x.go", `import "time"`, 1},
		{"map order", "ledger/internal/payouts/x.go", `func f(m map[string]int) { for range m {} }`, 1},
		{"workers", "node/x.go", `type worker struct{ n *Node }`, 1},
		{"workers", "node/x_test.go", `type worker struct{ n *Node }`, 0},
	} {
		src := "package " + path.Base(path.Dir(p.path)) + "; " + strings.ReplaceAll(p.src, "~/", module)
		got := rules[p.rule]([]source{parse(t, token.NewFileSet(), p.path, src)})
		if len(got) != p.hits {
			t.Errorf("%s: %s in %s: %d violations, want %d: %v", p.rule, p.src, p.path, len(got), p.hits, got)
		}
		for _, v := range got {
			if v.why == "" || v.rule != p.rule {
				t.Errorf("%s: a violation without its rule and reason: %v", p.rule, v)
			}
			proven[p.rule] = true
		}
	}
	for name := range rules {
		if !proven[name] {
			t.Errorf("rule %q was never seen to fire", name)
		}
	}
}

// Each prohibition must report its example in today's repository, and each of its patterns must name a package.
// Otherwise, renaming a package would disable a prohibition unnoticed.
func TestEachProhibitionFires(t *testing.T) {
	files := repository(t)
	for _, p := range prohibitions {
		from, to, _ := strings.Cut(p.example, " imports ")
		planted := parse(t, token.NewFileSet(), from+"/x.go", fmt.Sprintf("package x; import %q", module+to))
		if len(p.violations(files)) == 0 && len(p.violations(append(slices.Clip(files), planted))) == 0 {
			t.Errorf("nothing is reported when %s, although %s", p.example, p.why)
		}
		for pattern := range strings.FieldsSeq(p.from + " " + p.to) {
			pattern = strings.TrimPrefix(pattern, "-")
			if !slices.ContainsFunc(files, func(f source) bool { return selects(pattern, f.dir()) }) {
				t.Errorf("%s names no package, in the prohibition whose example is %q", pattern, p.example)
			}
		}
	}
}

// prohibitedImports reports each import once, with the first prohibition that it breaks.
func prohibitedImports(files []source) []violation {
	var vs []violation
	reported := map[string]bool{}
	for _, p := range prohibitions {
		for _, v := range p.violations(files) {
			if !reported[v.where+v.what] {
				reported[v.where+v.what] = true
				vs = append(vs, v)
			}
		}
	}
	return vs
}

// violations follows the imports of the packages in p.from, and reports those that arrive in p.to.
func (p prohibition) violations(files []source) []violation {
	sources := map[string][]source{}
	var paths [][]string // Each leads from a package in p.from to one that has not been examined.
	for _, f := range files {
		if f.test() {
			continue
		}
		if sources[f.dir()] == nil && selects(p.from, f.dir()) {
			paths = append(paths, []string{f.dir()})
		}
		sources[f.dir()] = append(sources[f.dir()], f)
	}
	var vs []violation
	followed := map[string]bool{}
	for ; len(paths) > 0; paths = paths[1:] {
		for _, f := range sources[paths[0][len(paths[0])-1]] {
			for _, imp := range f.ast.Imports {
				ours, ok := strings.CutPrefix(importPath(imp), module)
				switch path := append(slices.Clip(paths[0]), ours); {
				case !ok:
				case selects(p.to, ours):
					vs = append(vs, violation{"prohibitions", f.at(imp), strings.Join(path, " imports "), p.why})
				case p.indirect && !followed[ours] && !selects(p.from, ours):
					followed[ours], paths = true, append(paths, path)
				}
			}
		}
	}
	return vs
}

// selects reports whether a list of patterns, as in a prohibition, includes a package.
func selects(patterns, dir string) (selected bool) {
	for pattern := range strings.FieldsSeq(patterns) {
		pattern, exception := strings.CutPrefix(pattern, "-")
		if suffix, ok := strings.CutPrefix(pattern, "*"); ok && strings.HasSuffix(dir, suffix) || pattern == "..." || covers(pattern, dir) {
			selected = !exception
		}
	}
	return selected
}

// independentAdapters rejects an import of an adapter by another one, also in tests, or by the code that adapters share.
func independentAdapters(files []source) []violation {
	var vs []violation
	for _, f := range files {
		if !covers("chains/...", f.dir()) || f.test() && adapter(f.dir()) == "" {
			continue
		}
		for _, imp := range f.ast.Imports {
			if ours, ok := strings.CutPrefix(importPath(imp), module); ok && adapter(ours) != "" && adapter(ours) != adapter(f.dir()) {
				vs = append(vs, violation{"adapters", f.at(imp), f.dir() + " imports " + ours, "it must be possible to add or remove each adapter alone"})
			}
		}
	}
	return vs
}

// adapter is the chain of an adapter's folder, "" elsewhere.
func adapter(dir string) string {
	name, ok := strings.CutPrefix(dir, "chains/")
	if name, _, _ = strings.Cut(name, "/"); !ok || name == "internal" || name == "chaintest" {
		return ""
	}
	return name
}

func libraryImports(files []source) []violation {
	var vs []violation
	for _, f := range files {
		for _, imp := range f.ast.Imports {
			for _, l := range libraries { // the first row that fits speaks
				if p := importPath(imp); p != l.prefix && !strings.HasPrefix(p, l.prefix+"/") {
					continue
				}
				if !slices.Contains(l.only, f.dir()) && !(f.test() && slices.Contains(l.tests, f.dir())) {
					vs = append(vs, violation{"libraries", f.at(imp), f.dir() + " imports " + importPath(imp), l.why})
				}
				break
			}
		}
	}
	return vs
}

func pureImports(files []source) []violation {
	var vs []violation
	for _, f := range pureFiles(files) {
		for _, imp := range f.ast.Imports {
			p := importPath(imp)
			what, bad := impure[p]
			for below := path.Dir(p); !bad && below != "."; below = path.Dir(below) {
				what, bad = impure[below+"/"]
			}
			if bad {
				vs = append(vs, violation{"pure imports", f.at(imp), f.dir() + " imports " + p,
					"Apply must be a function of state and command alone: this lets in " + what})
			}
		}
	}
	return vs
}

func bigOnlyForCurves(files []source) []violation {
	var vs []violation
	for _, f := range pureFiles(files) {
		for _, imp := range f.ast.Imports {
			if importPath(imp) == "math/big" && f.dir() != "ledger/address" {
				vs = append(vs, violation{"math/big", f.at(imp), f.dir() + " imports math/big",
					"amounts are fixed.Int, checked and bounded; big numbers are for the mathematics of curves and digits of text"})
			}
		}
	}
	return vs
}

func noGoroutines(files []source) []violation {
	var vs []violation
	for _, f := range pureFiles(files) {
		ast.Inspect(f.ast, func(n ast.Node) bool {
			switch n.(type) {
			case *ast.GoStmt, *ast.SelectStmt, *ast.SendStmt, *ast.ChanType:
				vs = append(vs, violation{"goroutines", f.at(n), "goroutines or channels in " + f.dir(), "two replicas schedule differently"})
			}
			return true
		})
	}
	return vs
}

// noMapOrder: no loop takes the order of a map. maps.Keys and its like may only
// be given straight to slices.Sorted.
func noMapOrder(files []source) []violation {
	const why = "Go's map order differs from run to run"
	var vs []violation
	for _, p := range packages(pureFiles(files)) {
		info := p.check()
		for _, f := range p.files {
			sorted := map[ast.Node]bool{}
			ast.Inspect(f.ast, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.RangeStmt:
					switch t := info.TypeOf(n.X); {
					case t == nil || t == types.Typ[types.Invalid]:
						vs = append(vs, violation{"map order", f.at(n), "a loop over something of unknown type", why})
					case ordersByMap(t):
						vs = append(vs, violation{"map order", f.at(n), "a loop over " + t.String(), why})
					}
				case *ast.CallExpr:
					if isCall(n, "slices", "Sorted", "SortedFunc", "SortedStableFunc") && len(n.Args) > 0 {
						sorted[n.Args[0]] = true
					}
					if isCall(n, "maps", "Keys", "Values", "All") && !sorted[n] {
						vs = append(vs, violation{"map order", f.at(n), "keys of a map, not sorted", why})
					}
				}
				return true
			})
		}
	}
	return vs
}

// ordersByMap: a map, or a type parameter that could be one.
func ordersByMap(t types.Type) bool {
	p, ok := t.(*types.TypeParam)
	if !ok {
		_, is := t.Underlying().(*types.Map)
		return is
	}
	u, ok := p.Underlying().(*types.Interface)
	for i := 0; ok && i < u.NumEmbeddeds(); i++ {
		switch e := u.EmbeddedType(i).(type) {
		case *types.Union:
			for j := range e.Len() {
				if ordersByMap(e.Term(j).Type()) {
					return true
				}
			}
		default:
			if ordersByMap(e) {
				return true
			}
		}
	}
	return false
}

func noFloats(files []source) []violation {
	var vs []violation
	for _, f := range pureFiles(files) {
		ast.Inspect(f.ast, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.BasicLit:
				if n.Kind == token.FLOAT || n.Kind == token.IMAG {
					vs = append(vs, violation{"floats", f.at(n), "the number " + n.Value, "money and indices are exact integers; floats round by platform"})
				}
			case *ast.Ident:
				if slices.Contains([]string{"float32", "float64", "complex64", "complex128"}, n.Name) {
					vs = append(vs, violation{"floats", f.at(n), "the type " + n.Name, "money and indices are exact integers; floats round by platform"})
				}
			}
			return true
		})
	}
	return vs
}

func noWeakening(files []source) []violation {
	var vs []violation
	for _, f := range files {
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if id, ok := n.(*ast.Ident); ok && slices.Contains(weakening, id.Name) {
				vs = append(vs, violation{"weakening", f.at(n), "names " + id.Name,
					"key shares without these proofs can be stolen by one traitor, and a global curve changes under running sessions (spec: signing §5)"})
			}
			return true
		})
	}
	return vs
}

// namedVersions rejects a comparison with a number that tells version 4 or a later one from earlier ones.
func namedVersions(files []source) []violation {
	const lastUnnamed = 3
	var vs []violation
	for _, f := range files {
		if f.test() || !covers("ledger/...", f.dir()) && !covers("node/...", f.dir()) && f.dir() != "internal/signrules" {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			comparison, ok := n.(*ast.BinaryExpr)
			if !ok {
				return true
			}
			field, isField := comparison.X.(*ast.SelectorExpr)
			number, isNumber := comparison.Y.(*ast.BasicLit)
			if !isField || !isNumber || field.Sel.Name != "Version" {
				return true
			}
			version, _ := strconv.Atoi(number.Value)
			if comparison.Op == token.GTR || comparison.Op == token.LEQ {
				version++
			}
			if version > lastUnnamed {
				vs = append(vs, violation{"versions", f.at(n), "compares the version with " + number.Value, "name the change in ledger/internal/core/version.go, and ask Has for it"})
			}
			return true
		})
	}
	return vs
}

// numbered are words for chains that are told apart by what they are like, and registers the
// files that may name them.
var (
	numbered     = []string{"Solana", "ICP", "ChainSOL", "ChainICP", "NamespaceSolana", "NamespaceICP", "Litecoin", "ChainLTC"}
	chainNeutral = []string{"ledger", "node", "node/plan", "node/api", "internal/signrules", "node/internal/adapters", "node/config", "node/internal/keeping", "node/internal/metrics", "node/internal/observing", "node/policy", "node/internal/signing", "node/internal/worker"}
	registers    = []string{"ledger/internal/core/genesis_check.go", "ledger/exports.go", "node/internal/adapters/adapters.go", "node/config/chains.go", "node/config/model.go"}
)

// bitcoinNames are the constants that stand for Bitcoin alone. Beside the registers, only the files about bonds,
// escrows and custodians may name them, and those in bitcoinOnly.
var (
	bitcoinNames = []string{"Bitcoin", "ChainBTC", "NamespaceBitcoin", "BitcoinDust", "BtcAsset", `"btc"`, `"ltc"`}
	bitcoinOnly  = map[string]string{
		"ledger/certified_state.go":               "guardians pay claims from their bonds",
		"ledger/settlement.go":                    "guardians pay claims from their bonds",
		"ledger/containment.go":                   "only Bitcoin has custodians",
		"node/internal/observing/observer.go":     "only Bitcoin has custodians",
		"ledger/listing.go":                       "only Bitcoin can gain Taproot addresses later",
		"ledger/internal/accounts/pack.go":        "the stored format abbreviates its name",
		"ledger/internal/custody/watches.go":      "the stored format abbreviates its addresses",
		"ledger/internal/core/by_chain.go":        "the stored format has fields for its values",
		"ledger/internal/core/utxo.go":            "its outpoints have no prefix",
		"ledger/internal/batches/txid.go":         "its outpoints have no prefix",
		"ledger/internal/payouts/bitcoin_pool.go": "only Bitcoin has a pool vault",
	}
)

func mayNameBitcoin(f source) bool {
	return bitcoinOnly[f.path] != "" || strings.Contains(f.path, "bond") || strings.Contains(f.path, "escrow") ||
		strings.Contains(f.path, "placement") || strings.Contains(f.path, "custodian")
}

// bitcoinConstants returns where a file names Bitcoin. Fields of that name hold the data of any UTXO chain.
func bitcoinConstants(f source) (found []ast.Node) {
	fields := map[ast.Node]bool{}
	ast.Inspect(f.ast, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			pkg, ok := n.X.(*ast.Ident)
			fields[n.Sel] = !ok || !slices.Contains([]string{"ledger", "core", "address"}, pkg.Name)
		case *ast.KeyValueExpr:
			_, fields[n.Key] = n.Key.(*ast.Ident)
		case *ast.Field:
			for _, name := range n.Names {
				fields[name] = true
			}
		case *ast.Ident:
			if !fields[n] && slices.Contains(bitcoinNames, n.Name) {
				found = append(found, n)
			}
		case *ast.BasicLit:
			if slices.Contains(bitcoinNames, n.Value) {
				found = append(found, n)
			}
		}
		return true
	})
	return found
}

// noChainNames: the ledger and the node ask what a chain is like, not which one it is.
func noChainNames(files []source) []violation {
	var vs []violation
	for _, f := range files {
		if f.test() || slices.Contains(registers, f.path) || !slices.Contains(chainNeutral, f.dir()) && !covers("ledger/internal/...", f.dir()) {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if id, ok := n.(*ast.Ident); ok && slices.Contains(numbered, id.Name) {
				vs = append(vs, violation{"chain names", f.at(n), "names " + id.Name, "a further chain would have to be added there: ask address.Chain what it is like"})
			}
			return true
		})
		if mayNameBitcoin(f) {
			continue
		}
		for _, n := range bitcoinConstants(f) {
			vs = append(vs, violation{"chain names", f.at(n), "names a UTXO chain", "the others would be left out: ask IsUTXO, or address.Chain what it is like"})
		}
	}
	return vs
}

// ownWorkers: Node puts workers together. They own what they know, and none holds a Node.
func ownWorkers(files []source) []violation {
	var vs []violation
	isNode := func(e ast.Expr) bool {
		p, ok := e.(*ast.StarExpr)
		if !ok {
			return false
		}
		id, ok := p.X.(*ast.Ident)
		return ok && id.Name == "Node"
	}
	for _, f := range files {
		if f.dir() != "node" || f.test() {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if n, ok := n.(*ast.StructType); ok {
				for _, field := range n.Fields.List {
					if isNode(field.Type) {
						vs = append(vs, violation{"workers", f.at(field), "a field of type *Node", "a worker that holds a node can change what others own"})
					}
				}
			}
			return true
		})
	}
	return vs
}

// Reading the repository.

func parse(t *testing.T, fset *token.FileSet, name, src string) source {
	t.Helper()
	f, err := parser.ParseFile(fset, name, src, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	return source{name, f, fset}
}

// repository parses every Go file of the rooms. Nested modules and testdata are
// built apart and are none of ours.
func repository(t *testing.T) []source {
	t.Helper()
	fset := token.NewFileSet()
	var files []source
	entries, err := os.ReadDir(".")
	if err != nil {
		t.Fatal(err)
	}
	for _, top := range entries {
		if !top.IsDir() {
			continue
		}
		err = filepath.WalkDir(top.Name(), func(p string, d fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			if d.IsDir() {
				_, err := os.Stat(filepath.Join(p, "go.mod"))
				if err == nil || d.Name() == "testdata" || strings.HasPrefix(d.Name(), ".") { // as the Go tool does
					return fs.SkipDir
				}
				return nil
			}
			if strings.HasSuffix(p, ".go") {
				b, err := os.ReadFile(p)
				if err != nil {
					return err
				}
				files = append(files, parse(t, fset, filepath.ToSlash(p), string(b)))
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return files
}

func importPath(s *ast.ImportSpec) string {
	p, _ := strconv.Unquote(s.Path.Value)
	return p
}

func covers(pattern, dir string) bool {
	base, all := strings.CutSuffix(pattern, "/...")
	return dir == base || all && strings.HasPrefix(dir, base+"/")
}

func pureFiles(files []source) []source {
	var out []source
	for _, f := range files {
		if slices.ContainsFunc(pure, func(p string) bool { return covers(p, f.dir()) }) && !f.test() {
			out = append(out, f)
		}
	}
	return out
}

func isCall(c *ast.CallExpr, pkg string, names ...string) bool {
	fun := c.Fun
	switch x := fun.(type) { // explicit type arguments
	case *ast.IndexExpr:
		fun = x.X
	case *ast.IndexListExpr:
		fun = x.X
	}
	s, ok := fun.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	x, ok := s.X.(*ast.Ident)
	return ok && x.Name == pkg && slices.Contains(names, s.Sel.Name)
}

// pkg is the non-test files of one pure package.
type pkg struct {
	dir   string
	files []source
}

func packages(files []source) []pkg {
	var ps []pkg
	for _, f := range files {
		i := slices.IndexFunc(ps, func(p pkg) bool { return p.dir == f.dir() })
		if i < 0 {
			ps = append(ps, pkg{dir: f.dir()})
			i = len(ps) - 1
		}
		ps[i].files = append(ps[i].files, f)
	}
	return ps
}

// check types a package as far as it can. What stays unknown is reported by
// whoever asks for its type.
func (p pkg) check() *types.Info {
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}}
	fset := p.files[0].fset // of all: positions of types come from it
	conf := types.Config{Importer: exports(fset), Error: func(error) {}, DisableUnusedImportCheck: true}
	asts := make([]*ast.File, len(p.files))
	for i, f := range p.files {
		asts[i] = f.ast
	}
	_, _ = conf.Check(module+p.dir, fset, asts, info) // errors leave invalid types behind
	return info
}

var exportFiles map[string]string // of the pure packages' dependencies, by import path

// exports imports from the compiler's own export data, which the build of this
// very test run left in the cache.
func exports(fset *token.FileSet) types.Importer {
	if exportFiles == nil {
		exportFiles = map[string]string{}
		out, err := exec.Command("go", "list", "-export", "-deps", "-f", "{{.ImportPath}}={{.Export}}", "./ledger/...", "maps", "slices").Output()
		if err == nil {
			for line := range strings.Lines(string(out)) {
				name, file, _ := strings.Cut(strings.TrimSpace(line), "=")
				exportFiles[name] = file
			}
		}
	}
	return importer.ForCompiler(fset, "gc", func(name string) (io.ReadCloser, error) {
		file, ok := exportFiles[name]
		if !ok || file == "" {
			return nil, fmt.Errorf("no export data of %s", name)
		}
		return os.Open(file)
	})
}
