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

// rooms is the table behind docs/contribute/architecture.md: what of ours each package's own code may
// import. An entry speaks for the folders below it that have none themselves;
// "x/..." means x and everything below.
var rooms = []struct {
	dir  string
	may  []string
	why  string
	from []string // who alone may import it; nil: whose own row says so
}{
	{"ledger/fixed", nil, "checked arithmetic is the floor of everything", nil},
	{"ledger/address", []string{"internal/iccert"}, "addresses and signatures are pure functions of bytes", nil},
	{"ledger/address/typed", []string{"ledger/address"}, "what people type is made canonical before the ledger sees it: the ledger asks nobody what was meant", nil},
	{"internal/iccert", nil, "the ledger and the chain adapter verify certificates alike, so it knows neither", nil},
	{"internal/iccert/iccerttest", []string{"internal/iccert"}, "what issues test signatures must not share the ledger's reading of them", nil},
	{"internal/alloctest", nil, "it measures the decoders of any package", nil},
	{"internal/bounded", nil, "what guards a decoder knows nothing of what is decoded", nil},
	{"internal/cborshape", nil, "its result depends only on bytes and a type", nil},
	{"internal/memlimit", nil, "what watches the heap knows nothing of snapshots", nil},
	{"internal/atomicfile", nil, "what replaces files knows nothing of their contents", nil},
	{"internal/background", nil, "it awaits the goroutines of tests in any package", nil},
	{"internal/mishap", nil, "what injects faults into a node knows nothing of it", []string{"consensus/raftlog", "node", "testnet/chaos", "cmd"}},
	{"internal/redact", nil, "what removes secrets from a text knows nothing of what they open", nil},
	{"internal/userfile", []string{"internal/bounded", "ledger/address/typed"}, "what reads people's files knows nothing of what they configure", nil},
	{"internal/signrules", []string{"chains", "ledger", "tss"}, "the node and the simulator share these rules, so they depend on neither", []string{"node", "testnet/sim"}},
	{"internal/signtime", nil, "real and modeled sessions share these timeouts", []string{"tss", "node"}},
	{"internal/series", nil, "it tells tests how long to run", nil},
	{"internal/testsig", []string{"ledger"}, "only test fixtures may skip the verification of a signature", nil},
	{"internal/ledgerdriver", []string{"ledger", "ledger/address", "ledger/escrow", "ledger/fixed"}, "its keys are public and it can skip signatures, so only simulated clusters may use it", []string{fixture, "node/api/apitest", "node/plan/plantest", "cmd/coffer/internal/stress"}},
	{"internal/tablegen", nil, "it writes source text", nil},
	{"ledger/internal/storage", []string{"internal/cborshape"}, "tables store values without knowing what they mean", nil},
	{"ledger/internal/core", append(below(), "ledger/escrow"), "what all subjects share cannot depend on one of them", nil},
	{"ledger/internal/accounts", below("core"), "proofs and lending share the account record", nil},
	{"ledger/internal/proofs", below("core", "accounts"), "a proof is verified without a state", nil},
	{"ledger/internal/batches", below("core"), "key ceremonies and payouts share the batch record", nil},
	{"ledger/internal/committee", below("core", "batches"), "who signs does not depend on anyone's balance", nil},
	{"ledger/internal/custody", below("core", "batches", "committee"), "what the cluster holds does not depend on whom it is owed to", nil},
	{"ledger/internal/lending", below("core", "accounts", "proofs"), "lending must not touch a batch, a coin or a key", nil},
	{"ledger/internal/payouts", below("core", "accounts", "batches", "committee", "custody", "lending"), "rules that also concern loans or votes belong to package ledger", nil},
	{"ledger/internal/escrows", append(below("core", "accounts", "batches", "committee", "custody", "lending", "payouts"), "ledger/escrow"), "escrow loans build on lending and payouts, which know only their collateral", nil},
	{"ledger/escrow", below(), "clients and guardians compute an escrow without a state", nil},
	{"ledger/internal/testhook", below("core", "lending", "payouts"), "package ledger sets it, so it cannot import that package", nil},
	{"ledger/aging", []string{"ledger", "ledger/fixed", "ledger/address", "ledger/internal/..."}, "it writes states that no log leads to", []string{"testnet/internal/bench"}},
	{"ledger/internal/transcript", nil, "it is copied into the source tree of a release", nil},
	{"ledger/recorded/internal/replay", []string{"ledger", "ledger/internal/transcript"}, "it is built against the ledger of a release", nil},
	{"ledger", []string{"internal/cborshape", "ledger/fixed", "ledger/address", "ledger/escrow", "ledger/internal/..."}, "a replica that asked another room would decide by something that is not in the log", nil},
	{"consensus/raftlog", []string{"internal/mishap"}, "a log store stores bytes and must not know what they mean", nil},
	{"consensus/raftbench", []string{"consensus/raftlog"}, "raft alone is measured without what is built on it", []string{"testnet"}},
	{"consensus/malice", nil, "a leader that lies rewrites raft's requests and knows nothing above them", []string{"consensus", "node", "testnet/traitor"}},
	{"consensus", []string{"internal/memlimit", "ledger/...", "consensus/..."}, "ordering must not know chains, KeyShares or transports, so that raft can be replaced", nil},
	{"tss/keystore", nil, "what holds KeyShares stays small enough to be read whole", nil},
	{"tss/child", nil, "what starts and kills processes knows nothing of keys or sessions", []string{"tss"}},
	{"tss", []string{"tss/...", "internal/signtime"}, "a session is given everything in its request: whoever reads tss need not read the ledger", nil},
	{"chains/internal", []string{"chains", "chains/internal/...", "internal/redact", "ledger/..."}, "what adapters share knows no adapter", nil},
	{"chains/bitcoin", []string{"internal/bounded", "chains", "chains/internal/...", "ledger/..."}, "an adapter that imported another could not be added or dropped alone", nil},
	{"chains/ethereum", []string{"internal/bounded", "chains", "chains/internal/...", "ledger/..."}, "an adapter that imported another could not be added or dropped alone", nil},
	{"chains/solana", []string{"internal/bounded", "chains", "chains/internal/...", "ledger/..."}, "an adapter that imported another could not be added or dropped alone", nil},
	{"chains/icp", []string{"chains", "chains/icp/...", "chains/internal/...", "ledger/..."}, "an adapter that imported another could not be added or dropped alone", nil},
	{"chains/icp/wire", []string{"internal/cborshape", "internal/iccert"}, "what encodes and verifies knows neither ledgers nor payments", nil},
	{"chains/chaintest", []string{"chains", "chains/internal/...", "ledger/..."}, "the contract must not favour one adapter", nil},
	{"chains", []string{"ledger/..."}, "the interface belongs to no adapter, session or node", nil},
	{"node/p2p", nil, "transport carries bytes: it must not be able to act on them", nil},
	{"node/venues", []string{"internal/redact", "ledger/fixed", "node/secret"}, "a market is asked for a price: what is done with it is none of its business", nil},
	{"node/genesischeck", []string{"ledger/...", "node/p2p"}, "a genesis and a vote are checked alike, without a node or a network", nil},
	{"node/loopback", nil, "what is this machine depends on nothing of ours", nil},
	{"node/internal/localsocket", nil, "what opens a socket knows nothing of what is said over it", nil},
	{"node/secret", []string{"internal/userfile"}, "what reads secrets knows nothing of what they open", nil},
	{"node/internal/admission", nil, "what limits callers knows nothing of what they ask for", nil},
	{"node/internal/logarchive", []string{"ledger", "node/internal/admission", "node/secret"}, "guardians share it with nodes, so it depends on neither", nil},
	{"node/internal/journal", []string{"internal/memlimit", "ledger", "node/internal/archive", "node/internal/datadir", "node/internal/logarchive", "node/internal/objectstore", "tss/keystore"}, "a journal is read without a node or its Raft log", nil},
	{"node/internal/datadir", []string{"ledger", "tss/keystore"}, "the running node and the offline tools share it, so it depends on neither", nil},
	{"node/internal/datadir/datadirtest", []string{"ledger", "node/internal/datadir", "node/plan/plantest", "tss/..."}, "the tests of package node use it, so it cannot import that package", nil},
	{"node/internal/keybackup", []string{"ledger", "node/internal/datadir", "node/internal/tomlfile", "node/p2p", "tss", "tss/keystore"}, "a backup is verified, restored and drilled without a node or a log", nil},
	{"node/internal/polling", []string{"chains", "ledger/..."}, "a schedule is tested with a virtual clock, so it knows no node and no adapter", nil},
	{"node/internal/recovery", []string{"consensus", "consensus/raftlog", "ledger", "node/history", "node/internal/datadir", "node/internal/journal", "node/internal/logarchive", "node/internal/meeting", "node/p2p", "tss/keystore"}, "recovery works on a stopped node, without its workers", nil},
	{"node/internal/meeting", []string{"ledger", "node/p2p"}, "it carries the messages of operators' commands without knowing their meaning", nil},
	{"node/internal/peerstatus", []string{"chains", "ledger", "node/api/client", "node/internal/config", "node/p2p"}, "what peers claim is only displayed, so it cannot reach consensus or the workers", nil},
	{"node/internal/metrics", []string{"chains", "consensus", "tss"}, "workers count their events here, so it knows no worker", nil},
	{"node/internal/worker", []string{"chains", "ledger", "node/internal/metrics", "node/p2p"}, "all workers share it, so it knows none of them", nil},
	{"node/internal/worker/workertest", []string{"chains", "ledger", "node/internal/adapters", "node/internal/metrics", "node/internal/worker", "node/p2p", "node/plan/plantest", "tss/keystore"}, "the tests of all workers use it, so it knows none of them", nil},
	{"node/internal/policy", []string{"ledger/...", "node/secret"}, "an operator's own rules can delay a payment, but have no means to make one", nil},
	{"node/internal/signing", []string{"chains", "consensus", "internal/mishap", "internal/signrules", "ledger/...", "node/api", "node/api/client", "node/internal/failedsets", "node/internal/policy", "node/internal/worker", "node/p2p", "node/plan", "tss", "tss/keystore"}, "the code that releases money sees neither the configuration nor the other workers", nil},
	{"node/internal/observing", []string{"chains", "consensus", "ledger/...", "node/api", "node/api/client", "node/internal/adapters", "node/internal/config", "node/internal/metrics", "node/internal/policy", "node/internal/polling", "node/internal/worker", "node/p2p", "node/plan", "node/venues", "tss/keystore"}, "what reports the outside world cannot start a signing session", nil},
	{"node/internal/tomlfile", []string{"internal/userfile", "ledger/address/typed"}, "what decodes a file knows nothing of what it configures", nil},
	{"node/internal/archive", []string{"internal/atomicfile", "ledger"}, "what keeps finished records cannot change the ledger, and is handed its peers", nil},
	{"node/history", []string{"ledger", "node/internal/admission"}, "what remembers results can neither make nor ask for any", nil},
	{"node/internal/webhook", nil, "what signs a webhook knows nothing of its contents", nil},
	{"node/internal/objectstore", []string{"internal/atomicfile", "internal/redact", "ledger/address/typed", "node/loopback", "node/secret"}, "a store knows nothing of what its objects contain", nil},
	{"node/alert", []string{"ledger/...", "node/history", "node/internal/webhook", "node/loopback", "node/secret"}, "what posts to addresses outside must not be able to reach KeyShares, peers or the log", nil},
	{"node/internal/adapters", []string{"chains/...", "ledger"}, "nodes and guardians open a chain with the same code, so it depends on neither", nil},
	{"node/guardian", []string{"internal/bounded", "internal/memlimit", "chains", "chains/bitcoin", "internal/userfile", "ledger/...", "node/guardian/internal/compensation", "node/guardian/internal/cosign", "node/internal/adapters", "node/internal/admission", "node/internal/logarchive", "node/plan", "node/secret", "node/venues", "web"}, "whoever judges the members has nothing of theirs but their books", []string{"cmd", "testnet"}},
	{"node/guardian/internal/compensation", []string{"internal/bounded", "ledger/..."}, "what guardians pay is decided without I/O", nil},
	{"node/guardian/internal/cosign", []string{"ledger/..."}, "what an escrow guardian signs is decided without I/O", nil},
	{"node/plan", []string{"chains", "ledger/..."}, "a plan asks nobody: whoever plans alike, a simulated member too, needs no node", []string{"node", "testnet", "consensus/internal/accidents", "internal/signrules"}},
	{"node/api", []string{"internal/bounded", "internal/userfile", "ledger/...", "node/api/...", "node/history", "node/internal/admission", "node/internal/archive", "node/internal/localsocket", "node/internal/logarchive", "node/internal/webhook", "node/loopback", "node/secret", "sdk"}, "the API declares the small interfaces it needs, so that it can be tested without a cluster", nil},
	{"sdk", nil, "what builders read is one text, wherever they find it", []string{"node"}},
	{"web", nil, "what a page may load and reach is decided in one place, which knows no node", []string{"node", "testnet", "cmd"}},
	{"node", []string{"node/...", "consensus/...", "tss/...", "chains/...", "internal/mishap", "internal/redact", "internal/signrules", "ledger/...", "web"}, "composition: every room meets here and nowhere else", []string{"node", "cmd", "testnet"}},
	{"testnet", []string{"testnet/...", "node/...", "consensus/...", "tss/...", "chains/...", "internal/mishap", "internal/signrules", "ledger/...", "web"}, "tools for trying things must never be under what runs in earnest", []string{"cmd", "testnet", "ledger/recorded"}},
	{"testnet/ethnode", nil, "it is built from its one file and our go.mod, where nothing else of ours is", nil},
	{"testnet/icpnode", []string{"chains/icp/wire", "ledger/address"}, "a network that knew its clients would prove them right", []string{"testnet", "cmd", "chains", "node"}},
	{"testnet/solana", []string{"testnet/internal/chainrpc"}, "a chain's node serves the tests of its adapter, and knows none", []string{"testnet", "cmd", "chains", "node"}},
	{"testnet/unit", nil, "what confines a process serves the tests of whoever runs processes, and knows none", []string{"testnet", "cmd", "node", "tss"}},
	{"testnet/rpcproxy", nil, "a node that misbehaves serves the tests of every adapter, and knows none", []string{"testnet", "cmd", "chains", "node"}},
	{"testnet/rollup", nil, "a network that knew its adapter would prove it right", []string{"testnet", "cmd", "chains", "node"}},
	{"cmd", []string{"internal/bounded", "cmd/...", "internal/mishap", "internal/userfile", "testnet/...", "node/...", "tss/...", "ledger/...", "web"}, "flags, config and exit codes, no logic", []string{"cmd"}},
}

