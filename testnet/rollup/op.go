package rollup

import (
	"encoding/binary"
	"math/big"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
)

// The formats and formulas of this file are those of the OP Stack's specifications (specs.optimism.io): deposits,
// and the execution engine and L1 attributes of the upgrades Fjord, Isthmus and Jovian.

const (
	depositType = 0x7E
	// The scalars are chosen by a network's operator. These are of the usual size.
	baseFeeScalar, blobBaseFeeScalar, footprintScalar = 2_269, 1_055_762, 400
	// attributesGas is the gas limit of the L1 attributes transaction, and attributesGasUsed about what it uses.
	attributesGas, attributesGasUsed = 1_000_000, 46_000
	// blocksPerL1Block places the rollup's blocks in the blocks of an imaginary Ethereum.
	blocksPerL1Block = 48
	// signatureBytes is what the oracle adds to the length of an unsigned transaction.
	signatureBytes = 68
)

var (
	depositor      = common.HexToAddress("0xDeaDDEaDDeAdDeAdDEAdDEaddeAddEAdDEAd0001")
	l1Block        = common.HexToAddress("0x4200000000000000000000000000000000000015")
	gasPriceOracle = common.HexToAddress("0x420000000000000000000000000000000000000F")
)

type opRules struct{}

func (opRules) shape(h *types.Header) object {
	// The extra data is version 1, the denominator and elasticity of EIP-1559, and a minimum base fee.
	h.Extra = append([]byte{1, 0, 0, 0, 250, 0, 0, 0, 6}, make([]byte, 8)...)
	// This field holds the storage root of the contract for withdrawals, although the list of withdrawals is empty.
	storageRoot := crypto.Keccak256Hash([]byte("withdrawals"))
	h.WithdrawalsHash, h.RequestsHash, h.ParentBeaconRoot = &storageRoot, &types.EmptyRequestsHash, &common.Hash{}
	h.BlobGasUsed, h.ExcessBlobGas = new(uint64), new(uint64)
	return object{"withdrawals": []any{}}
}

func (opRules) systemTx(h *types.Header, f Fees) *transaction {
	height, be := h.Number.Uint64(), binary.BigEndian
	l1Height, sequence := height/blocksPerL1Block, height%blocksPerL1Block
	l1Hash := crypto.Keccak256(word(l1Height))
	input := slices.Concat(
		[]byte(selector("setL1BlockValuesJovian()")), be.AppendUint32(nil, baseFeeScalar), be.AppendUint32(nil, blobBaseFeeScalar),
		be.AppendUint64(nil, sequence), be.AppendUint64(nil, l1Height*12), be.AppendUint64(nil, l1Height),
		word(f.L1BaseFee), word(f.L1BlobBaseFee), l1Hash, word(0), // The last word identifies the batcher.
		be.AppendUint32(nil, f.OperatorScalar), be.AppendUint64(nil, f.OperatorConstant), be.AppendUint16(nil, footprintScalar),
	)
	source := crypto.Keccak256Hash(word(1), crypto.Keccak256(l1Hash, word(sequence)))
	const mint, value, isSystem, receiptVersion = uint(0), uint(0), false, uint(1)
	tx := newSystemTx(depositType, depositor, l1Block, input, source, depositor, l1Block, mint, value, uint(attributesGas), isSystem, input)
	nonce := hexutil.Uint64(height - 1)
	tx.gasUsed, tx.receiptSuffix = attributesGasUsed, []any{nonce, receiptVersion}
	tx.json.with(object{"sourceHash": source, "mint": "0x0", "gas": hexutil.Uint64(attributesGas), "nonce": nonce, "depositReceiptVersion": "0x1"})
	tx.receipt.with(object{"depositNonce": nonce, "depositReceiptVersion": "0x1"})
	return tx
}

func (r opRules) charge(tx *transaction, h *types.Header, f Fees) {
	size := uint64(len(tx.raw))
	footprint := scaledSize(size) / 1e6 * footprintScalar
	*h.BlobGasUsed += footprint
	tx.extra = r.reserve(len(tx.raw), tx.gasUsed, f)
	tx.receipt.with(object{
		"l1Fee": (*hexutil.Big)(l1Fee(size, f)), "l1GasUsed": hexutil.Uint64(scaledSize(size) * 16 / 1e6),
		"l1GasPrice": hexutil.Uint64(f.L1BaseFee), "l1BlobBaseFee": hexutil.Uint64(f.L1BlobBaseFee),
		"l1BaseFeeScalar": hexutil.Uint64(baseFeeScalar), "l1BlobBaseFeeScalar": hexutil.Uint64(blobBaseFeeScalar),
		"daFootprintGasScalar": hexutil.Uint64(footprintScalar), "blobGasUsed": hexutil.Uint64(footprint),
	})
	if f.OperatorScalar != 0 || f.OperatorConstant != 0 { // A receipt has the fee's parameters, but not its amount.
		tx.receipt.with(object{"operatorFeeScalar": hexutil.Uint64(f.OperatorScalar), "operatorFeeConstant": hexutil.Uint64(f.OperatorConstant)})
	}
}

func (opRules) dataGas(int, Fees) uint64 { return 0 }

func (opRules) reserve(size int, gas uint64, f Fees) *big.Int {
	fee := l1Fee(uint64(size), f)
	return fee.Add(fee, operatorFee(gas, f))
}

// scaledSize estimates the millionths of bytes that a transaction adds to a batch, from its length after FastLZ.
func scaledSize(size uint64) uint64 {
	const perByte, intercept, least = 836_500, 42_585_600, 100_000_000
	return max(perByte*size, least+intercept) - intercept
}

func l1Fee(size uint64, f Fees) *big.Int {
	fee := new(big.Int).Mul(num(16*baseFeeScalar), num(f.L1BaseFee))
	fee.Add(fee, new(big.Int).Mul(num(blobBaseFeeScalar), num(f.L1BlobBaseFee)))
	return fee.Div(fee.Mul(fee, num(scaledSize(size))), num(1e12))
}

func operatorFee(gas uint64, f Fees) *big.Int {
	fee := new(big.Int).Mul(num(gas), num(100*uint64(f.OperatorScalar)))
	return fee.Add(fee, num(f.OperatorConstant))
}

// callOracle answers a call to the GasPriceOracle contract.
func callOracle(input []byte, f Fees) (hexutil.Bytes, error) {
	argument, ok := wordAt(input, 0)
	switch {
	case len(input) < 4:
	case string(input[:4]) == selector("isJovian()"):
		return word(1), nil
	case ok && string(input[:4]) == selector("getOperatorFee(uint256)"):
		return common.BigToHash(operatorFee(argument, f)).Bytes(), nil
	case ok && string(input[:4]) == selector("getL1FeeUpperBound(uint256)"):
		size := argument + signatureBytes
		return common.BigToHash(l1Fee(size+size/255+16, f)).Bytes(), nil
	}
	return nil, errReverted
}
