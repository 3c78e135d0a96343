package iccert

import (
	"bytes"
	"crypto/sha256"
)

// Tree is a node of a hash tree: a fork, a labeled subtree, a leaf, or the hash of a pruned subtree.
type Tree struct {
	kind        uint64
	left, right *Tree
	data        []byte
}

const (
	treeEmpty = iota
	treeFork
	treeLabeled
	treeLeaf
	treePruned
)

// ParseTree reads a tree from decoded CBOR, whose decoder has limited its depth.
func ParseTree(v any) (n Tree, ok bool) {
	x, _ := v.([]any)
	if len(x) == 0 {
		return n, false
	}
	kind, isKind := x[0].(uint64)
	parts := [...]int{treeEmpty: 1, treeFork: 3, treeLabeled: 3, treeLeaf: 2, treePruned: 2}
	if !isKind || kind >= uint64(len(parts)) || len(x) != parts[kind] {
		return n, false
	}
	n.kind = kind
	if kind == treeFork {
		left, ok := ParseTree(x[1])
		right, also := ParseTree(x[2])
		n.left, n.right = &left, &right
		return n, ok && also
	}
	if kind == treeEmpty {
		return n, true
	}
	if n.data, ok = x[1].([]byte); ok && kind == treeLabeled {
		var below Tree
		below, ok = ParseTree(x[2])
		n.left = &below
	}
	return n, ok && (kind != treePruned || len(n.data) == sha256.Size)
}

// TreeHash returns the hash of a tree node of the given kind: "fork", "labeled", "leaf" or "empty".
func TreeHash(kind string, parts ...[]byte) [32]byte {
	domain := "ic-hashtree-" + kind
	return sha256.Sum256(append(append([]byte{byte(len(domain))}, domain...), bytes.Join(parts, nil)...))
}

// Hash is the root hash of the tree.
func (n *Tree) Hash() [32]byte {
	switch n.kind {
	case treeFork:
		l, r := n.left.Hash(), n.right.Hash()
		return TreeHash("fork", l[:], r[:])
	case treeLabeled:
		h := n.left.Hash()
		return TreeHash("labeled", n.data, h[:])
	case treeLeaf:
		return TreeHash("leaf", n.data)
	case treePruned:
		return [32]byte(n.data)
	}
	return TreeHash("empty")
}

// at returns the node at a path, or nil if the tree does not show it.
func (n *Tree) at(path ...[]byte) *Tree {
	if len(path) == 0 {
		return n
	}
	switch n.kind {
	case treeFork:
		if found := n.left.at(path...); found != nil {
			return found
		}
		return n.right.at(path...)
	case treeLabeled:
		if bytes.Equal(n.data, path[0]) {
			return n.left.at(path[1:]...)
		}
	}
	return nil
}

// Leaf is the value at a path, or nil if the tree does not show it.
func (n *Tree) Leaf(path ...[]byte) []byte {
	if found := n.at(path...); found != nil && found.kind == treeLeaf {
		return found.data
	}
	return nil
}

// under returns the leaves one label below a path.
func (n *Tree) under(path ...[]byte) [][]byte {
	found := n.at(path...)
	if found == nil {
		return nil
	}
	switch found.kind {
	case treeFork:
		return append(found.left.under(), found.right.under()...)
	case treeLabeled:
		if found.left.kind == treeLeaf {
			return [][]byte{found.left.data}
		}
	}
	return nil
}