// below lists what a subject of the ledger may import: the leaves, and the named subjects.
func below(subjects ...string) []string {
	may := []string{"ledger/fixed", "ledger/address", "ledger/internal/storage"}
	for _, s := range subjects {
		may = append(may, "ledger/internal/"+s)
	}
	return may
}

// libraries of others that only some packages may import. Tests count too,
// unless the package of the test is named in tests.
var libraries = []struct {
	prefix string
	only   []string
	tests  []string
	why    string
}{
	{"github.com/hashicorp/raft", []string{"consensus", "consensus/malice", "consensus/raftbench", "consensus/raftlog", "node/p2p"}, []string{"consensus/internal/accidents"}, "the engine below the log can change only while nobody else sees its types (spec: consensus §11)"},
	{"github.com/libp2p/go-libp2p", []string{"node/p2p"}, nil, "one host, one allow-list"},
	{"github.com/bnb-chain/tss-lib/v2/ecdsa/keygen", []string{"tss", "tss/preparams", "tss/tsstest", "node", "testnet/internal/bench"}, nil, "pre-parameters pass from their maker to the keystore through the node, and through the benchmark"},
	{"github.com/bnb-chain/tss-lib", []string{"tss", "tss/preparams", "tss/tsstest"}, nil, "nothing reaches the library around the guard"},
	{"github.com/dgraph-io/badger", []string{"consensus/raftlog", "tss/keystore"}, []string{"consensus"}, "two stores with two promises about the disk"},
	{"github.com/ethereum/go-ethereum", []string{"chains/ethereum", "testnet", "testnet/chaos", "testnet/ethnode", "testnet/internal/bench", "testnet/internal/demo", "testnet/rollup"}, []string{"testnet/cluster"}, "its signature code differs with cgo, and it is slow to link: one adapter and the testnet's own node"},
	{"github.com/holiman/uint256", []string{"ledger/fixed"}, []string{"chains/ethereum"}, "unchecked 256-bit arithmetic wraps"},
	{"filippo.io/age", []string{"node", "node/internal/datadir/datadirtest", "node/internal/config", "node/internal/keeping", "node/internal/keybackup", "cmd/coffer/internal/operation", "testnet"}, []string{"testnet/cluster"}, "backups alone: the keystore has its own form"},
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
	"own imports":  ownImports,
	"who imports":  whoImports,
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
		{"own imports", "ledger/x.go", `import "~/chains"`, 1},
		{"own imports", "ledger/x.go", `import "~/ledger/fixed"`, 0},
		{"own imports", "ledger/x.go", `import "~/ledger/address/typed"`, 1},
		{"own imports", "ledger/fixed/x.go", `import "~/ledger"`, 1},
		{"own imports", "ledger/address/x.go", `import "~/ledger/fixed"`, 1},
		{"own imports", "consensus/x.go", `import "~/tss"`, 1},
		{"own imports", "consensus/x.go", `import "~/consensus/raftlog"`, 0},
		{"own imports", "consensus/raftlog/x.go", `import "~/ledger"`, 1},
		{"own imports", "tss/x.go", `import "~/ledger"`, 1},
		{"own imports", "tss/preparams/x.go", `import "~/ledger/fixed"`, 1},
		{"own imports", "tss/keystore/x.go", `import "~/tss"`, 1},
		{"own imports", "chains/bitcoin/x.go", `import "~/chains/ethereum"`, 1},
		{"own imports", "chains/bitcoin/x.go", `import "~/chains/internal/follow"`, 0},
		{"own imports", "chains/internal/follow/x.go", `import "~/chains/bitcoin"`, 1},
		{"own imports", "chains/x.go", `import "~/node"`, 1},
		{"own imports", "node/p2p/x.go", `import "~/ledger"`, 1},
		{"own imports", "node/api/client/x.go", `import "~/consensus"`, 1},
		{"own imports", "node/x.go", `import "~/testnet"`, 1},
		{"own imports", "elsewhere/x.go", `import "fmt"`, 1},
		{"who imports", "consensus/x_test.go", `import "~/node"`, 1},
		{"who imports", "consensus/x_test.go", `import "~/node/p2p"`, 0},
		{"who imports", "node/api/x.go", `import "~/internal/ledgerdriver"`, 1},
		{"who imports", "node/x_test.go", `import "~/testnet"`, 1},
		{"who imports", "chains/bitcoin/x_test.go", `import "~/chains/ethereum"`, 1},
		{"who imports", "chains/bitcoin/x_test.go", `import "~/testnet"`, 1},
		{"who imports", "chains/bitcoin/x_test.go", `import "~/testnet/rpcproxy"`, 0},
		{"own imports", "chains/bitcoin/x.go", `import "~/testnet/rpcproxy"`, 1},
		{"own imports", "testnet/rpcproxy/x.go", `import "~/chains"`, 1},
		{"who imports", "testnet/sim/x.go", `import ("~/node"; "~/testnet")`, 0},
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
		{"chain names", "node/internal/config/chains.go", `func f(chain string) bool { return chain == ledger.Solana }`, 0},
		{"chain names", "ledger/internal/payouts/x.go", `func f(chain string) bool { return chain == core.Solana }`, 1},
		{"own imports", "ledger/internal/lending/x.go", `import ("~/ledger/internal/payouts"; "~/ledger/internal/batches"; "~/ledger")`, 3},
		{"own imports", "ledger/internal/payouts/x.go", `import "~/ledger/internal/lending"`, 0},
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

// ownImports: a package's own code imports of ours only what its row allows.
func ownImports(files []source) []violation {
	var vs []violation
	for _, f := range files {
		if f.test() {
			continue
		}
		i := roomOf(f.dir())
		if i < 0 {
			if f.dir() != "." {
				vs = append(vs, violation{"own imports", f.path, "is in no room of the table", "what has no row has no rules"})
			}
			continue
		}
		r := rooms[i]
		for _, imp := range f.ast.Imports {
			ours, ok := strings.CutPrefix(importPath(imp), module)
			if ours == "internal/atomicfile" && !covers("ledger/...", f.dir()) { // Every package that may write files uses it.
				continue
			}
			if ours == "internal/testsig" && (f.dir() == "node/api/apitest" || f.dir() == "node/plan/plantest") { // These are test fixtures.
				continue
			}
			if ours == "internal/ledgerdriver" { // Its own row lists its importers, which whoImports checks.
				continue
			}
			if ours == fixture {
				vs = append(vs, violation{"own imports", f.at(imp), r.dir + " imports " + ours, "only tests may import the ledger's fixture"})
			}
			if ok && ours != f.dir() && !slices.ContainsFunc(r.may, func(m string) bool { return covers(m, ours) }) {
				vs = append(vs, violation{"own imports", f.at(imp), r.dir + " imports " + ours, r.why})
			}
		}
	}
	return vs
}

// whoImports: some rooms are imported by few, tests included, and no adapter
// by another.
func whoImports(files []source) []violation {
	var vs []violation
	for _, f := range files {
		for _, imp := range f.ast.Imports {
			ours, ok := strings.CutPrefix(importPath(imp), module)
			if !ok {
				continue
			}
			i := roomOf(ours)
			if i < 0 || ours == f.dir() {
				continue
			}
			r := rooms[i]
			if ours == "internal/ledgerdriver" && f.test() { // No program contains a test.
				continue
			}
			if r.from != nil && f.dir() != "." && !slices.ContainsFunc(r.from, func(m string) bool { return covers(m+"/...", f.dir()) }) {
				vs = append(vs, violation{"who imports", f.at(imp), f.dir() + " imports " + ours, r.why})
			}
			if adapter(ours) != "" && adapter(f.dir()) != "" && adapter(ours) != adapter(f.dir()) {
				vs = append(vs, violation{"who imports", f.at(imp), f.dir() + " imports " + ours, r.why})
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
	chainNeutral = []string{"ledger", "node", "node/plan", "node/api", "internal/signrules", "node/internal/adapters", "node/internal/config", "node/internal/keeping", "node/internal/metrics", "node/internal/observing", "node/internal/policy", "node/internal/signing", "node/internal/worker"}
	registers    = []string{"ledger/internal/core/genesis_check.go", "ledger/exports.go", "node/internal/adapters/adapters.go", "node/internal/config/chains.go", "node/internal/config/model.go"}
)

// bitcoinNames are the constants that stand for Bitcoin alone. Beside the registers, only the files about bonds and
// escrows may name them, and those in bitcoinOnly.
var (
	bitcoinNames = []string{"Bitcoin", "ChainBTC", "NamespaceBitcoin", "BitcoinDust", "BtcAsset", `"btc"`, `"ltc"`}
	bitcoinOnly  = map[string]string{
		"ledger/certified_state.go":               "guardians pay claims from their bonds",
		"ledger/settlement.go":                    "guardians pay claims from their bonds",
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
	return bitcoinOnly[f.path] != "" || strings.Contains(f.path, "bond") || strings.Contains(f.path, "escrow")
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

// roomOf is the row that speaks for a folder: the longest that it is or is below.
func roomOf(dir string) int {
	best := -1
	for i, r := range rooms {
		if covers(r.dir+"/...", dir) && (best < 0 || len(rooms[best].dir) < len(r.dir)) {
			best = i
		}
	}
	return best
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
