package address

import (
	"fmt"
	"slices"
	"strings"
)

// UTXO holds the properties of a chain that has Bitcoin's transactions and scripts. They are compiled in, and no
// vote can change them, because a wrong address prefix loses money.
type UTXO struct {
	Title        string // its name for people
	LinkScheme   string // of its payment links (BIP 21)
	MaxSupply    uint64 // in base units
	BlockSeconds uint64 // the target time between blocks

	// CreditsAtFinal means that every deposit waits until its block is final. Otherwise the wait depends on its value.
	CreditsAtFinal bool
	// NoReplacement means that most nodes refuse a transaction that conflicts with one in their mempool, whatever it pays.
	NoReplacement bool
	// MinFinal and MinFinalMain are the lowest finality depths with which a test network and the main network can be listed.
	MinFinal, MinFinalMain uint64

	networks []bitcoinNetwork // the main network first
}

// utxoChain completes the description of a UTXO chain with what all of them share.
func utxoChain(c Chain) Chain {
	c.Namespace, c.Key, c.Deposit = NamespaceBitcoin, KeyECDSA, RoleMinter
	c.signer, c.control = P2WPKH, bitcoinControl
	networks := c.UTXO.networks
	c.network = func(reference string) (string, error) {
		for _, n := range networks {
			if n.reference == reference {
				return n.name, nil
			}
		}
		return "", fmt.Errorf("%w: %s:%s", ErrChain, NamespaceBitcoin, reference)
	}
	c.check = func(network, address string) error {
		_, err := ScriptOf(network, address)
		return err
	}
	c.payee = func(network, address string) (lost bool, err error) {
		script, err := ScriptOf(network, address)
		p, ok := programOf(script)
		return !ok || allZero(p.hash) || p.unspendable(), err
	}
	return c
}

// allUTXONetworks lists the networks of every UTXO chain. Their names are distinct.
var allUTXONetworks = slices.Concat(bitcoinNetworks[:], litecoinNetworks[:])

// UTXOOf returns the properties of a UTXO chain, or nil for any other name.
func UTXOOf(chain string) *UTXO {
	for i := range chains {
		if chains[i].Name == chain {
			return chains[i].UTXO
		}
	}
	return nil
}

// IsUTXO reports whether a chain's funds are unspent transaction outputs.
func IsUTXO(chain string) bool { return UTXOOf(chain) != nil }

// Networks returns the names of the chain's networks, as ScriptOf takes them. The main network comes first.
func (u *UTXO) Networks() (names []string) {
	for _, n := range u.networks {
		names = append(names, n.name)
	}
	return names
}

// IsMain reports whether a CAIP-2 ID is that of the chain's main network.
func (u *UTXO) IsMain(caip2 string) bool {
	return caip2 == NamespaceBitcoin+":"+u.networks[0].reference
}

// LeastFinal returns the lowest finality depth with which a network of the chain can be listed.
func (u *UTXO) LeastFinal(caip2 string) uint64 {
	if u.IsMain(caip2) {
		return u.MinFinalMain
	}
	return u.MinFinal
}

// UTXONetwork returns the UTXO chain with a CAIP-2 ID, and the name of its network as ScriptOf takes it.
func UTXONetwork(caip2 string) (Chain, string, error) {
	namespace, reference, _ := strings.Cut(caip2, ":")
	c, network, ok := utxoNetwork(namespace, reference)
	if !ok {
		return Chain{}, "", fmt.Errorf("%w: %s", ErrChain, caip2)
	}
	return c, network, nil
}

// UTXOCAIP2 returns the CAIP-2 ID of a network of any UTXO chain.
func UTXOCAIP2(network string) (string, error) {
	n, err := utxoParams(network)
	if err != nil {
		return "", err
	}
	return NamespaceBitcoin + ":" + n.reference, nil
}

func utxoNetwork(namespace, reference string) (Chain, string, bool) {
	for i := range chains {
		if c := &chains[i]; c.UTXO != nil && c.Namespace == namespace {
			if j := slices.IndexFunc(c.UTXO.networks, func(n bitcoinNetwork) bool { return n.reference == reference }); j >= 0 {
				return *c, c.UTXO.networks[j].name, true
			}
		}
	}
	return Chain{}, "", false
}

// utxoParams is bitcoinParams for every UTXO chain. Signatures, bonds and escrows accept only Bitcoin's networks.
func utxoParams(network string) (bitcoinNetwork, error) {
	for _, n := range allUTXONetworks {
		if n.name == network {
			return n, nil
		}
	}
	return bitcoinParams(network)
}

// title names a network in an error. The names of Bitcoin's networks do not mention their chain.
func (n bitcoinNetwork) title() string {
	if slices.Contains(bitcoinNetworks[:], n) {
		return "Bitcoin " + n.name
	}
	return n.name
}

// AnyScriptOf returns the output script of an address on any network of a UTXO chain, or nil if it is none.
// Networks that share a prefix give it the same meaning, so the result does not depend on which one is meant.
func AnyScriptOf(addr string) []byte {
	for _, n := range allUTXONetworks {
		if p, ok := n.read(addr); ok {
			return p.script()
		}
	}
	return nil
}

// CutOutpoint reverses OnNetwork for the outpoint of a coin. It returns the coin's chain and "txid:vout".
func CutOutpoint(id string) (chain, outpoint string) {
	if name, rest, ok := strings.Cut(id, ":"); ok && name != ChainBTC && IsUTXO(name) {
		return name, rest
	}
	return ChainBTC, id
}

// ChainOfOutpoint returns the chain of a coin, given its outpoint as the ledger writes it.
func ChainOfOutpoint(id string) string {
	chain, _ := CutOutpoint(id)
	return chain
}
