package testnet

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	_ "embed"
	"errors"
	"fmt"
	"math/big"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/accounts/abi"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/ethclient"

	"github.com/coffer-network/coffer/testnet/host"
)

// TokenABI is the interface of the test token, whose source is in token/.
//
//go:embed token/TestUSDT.abi.json
var TokenABI string

// tokenCode is the compiled constructor, in hex; token/check.sh proves that it belongs to the source.
//
//go:embed token/TestUSDT.bin
var tokenCode string

const (
	// EthChainID is the dev chain's, eip155:1337 (spec: chains).
	EthChainID = 1337
	// EthBlockEvery: finality moves each 32 blocks, so every 8 s (spec: chains).
	EthBlockEvery = 250 * time.Millisecond

	// TokenDecimals are USDT's.
	TokenDecimals = 6

	tokenDeployGas   = 8_000_000 // a byte of code costs 1,530
	tokenTransferGas = 400_000   // a new holder costs 100,000 of it
	etherTransferGas = 400_000   // a new account costs 200,000, and the receiver may be a contract

	// faucetTip in wei is above the testnet's floor of 1 gwei, so that funding never queues behind payouts.
	faucetTip = 2_000_000_000

	inclusionTimeout = host.StallLimit
	inclusionPoll    = 50 * time.Millisecond
)

// EthereumConfig describes the testnet's Ethereum node.
type EthereumConfig struct {
	Dir     string // the testnet's directory: the chain lies in Dir/ethereum, the log in Dir/logs
	Program string // from FindEthNode
	Port    int
	Every   time.Duration // time between blocks; 0: EthBlockEvery
}

// Ethereum is the running node, its faucet and the test token. Its methods may be called concurrently.
type Ethereum struct {
	*host.Proc
	chain  evmChain
	url    string
	client *ethclient.Client
	key    *ecdsa.PrivateKey
	faucet common.Address
	token  common.Address
	abi    abi.ABI
	signer types.Signer

	mu   sync.Mutex // guards next, and keeps sending in nonce order
	next uint64     // the faucet's next nonce
}

// evmChain is what distinguishes Ethereum's node from that of a rollup.
type evmChain struct {
	name      string // of the process, its log and its directory
	id        uint64
	tokenCode []byte // deploys the listed token
}

// StartEthereum starts the dev node on loopback, resuming Dir's chain, and deploys the test token if the chain
// has none.
func StartEthereum(ctx context.Context, cfg EthereumConfig) (*Ethereum, error) {
	return startEVM(ctx, cfg, evmChain{name: "ethereum", id: EthChainID, tokenCode: common.FromHex(strings.TrimSpace(tokenCode))})
}

func startEVM(ctx context.Context, cfg EthereumConfig, chain evmChain) (*Ethereum, error) {
	e, err := newEthereum(&cfg, chain)
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", chain.name, err)
	}
	e.Proc, err = host.StartProc(ctx, host.ProcConfig{
		Name: chain.name, Path: cfg.Program, Dir: cfg.Dir, Ready: e.ready,
		Args: []string{
			"--datadir", filepath.Join(cfg.Dir, chain.name), "--port", strconv.Itoa(cfg.Port),
			"--chain-id", strconv.FormatUint(chain.id, 10), "--block-every", cfg.Every.String(), "--fund", e.faucet.Hex(),
		},
	})
	if err != nil {
		e.client.Close()
		return nil, err
	}
	if err := e.prepare(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("start %s: %w", chain.name, err), e.Stop(context.WithoutCancel(ctx)))
	}
	return e, nil
}

