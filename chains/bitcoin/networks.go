package bitcoin

import (
	"bytes"
	"errors"
	"fmt"
	"math/big"

	"github.com/btcsuite/btcd/blockchain"
	"github.com/btcsuite/btcd/chaincfg"
	"github.com/btcsuite/btcd/chaincfg/chainhash"
	"github.com/btcsuite/btcd/wire"
	"golang.org/x/crypto/scrypt"

	"github.com/coffer-network/coffer/ledger/address"
)

// network holds the rules that a network's blocks must follow, and what is particular to its nodes. Address prefixes,
// the supply limit and the block time are in address.UTXO. All networks retarget every retargetBlocks.
type network struct {
	// Params gives GenesisHash, PowLimit, BIP0034Height, SubsidyReductionInterval and the retarget rules.
	*chaincfg.Params
	// work returns the hash that must meet a header's target.
	work func(*wire.BlockHeader) chainhash.Hash

	// mweb means that nodes append an extension block unless they run with -rpcserialversion=1.
	mweb bool
	// noSpenders means that nodes lack the method gettxspendingprevout.
	noSpenders bool
	// minVersion is the oldest node that is safe to use, as getnetworkinfo reports it, or 0.
	minVersion uint64
}

// networks has a row for each network of each UTXO chain.
var networks = map[string]network{
	address.Mainnet:  bitcoinNetwork(&chaincfg.MainNetParams),
	address.Testnet:  bitcoinNetwork(&chaincfg.TestNet3Params),
	address.Testnet4: bitcoinNetwork(testnet4()),
	address.Signet:   bitcoinNetwork(&chaincfg.SigNetParams), // who may sign blocks there is the node's business
	address.Regtest:  bitcoinNetwork(&chaincfg.RegressionNetParams),

	// The figures are those of Litecoin Core 0.21.5.5. Release 0.21.5.7 adds a consensus rule for MWEB, and 0.21.5.8 stops
	// an invalid variant of a block from displacing the valid one.
	address.Litecoin: litecoinNetwork(21_05_08, chaincfg.Params{
		GenesisHash: mustHash("12a765e31ffd4059bada1e25190f6e98c99d9714d334efa41a195a7e7e04bfe2"),
		PowLimit:    belowPowerOfTwo(236), BIP0034Height: 710_000, SubsidyReductionInterval: 840_000,
	}),
	address.LitecoinTestnet: litecoinNetwork(0, chaincfg.Params{
		GenesisHash: mustHash("4966625a4b2851d9fdee139e56211a0d88575f59ed816ff5e6a63deb4e3e29a0"),
		PowLimit:    belowPowerOfTwo(236), BIP0034Height: 76, SubsidyReductionInterval: 840_000, ReduceMinDifficulty: true,
	}),
	address.LitecoinRegtest: litecoinNetwork(0, chaincfg.Params{
		GenesisHash: mustHash("530827f38f93b43ed12af0b3ad25a288dc02ed74d6d7857862df51fc56c416f9"),
		PowLimit:    belowPowerOfTwo(255), SubsidyReductionInterval: 150, PoWNoRetargeting: true,
	}),
}

func bitcoinNetwork(p *chaincfg.Params) network {
	return network{Params: p, work: (*wire.BlockHeader).BlockHash}
}

func litecoinNetwork(minVersion uint64, p chaincfg.Params) network {
	p.RetargetAdjustmentFactor = 4
	return network{Params: &p, work: scryptWork, mweb: true, noSpenders: true, minVersion: minVersion}
}

// testnet4 is, for what is looked at here, the third one with another beginning (BIP 94).
func testnet4() *chaincfg.Params {
	p := chaincfg.TestNet3Params
	p.Name, p.GenesisHash, p.BIP0034Height = address.Testnet4, mustHash("00000000da84f2bafbbc53dee25a72ae507ff4914b867c565be350b0da8bf043"), 1
	return &p
}

func mustHash(text string) *chainhash.Hash {
	hash, err := chainhash.NewHashFromStr(text)
	if err != nil {
		panic(err)
	}
	return hash
}

func belowPowerOfTwo(bits uint) *big.Int {
	one := big.NewInt(1)
	return new(big.Int).Sub(new(big.Int).Lsh(one, bits), one)
}

// scryptWork is Litecoin's work function. The header is both the password and the salt.
func scryptWork(h *wire.BlockHeader) chainhash.Hash {
	var b bytes.Buffer
	_ = h.Serialize(&b) // A bytes.Buffer does not fail.
	sum, err := scrypt.Key(b.Bytes(), b.Bytes(), 1024, 1, 1, chainhash.HashSize)
	if err != nil {
		panic(err) // Only invalid parameters fail, and these are constant.
	}
	return chainhash.Hash(sum)
}

// The doctor explains these two reasons for rejecting a block.
var (
	errWork = errors.New("invalid proof of work")
	errMWEB = errors.New("the block includes MWEB data, because the chain node does not run with -rpcserialversion=1")
)

// checkWork fails with errWork unless a header has a valid target and meets it.
func (n network) checkWork(h *wire.BlockHeader) error {
	target := blockchain.CompactToBig(h.Bits)
	if target.Sign() <= 0 || target.Cmp(n.PowLimit) > 0 {
		return fmt.Errorf("%w: the target %08x is out of range", errWork, h.Bits)
	}
	if work := n.work(h); blockchain.HashToBig(&work).Cmp(target) > 0 {
		return fmt.Errorf("%w: the block does not meet its target %08x", errWork, h.Bits)
	}
	return nil
}

// isRegtest reports whether the network is a local one, where the target never changes.
func (c *Chain) isRegtest() bool { return networks[c.network].PoWNoRetargeting }

// coinName returns an outpoint as the ledger writes it, which on every chain but Bitcoin has the chain's prefix.
func (c *Chain) coinName(op wire.OutPoint) string {
	return address.OnNetwork(c.asset, outpointName(op))
}

// parseCoin reverses coinName. It rejects the coins of other chains.
func (c *Chain) parseCoin(name string) (wire.OutPoint, error) {
	chain, outpoint := address.CutOutpoint(name)
	if chain != c.asset {
		return wire.OutPoint{}, fmt.Errorf("outpoint %.80q is not on chain %s", name, c.asset)
	}
	return parseOutpoint(outpoint)
}
