package ethereum

import (
	"encoding/json"
	"errors"
	"flag"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rlp"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

var recordingsDir = flag.String("recordings", "", "directory with blocks and receipts of public networks")

// TestRecordedBlocks has the adapter download and verify real blocks, and reject altered copies of them.
func TestRecordedBlocks(t *testing.T) {
	if *recordingsDir == "" {
		t.Skip("this test needs recorded blocks: run .ci/full recordings")
	}
	for _, n := range []struct {
		name, kind, id string
		height         uint64
		want           error // errNoReceipt if only the header and the transactions are recorded
	}{
		{"eth", address.KindEVM, "1", 18_500_000, nil},
		{"op", address.KindOP, "10", 154_497_277, nil},
		{"arb", address.KindNitro, "42161", 150_000_000, nil},
		{"basegoerli", address.KindOP, "84531", 1_041_847, nil},
		{"basesepolia", address.KindOP, "84532", 42_348_318, errNoReceipt},
	} {
		t.Run(n.name, func(t *testing.T) {
			r, param := new(recordedBlock), ledger.ChainParam{Name: n.name, Kind: n.kind, CAIP2: "eip155:" + n.id}
			readRecording(t, n.name+".block", &r.block)
			if n.want == nil {
				readRecording(t, n.name+".receipts", &r.receipts)
			}
			if err := r.verify(t, param, n.height); !errors.Is(err, n.want) {
				t.Fatalf("got %v, want %v", err, n.want)
			}
			rejects := func(object map[string]any, field string, value any, reason string) {
				t.Helper()
				original := object[field]
				object[field] = value
				if err := r.verify(t, param, n.height); !errors.Is(err, chains.ErrEndpoint) || !strings.Contains(err.Error(), reason) {
					t.Errorf("with altered %s: got %v, want %q", field, err, reason)
				}
				object[field] = original
			}
			rejects(r.block, "timestamp", "0x1", "differs from the header's hash")
			rejects(r.transaction(0), "input", "0x01", "the transactions have root")
			txs := r.block["transactions"].([]any)
			rejects(r.block, "transactions", txs[:len(txs)-1], "the transactions have root")
			for _, receipt := range r.receipts {
				if logs := receipt["logs"].([]any); len(logs) > 0 {
					rejects(receipt, "status", "0x0", "the receipts do not match")
					rejects(logs[0].(map[string]any), "data", "0x01", "the receipts do not match")
					break
				}
			}
		})
	}
}

func readRecording(t *testing.T, name string, into any) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(*recordingsDir, name))
	if err == nil {
		err = json.Unmarshal(text, into)
	}
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
}

// recordedBlock is a JSON-RPC service that has a single block.
type recordedBlock struct {
	block    map[string]any
	receipts []map[string]any
}

// verify reads the block with a new adapter, whose caches are empty.
func (r *recordedBlock) verify(t *testing.T, param ledger.ChainParam, height uint64) error {
	t.Helper()
	service := rpc.NewServer()
	if err := service.RegisterName("eth", r); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(service)
	defer server.Close()
	c, err := New(Config{URL: server.URL, Chain: param})
	if err != nil {
		t.Fatal(err)
	}
	if c.rollup != nil {
		_, err := c.rollup.block(t.Context(), height, "")
		return err
	}
	b, _, err := c.probeBlocks(t.Context(), height, height)
	if err != nil {
		return err
	}
	return c.probeReceipts(t.Context(), b)
}

func (r *recordedBlock) transaction(i hexutil.Uint) map[string]any {
	return r.block["transactions"].([]any)[i].(map[string]any)
}

func (r *recordedBlock) GetBlockByNumber(string, bool) any { return r.block }
func (r *recordedBlock) GetBlockByHash(string, bool) any   { return r.block }
func (r *recordedBlock) GetBlockReceipts(string) any       { return r.receipts }

// GetRawTransactionByBlockHashAndIndex encodes a rollup's own transaction types, whose bytes the recordings lack.
func (r *recordedBlock) GetRawTransactionByBlockHashAndIndex(_ string, i hexutil.Uint) (hexutil.Bytes, error) {
	tx := r.transaction(i)
	data := func(field string) []byte { return hexutil.MustDecode(tx[field].(string)) }
	number := func(field string) any { return hexutil.MustDecodeBig(tx[field].(string)) }
	var fields []any
	switch tx["type"] {
	case "0x7e": // a deposit of the OP Stack
		fields = []any{data("sourceHash"), data("from"), data("to"), number("mint"), number("value"), number("gas"), tx["isSystemTx"] == true, data("input")}
	case "0x6a": // an internal transaction of Arbitrum
		fields = []any{number("chainId"), data("input")}
	default:
		text, _ := json.Marshal(tx)
		if altered := new(types.Transaction); altered.UnmarshalJSON(text) == nil && altered.Hash().Hex() != tx["hash"] {
			return altered.MarshalBinary()
		}
		return nil, errors.New("the adapter must encode this type itself")
	}
	list, err := rlp.EncodeToBytes(fields)
	return append(data("type"), list...), err
}