func newEthereum(cfg *EthereumConfig, chain evmChain) (*Ethereum, error) {
	dir, err := filepath.Abs(cfg.Dir) // the node's working directory is not ours
	if err != nil {
		return nil, err
	}
	cfg.Dir = dir
	cfg.Every = cmp.Or(cfg.Every, EthBlockEvery)
	keys, err := loadFaucetKeys(cfg.Dir)
	if err != nil {
		return nil, err
	}
	key, err := crypto.ToECDSA(keys.Ethereum)
	if err != nil {
		return nil, fmt.Errorf("faucet key: %w", err)
	}
	token, err := abi.JSON(strings.NewReader(TokenABI))
	if err != nil {
		return nil, fmt.Errorf("test token's ABI: %w", err)
	}
	e := &Ethereum{
		url: "http://" + host.Loopback(cfg.Port), key: key, faucet: crypto.PubkeyToAddress(key.PublicKey),
		chain: chain, abi: token, signer: types.LatestSignerForChainID(new(big.Int).SetUint64(chain.id)),
	}
	// The first transaction of the faucet deploys the token, so its address needs no record.
	e.token = crypto.CreateAddress(e.faucet, 0)
	e.client, err = ethclient.Dial(e.url)
	return e, err
}

func (e *Ethereum) ready(ctx context.Context) error {
	id, err := e.client.ChainID(ctx)
	if err != nil {
		return err
	}
	if id.Uint64() != e.chain.id {
		return fmt.Errorf("the node serves chain %s", id)
	}
	return nil
}

func (e *Ethereum) prepare(ctx context.Context) (err error) {
	code, err := e.client.CodeAt(ctx, e.token, nil)
	if err != nil {
		return fmt.Errorf("read the token's code: %w", err)
	}
	if e.next, err = e.client.NonceAt(ctx, e.faucet, nil); err != nil {
		return fmt.Errorf("read the faucet's nonce: %w", err)
	}
	switch {
	case len(code) > 0:
		return nil
	case e.next > 0:
		return fmt.Errorf("no token at %s although the faucet has sent %d transactions: the chain data does not belong to this directory", e.token, e.next)
	}
	if _, err := e.transact(ctx, nil, new(big.Int), tokenDeployGas, e.chain.tokenCode); err != nil {
		return fmt.Errorf("deploy the test token: %w", err)
	}
	return nil
}

// URL is the node's JSON-RPC address.
func (e *Ethereum) URL() string { return e.url }

// Client speaks to the node.
func (e *Ethereum) Client() *ethclient.Client { return e.client }

// Token is the address of the test USDT.
func (e *Ethereum) Token() common.Address { return e.token }

// FundETH pays wei from the faucet and waits until a block has it.
func (e *Ethereum) FundETH(ctx context.Context, to common.Address, wei *big.Int) (common.Hash, error) {
	hash, err := e.transact(ctx, &to, wei, etherTransferGas, nil)
	if err != nil {
		return hash, fmt.Errorf("fund %s with %s wei: %w", to, wei, err)
	}
	return hash, nil
}

// FundToken mints units (millionths) of the test USDT and waits until a block has them.
func (e *Ethereum) FundToken(ctx context.Context, to common.Address, units *big.Int) (common.Hash, error) {
	return e.Mint(ctx, e.token, to, units)
}

// Mint is FundToken for any token that the faucet has deployed.
func (e *Ethereum) Mint(ctx context.Context, token, to common.Address, units *big.Int) (common.Hash, error) {
	call, err := e.abi.Pack("mint", to, units)
	if err != nil {
		return common.Hash{}, fmt.Errorf("fund %s with %s token units: %w", to, units, err)
	}
	hash, err := e.transact(ctx, &token, new(big.Int), tokenTransferGas, call)
	if err != nil {
		return hash, fmt.Errorf("fund %s with %s token units: %w", to, units, err)
	}
	return hash, nil
}

// TokenBalance reads an address's test USDT, in units, from the chain's head.
func (e *Ethereum) TokenBalance(ctx context.Context, of common.Address) (*big.Int, error) {
	return e.BalanceOf(ctx, e.token, of)
}

