package cluster

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"math/big"
	"os"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/eth/ethconfig"
	"github.com/ethereum/go-ethereum/ethclient/simulated"
	"github.com/ethereum/go-ethereum/node"
)

const sepoliaID = 11155111

// sepolia is a one-node chain with Sepolia's chain ID and rules, a token that represents USDT, and a faucet that owns
// all coins.
type sepolia struct {
	url   string
	token common.Address
	sim   *simulated.Backend
	nonce uint64
}

var sepoliaKey, _ = crypto.ToECDSA([]byte("who has all coins of this chain."))

func startSepolia(t *testing.T) *sepolia {
	t.Helper()
	port := freePort(t)
	s := &sepolia{url: fmt.Sprint("http://127.0.0.1:", port)}
	who := crypto.PubkeyToAddress(sepoliaKey.PublicKey)
	s.sim = simulated.NewBackend(types.GenesisAlloc{who: {Balance: ether(1_000_000)}}, func(n *node.Config, e *ethconfig.Config) {
		n.HTTPHost, n.HTTPPort, n.HTTPModules = "127.0.0.1", port, []string{"eth", "txpool"}
		config := *e.Genesis.Config
		config.ChainID, config.BogotaTime = big.NewInt(sepoliaID), nil // a fork that Sepolia has not reached
		e.Genesis.Config, e.NetworkId = &config, sepoliaID
	})
	text, err := os.ReadFile("../token/TestUSDT.bin")
	if err != nil {
		t.Fatal(err)
	}
	code, err := hex.DecodeString(string(bytes.TrimSpace(text)))
	if err != nil {
		t.Fatal(err)
	}
	s.token = crypto.CreateAddress(who, 0)
	s.send(t, nil, new(big.Int), code)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() { // final after 32 blocks: 8 seconds
		defer close(ended)
		for tick := time.NewTicker(250 * time.Millisecond); ctx.Err() == nil; <-tick.C {
			s.sim.Commit()
		}
	}()
	t.Cleanup(func() {
		cancel()
		<-ended
		_ = s.sim.Close()
	})
	return s
}

func ether(n int64) *big.Int { return new(big.Int).Mul(big.NewInt(n), big.NewInt(1e18)) }

func (s *sepolia) send(t *testing.T, to *common.Address, wei *big.Int, data []byte) {
	t.Helper()
	id := big.NewInt(sepoliaID)
	tx, err := types.SignNewTx(sepoliaKey, types.LatestSignerForChainID(id), &types.DynamicFeeTx{
		ChainID: id, Nonce: s.nonce, GasTipCap: big.NewInt(2e9), GasFeeCap: big.NewInt(100e9), Gas: 1_200_000, To: to, Value: wei, Data: data,
	})
	if err == nil {
		err = s.sim.Client().SendTransaction(t.Context(), tx)
	}
	if err != nil {
		t.Fatal(err)
	}
	s.nonce++
}

// sendToken pays units of the token.
func (s *sepolia) sendToken(t *testing.T, to string, units int64) {
	t.Helper()
	data := append(common.FromHex("a9059cbb"), common.LeftPadBytes(common.HexToAddress(to).Bytes(), 32)...) // transfer(address,uint256)
	s.send(t, &s.token, new(big.Int), append(data, common.LeftPadBytes(big.NewInt(units).Bytes(), 32)...))
}

func (s *sepolia) tokensOf(t *testing.T, who string) int64 {
	t.Helper()
	data := append(common.FromHex("70a08231"), common.LeftPadBytes(common.HexToAddress(who).Bytes(), 32)...) // balanceOf(address)
	units, err := s.sim.Client().CallContract(t.Context(), ethereum.CallMsg{To: &s.token, Data: data}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return new(big.Int).SetBytes(units).Int64()
}
