package icpnode

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"time"

	"github.com/coffer-network/coffer/chains/icp/wire"
	"github.com/coffer-network/coffer/internal/iccert"
	"github.com/coffer-network/coffer/ledger/address"
	bls "github.com/consensys/gnark-crypto/ecc/bls12-381"
	"github.com/consensys/gnark-crypto/ecc/bls12-381/fr"
)

// subnet signs certificates with its own BLS key.
type subnet struct {
	secret *big.Int
	der    []byte // public key
	id     []byte
	ahead  time.Duration // how far its clock is ahead of the root subnet's
}

func derive(seed []byte, name string) [64]byte {
	return sha512.Sum512(append([]byte(name+"\x00"), seed...))
}

func selfAuthenticating(der []byte) []byte {
	h := sha256.Sum224(der)
	return append(h[:], 2)
}

func newSubnet(seed []byte, name string) (subnet, error) {
	h := derive(seed, name)
	var e fr.Element
	if e.SetBytes(h[:]); e.IsZero() {
		return subnet{}, fmt.Errorf("no key of subnet %s", name)
	}
	s := subnet{secret: e.BigInt(new(big.Int))}
	_, _, _, g2 := bls.Generators()
	pub := new(bls.G2Affine).ScalarMultiplication(&g2, s.secret).Bytes()
	s.der = append([]byte(iccert.KeyPrefix), pub[:]...)
	s.id = selfAuthenticating(s.der)
	return s, nil
}

// dir is a subtree of the state. Each label maps to another dir, or to a leaf that is a string or bytes.
type dir map[string]any

// tree returns the unpruned hash tree of a state in the form that CBOR encodes, and its root hash.
func tree(v any) (node any, hash [32]byte) {
	switch x := v.(type) {
	case string:
		return tree([]byte(x))
	case []byte:
		return []any{3, x}, iccert.TreeHash("leaf", x)
	case dir:
		var nodes []any
		var hashes [][32]byte
		for _, label := range slices.Sorted(maps.Keys(x)) {
			below, h := tree(x[label])
			nodes = append(nodes, []any{2, []byte(label), below})
			hashes = append(hashes, iccert.TreeHash("labeled", []byte(label), h[:]))
		}
		return join(nodes, hashes)
	}
	panic(fmt.Sprintf("no state holds %T", v))
}

func join(nodes []any, hashes [][32]byte) (any, [32]byte) {
	switch len(nodes) {
	case 0:
		return []any{0}, iccert.TreeHash("empty")
	case 1:
		return nodes[0], hashes[0]
	}
	half := len(nodes) / 2
	left, l := join(nodes[:half], hashes[:half])
	right, r := join(nodes[half:], hashes[half:])
	return []any{1, left, right}, iccert.TreeHash("fork", l[:], r[:])
}

func (n *Node) replicaID() []byte { return selfAuthenticating(n.replicaKey()) }

func (n *Node) replicaKey() []byte { return address.ICPKey(n.replica.Public().(ed25519.PublicKey)) }

func (n *Node) subnetOf(id []byte) *subnet {
	if b := n.ledgers[string(id)]; b != nil {
		return b.on
	}
	for _, b := range n.ledgers {
		if bytes.Equal(id, b.on.id) || bytes.Equal(id, b.archive()) {
			return b.on
		}
	}
	return &n.root
}

// certificate certifies the given state together with the fields that every certificate has. For a subnet other than
// the root, it includes the root's delegation.
func (n *Node) certificate(on *subnet, more dir) []byte {
	canisters, here := dir{}, [][2][]byte{}
	for _, id := range slices.Sorted(maps.Keys(n.ledgers)) {
		if b := n.ledgers[id]; b.on == on {
			canisters[id] = dir{"certified_data": b.certified()}
			here = append(here, [2][]byte{b.id, b.id}, [2][]byte{b.archive(), b.archive()})
		}
	}
	keys := dir{"public_key": on.der, "node": dir{string(n.replicaID()): dir{"public_key": n.replicaKey()}}}
	state := dir{"time": wire.AppendLEB(nil, uint64(n.now().Add(on.ahead).UnixNano())), "canister": canisters, "subnet": dir{string(on.id): keys}}
	maps.Copy(state, more)
	if on == &n.root {
		keys["canister_ranges"] = marshal(here)
		return sign(on, state, nil)
	}
	word := dir{"time": state["time"], "subnet": dir{string(on.id): dir{"public_key": on.der}}}
	if n.old {
		word["subnet"] = dir{string(on.id): dir{"public_key": on.der, "canister_ranges": marshal(here)}}
	} else {
		word["canister_ranges"] = dir{string(on.id): parts(here)}
		state["canister_ranges"] = word["canister_ranges"]
	}
	return sign(on, state, map[string]any{"subnet_id": on.id, "certificate": sign(&n.root, word, nil)})
}

// parts splits the sorted canister ranges into one list for each ledger and its archive, labelled with its first
// canister. The lists must not overlap, because the official clients search only one of them.
func parts(ranges [][2][]byte) dir {
	lists := dir{}
	for list := range slices.Chunk(ranges, 2) {
		lists[string(list[0][0])] = marshal(list)
	}
	return lists
}

func sign(by *subnet, state dir, delegation map[string]any) []byte {
	t, root := tree(state)
	h, err := bls.HashToG1(append([]byte(iccert.StateRoot), root[:]...), []byte(iccert.SignatureDomain))
	if err != nil {
		panic(err)
	}
	sig := h.ScalarMultiplication(&h, by.secret).Bytes()
	c := map[string]any{"tree": t, "signature": sig[:]}
	if delegation != nil {
		c["delegation"] = delegation
	}
	return marshal(c)
}