// BalanceOf is TokenBalance for any token.
func (e *Ethereum) BalanceOf(ctx context.Context, token, of common.Address) (*big.Int, error) {
	call, err := e.abi.Pack("balanceOf", of)
	if err != nil {
		return nil, fmt.Errorf("read the token balance of %s: %w", of, err)
	}
	answer, err := e.client.CallContract(ctx, ethereum.CallMsg{To: &token, Data: call}, nil)
	if err != nil {
		return nil, fmt.Errorf("read the token balance of %s: %w", of, err)
	}
	if len(answer) != 32 {
		return nil, fmt.Errorf("read the token balance of %s: answer of %d bytes", of, len(answer))
	}
	return new(big.Int).SetBytes(answer), nil
}

// transact sends one transaction of the faucet and waits for its receipt. Callers send in turn and wait together.
func (e *Ethereum) transact(ctx context.Context, to *common.Address, wei *big.Int, gas uint64, data []byte) (common.Hash, error) {
	if wei.Sign() < 0 {
		return common.Hash{}, errors.New("negative amount")
	}
	hash, err := e.send(ctx, to, wei, gas, data)
	if err != nil {
		return hash, err
	}
	receipt, err := e.waitReceipt(ctx, hash)
	if err != nil {
		// A transaction that the node lost leaves a gap behind which everything later would wait.
		e.mu.Lock()
		defer e.mu.Unlock()
		e.resync(ctx)
		return hash, err
	}
	if receipt.Status != types.ReceiptStatusSuccessful {
		return hash, fmt.Errorf("transaction %s reverted", hash)
	}
	return hash, nil
}

func (e *Ethereum) send(ctx context.Context, to *common.Address, wei *big.Int, gas uint64, data []byte) (common.Hash, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	head, err := e.client.HeaderByNumber(ctx, nil)
	if err != nil {
		return common.Hash{}, fmt.Errorf("read the base fee: %w", err)
	}
	tip := big.NewInt(faucetTip)
	// Twice the base fee lasts for six full blocks, and nothing fills this chain's blocks.
	maxFee := new(big.Int).Add(tip, new(big.Int).Lsh(head.BaseFee, 1))
	tx, err := types.SignNewTx(e.key, e.signer, &types.DynamicFeeTx{
		ChainID: e.signer.ChainID(), Nonce: e.next, GasTipCap: tip, GasFeeCap: maxFee,
		Gas: gas, To: to, Value: wei, Data: data,
	})
	if err != nil {
		return common.Hash{}, fmt.Errorf("sign: %w", err)
	}
	if err := e.client.SendTransaction(ctx, tx); err != nil {
		// After a rewind or a lost answer our count is off, and the next caller's must be right.
		e.resync(ctx)
		return tx.Hash(), fmt.Errorf("send: %w", err)
	}
	e.next++
	return tx.Hash(), nil
}

// resync takes the next nonce from the node, which knows better after a failure. A node that does not answer
// fails the next caller too, so the error is that one's to report.
func (e *Ethereum) resync(ctx context.Context) {
	asking, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	if next, err := e.client.PendingNonceAt(asking, e.faucet); err == nil {
		e.next = next
	}
}

func (e *Ethereum) waitReceipt(ctx context.Context, hash common.Hash) (*types.Receipt, error) {
	waiting, cancel := context.WithTimeout(ctx, inclusionTimeout)
	defer cancel()
	tick := time.NewTicker(inclusionPoll)
	defer tick.Stop()
	for {
		receipt, err := e.client.TransactionReceipt(waiting, hash)
		if err == nil {
			return receipt, nil
		}
		select {
		case <-e.Done():
			return nil, fmt.Errorf("wait for %s: the %s node ended", hash, e.chain.name)
		case <-waiting.Done():
			return nil, fmt.Errorf("wait for %s: not in a block after %s: %w", hash, inclusionTimeout, err)
		case <-tick.C:
		}
	}
}

// Stop ends the node.
func (e *Ethereum) Stop(ctx context.Context) error {
	err := e.Proc.Stop(ctx)
	e.client.Close()
	return err
}
