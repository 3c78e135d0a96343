package rollup

import (
	"context"
	"encoding/binary"
	"math/big"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
)

// The formats of this file are those of Arbitrum's documentation (docs.arbitrum.io) and of Nitro's source.

const (
	internalType = 0x6A
	arbOSVersion = 51
	// envelopeBytes is what an estimate assumes for a transaction beside its data.
	envelopeBytes = 125
)

var (
	arbOS         = common.HexToAddress("0xA4b05")
	nodeInterface = common.HexToAddress("0xC8")
)

type nitroRules struct{ chainID *big.Int }

func l1HeightOf(h *types.Header) uint64 { return h.Number.Uint64() / blocksPerL1Block }

// shape leaves a header with London's fields. The extra data is the root of the messages sent to Ethereum. The mix
// digest holds their number, Ethereum's height and the version of ArbOS.
func (nitroRules) shape(h *types.Header) object {
	h.WithdrawalsHash, h.BlobGasUsed, h.ExcessBlobGas, h.ParentBeaconRoot, h.RequestsHash = nil, nil, nil, nil, nil
	h.Difficulty, h.GasLimit, h.Nonce, h.Extra, h.MixDigest = num(1), 1<<50, types.EncodeNonce(1), word(0), common.Hash{}
	binary.BigEndian.PutUint64(h.MixDigest[8:], l1HeightOf(h))
	binary.BigEndian.PutUint64(h.MixDigest[16:], arbOSVersion)
	return object{"l1BlockNumber": hexutil.Uint64(l1HeightOf(h)), "sendCount": "0x0", "sendRoot": common.Hash{}}
}

func (r nitroRules) systemTx(h *types.Header, _ Fees) *transaction {
	input := slices.Concat([]byte(selector("startBlock(uint256,uint64,uint64,uint64)")), word(0), word(l1HeightOf(h)), word(h.Number.Uint64()), word(0))
	tx := newSystemTx(internalType, arbOS, arbOS, input, r.chainID, input)
	tx.json["chainId"] = (*hexutil.Big)(r.chainID)
	tx.receipt.with(object{"gasUsedForL1": "0x0", "l1BlockNumber": hexutil.Uint64(l1HeightOf(h)), "effectiveGasPrice": (*hexutil.Big)(h.BaseFee)})
	return tx
}

func (r nitroRules) charge(tx *transaction, h *types.Header, f Fees) {
	data := min(r.dataGas(len(tx.raw), f), tx.gas)
	added := min(data, tx.gas-tx.gasUsed) // An execution that burns all gas has burned the data's share too.
	tx.gasUsed += added
	tx.extra = new(big.Int).Mul(num(added), tx.price)
	tx.receipt.with(object{"gasUsedForL1": hexutil.Uint64(data), "l1BlockNumber": hexutil.Uint64(l1HeightOf(h)), "timeboosted": false})
}

func (nitroRules) dataGas(size int, f Fees) uint64 { return uint64(size) * f.GasPerByte }

func (nitroRules) reserve(int, uint64, Fees) *big.Int { return new(big.Int) }

// estimateDataGas returns the data's share of an estimate, which Nitro pads by a tenth.
func (p *Proxy) estimateDataGas(dataBytes int, height uint64) uint64 {
	return p.rules.dataGas(dataBytes+envelopeBytes, p.feesAt(height)) * 11 / 10
}

// callNodeInterface answers a call to the virtual contract NodeInterface. Both of its supported functions take a
// recipient, a flag for the creation of a contract, and the transaction's data.
func (p *Proxy) callNodeInterface(ctx context.Context, c call, height uint64) (hexutil.Bytes, error) {
	input := c.input()
	creates, _ := wordAt(input, 32)
	offset, _ := wordAt(input, 64)
	length, ok := wordAt(input, offset)
	if !ok || offset < 96 || uint64(len(input)) < 4+offset+32+length {
		return nil, errReverted
	}
	var h types.Header
	if err := p.node.CallContext(ctx, &h, "eth_getBlockByNumber", hexutil.Uint64(height), false); err != nil {
		return nil, err
	}
	l1Price := new(big.Int).Mul(h.BaseFee, num(p.feesAt(height).GasPerByte))
	answer := slices.Concat(word(p.estimateDataGas(int(length), height)), common.BigToHash(h.BaseFee).Bytes(), common.BigToHash(l1Price.Rsh(l1Price, 4)).Bytes())
	switch string(input[:4]) {
	case selector("gasEstimateL1Component(address,bool,bytes)"):
		return answer, nil
	case selector("gasEstimateComponents(address,bool,bytes)"):
		inner := call{fields: object{"from": c.fields["from"], "value": c.fields["value"]}, Input: input[4+offset+32:][:length]}
		if inner.fields["input"] = inner.Input; creates == 0 {
			inner.fields["to"] = common.BytesToAddress(input[4:36])
		}
		total, err := p.estimate(ctx, inner, height, nil)
		return append(word(uint64(total)), answer...), err
	}
	return nil, errReverted
}
