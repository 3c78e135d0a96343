package ethereum

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/crypto"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/erc20"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const (
	// gasPriceOracle is the OP Stack's contract for fee estimates. nodeInterface is Arbitrum's, which exists only in calls.
	gasPriceOracle = "0x420000000000000000000000000000000000000F"
	nodeInterface  = "0x00000000000000000000000000000000000000C8"

	// largestUnsigned is the size of an unsigned token transfer in which every number has its greatest length.
	largestUnsigned = 140
)

// cost returns what a transaction took from its sender beside its value. On Arbitrum, the gas includes the data fee.
func (r *rollup) cost(h header, fees *receipt) (fixed.Int, error) {
	gas, err := cost(fees)
	if err != nil || r.param.Kind != address.KindOP {
		return gas, err
	}
	if fees.L1Fee == nil {
		return fixed.Int{}, fmt.Errorf("%w: receipt without an L1 fee", chains.ErrEndpoint)
	}
	wei := new(big.Int).SetBytes(gas.Bytes())
	wei.Add(wei, fees.L1Fee.ToInt())
	if fees.OperatorFeeScalar != nil { // A receipt has no operator fee if both of its parameters are zero.
		scaled := new(big.Int).Mul(new(big.Int).SetUint64(fees.gasUsed), fees.OperatorFeeScalar.ToInt())
		// The Jovian upgrade changed the formula, and raised the version of the header's extra data from 0.
		if extra := h.full.Extra; len(extra) == 9 && extra[0] == 0 {
			wei.Add(wei, scaled.Div(scaled, big.NewInt(1_000_000)))
		} else {
			wei.Add(wei, scaled.Mul(scaled, big.NewInt(100)))
		}
	}
	if fees.OperatorFeeConstant != nil {
		wei.Add(wei, fees.OperatorFeeConstant.ToInt())
	}
	return fixed.FromBytes(wei.Bytes())
}

// feeReport returns the current fees, or nil if the endpoint refuses to tell a part of them.
func (r *rollup) feeReport(ctx context.Context, latest header) (*ledger.FeeReport, error) {
	var tip *hexutil.Uint64
	err := transport(r.rpc.CallContext(ctx, &tip, "eth_maxPriorityFeePerGas"))
	var data uint64
	if err == nil {
		data, err = r.dataFee(ctx)
	}
	switch {
	case errors.Is(err, chains.ErrTransport):
		return nil, err
	case err != nil || tip == nil:
		return nil, nil
	}
	return &ledger.FeeReport{Chain: r.name, Rate: latest.BaseFee, Tip: uint64(*tip), Data: data}, nil
}

// dataFee returns ledger.FeeReport.Data.
func (r *rollup) dataFee(ctx context.Context) (uint64, error) {
	if r.param.Kind == address.KindNitro {
		// The fee depends on the compressed size, and hashes do not compress.
		noise := slices.Concat(crypto.Keccak256([]byte{1}), crypto.Keccak256([]byte{2}), crypto.Keccak256([]byte{3}))
		return r.dataGas(ctx, common.BytesToAddress(noise), noise[:erc20.CallSize])
	}
	l1, err := r.callNumber(ctx, gasPriceOracle, "getL1FeeUpperBound(uint256)", abiWord(largestUnsigned))
	if err != nil {
		return 0, err
	}
	operator, err := r.callNumber(ctx, gasPriceOracle, "getOperatorFee(uint256)", abiWord(ledger.ReturnGas))
	if reverts(err) { // The function came with the Isthmus upgrade, as did the fee.
		return l1, nil
	}
	return l1 + operator, err
}

// dataGas returns the gas that Arbitrum now charges for publishing a transaction.
func (r *rollup) dataGas(ctx context.Context, to common.Address, data []byte) (uint64, error) {
	const dataOffset = 3 * 32
	return r.callNumber(ctx, nodeInterface, "gasEstimateL1Component(address,bool,bytes)",
		common.LeftPadBytes(to[:], 32), abiWord(0), abiWord(dataOffset), abiWord(len(data)), common.RightPadBytes(data, (len(data)+31)/32*32))
}

func abiWord(n int) []byte { return common.BigToHash(big.NewInt(int64(n))).Bytes() }

// callNumber calls a function at the latest block, and returns the first word of its result, which must be below 2⁶³.
func (r *rollup) callNumber(ctx context.Context, contract, function string, arguments ...[]byte) (uint64, error) {
	data := append(crypto.Keccak256([]byte(function))[:4], slices.Concat(arguments...)...)
	var result hexutil.Bytes
	if err := r.rpc.CallContext(ctx, &result, "eth_call", map[string]any{"to": contract, "data": hexutil.Bytes(data)}, "latest"); err != nil {
		return 0, transport(err)
	}
	n := new(big.Int).SetBytes(result[:min(len(result), 32)])
	if len(result) < 32 || !n.IsInt64() {
		return 0, fmt.Errorf("%w: %s returned no plausible number", chains.ErrEndpoint, function)
	}
	return n.Uint64(), nil
}

// executionGas removes Arbitrum's data fee from an estimate, because the ledger adds its own reserve for it.
func (c *Chain) executionGas(ctx context.Context, ask ledger.GasAsk, estimate uint64) (uint64, error) {
	if c.param.Kind != address.KindNitro || estimate == 0 {
		return estimate, nil
	}
	data, err := c.rollup.dataGas(ctx, common.HexToAddress(ask.To), ask.Data)
	return max(estimate-min(estimate, data), minGas), err
}

// estimateKey identifies one request for an estimate.
type estimateKey struct {
	of     string
	millis uint64
}

// gasReports estimates each transaction once between two surveys.
func (r *rollup) gasReports(ctx context.Context, asks map[string]ledger.GasAsk) (reports []ledger.GasReport, err error) {
	unknown := maps.Clone(asks)
	maps.DeleteFunc(unknown, func(of string, ask ledger.GasAsk) bool {
		_, known := r.estimated[estimateKey{of, ask.Millis}]
		return known
	})
	fresh, err := r.estimates(ctx, unknown)
	if err != nil {
		return nil, err
	}
	if r.estimated == nil {
		r.estimated = map[estimateKey]*ledger.GasReport{}
	}
	for of, ask := range unknown {
		r.estimated[estimateKey{of, ask.Millis}] = nil
	}
	for _, report := range fresh {
		ask := asks[report.Of]
		if report.Gas, err = r.executionGas(ctx, ask, report.Gas); err == nil {
			r.estimated[estimateKey{report.Of, ask.Millis}] = &report
		}
	}
	for _, of := range slices.Sorted(maps.Keys(asks)) {
		if report := r.estimated[estimateKey{of, asks[of].Millis}]; report != nil {
			reports = append(reports, *report)
		}
	}
	return reports, nil
}
