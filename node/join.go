package node

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/tss/keystore"
)

// JoinOptions make the directory of a node that is to join a running cluster.
type JoinOptions struct {
	Dir         string
	Passphrase  []byte
	Genesis     []byte          // canonical CBOR, checked by the caller against a hash that he was told
	Peers       []ledger.Member // today's members: whom this node gets the log from
	Name        string          // 1 to 32 bytes
	Listen      string          // multiaddr of the peer port
	API         string          // host:port
	Checkpoints []string        // HEIGHT:HEAD, told by other operators
	Model       string          // a node.toml with chain endpoints and price venues; "": Dir's own, or an unfinished one
}

// Check refuses what can be refused before anybody is asked and anything is made.
func (o JoinOptions) Check() error {
	if err := p2p.CheckAddr(o.Listen); err != nil {
		return fmt.Errorf("listen address: %w", err)
	}
	_, err := o.checkpoints()
	return err
}

func (o JoinOptions) checkpoints() ([]consensus.Checkpoint, error) {
	out := make([]consensus.Checkpoint, len(o.Checkpoints))
	for i, text := range o.Checkpoints {
		if err := out[i].UnmarshalText([]byte(text)); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// Join makes identity, keystore, genesis.cbor and node.toml, and returns the member
// id. It refuses a directory whose node already belongs to a cluster, and keeps the identity
// of one that Init has just created. What is missing in node.toml is for
// the operator to fill in: Config.Validate names it.
func Join(o JoinOptions) (id ledger.MemberID, cluster ledger.Hash, err error) {
	var g ledger.Genesis
	if err := ledger.Unmarshal(o.Genesis, &g); err != nil {
		return id, cluster, fmt.Errorf("join: read genesis: %w", err)
	}
	cluster = sha256.Sum256(o.Genesis)
	if err := o.Check(); err != nil {
		return id, cluster, fmt.Errorf("join: %w", err)
	}
	c, found, err := o.config()
	if err != nil {
		return id, cluster, fmt.Errorf("join: %w", err)
	}
	if id, err = o.identity(); err != nil {
		return id, cluster, fmt.Errorf("join: %w", err)
	}
	if err := SaveGenesis(o.Dir, g); err != nil {
		return id, cluster, fmt.Errorf("join: %w", err)
	}
	switch {
	case o.Model != "":
		err = c.Save()
	case found:
		err = config.UpdateNewcomer(c)
	default:
		err = config.SaveNewcomer(c, g.Chains)
	}
	if err != nil {
		return id, cluster, fmt.Errorf("join: %w", err)
	}
	return id, cluster, nil
}

// identity creates the node's identity, unless the directory has one that no cluster uses yet.
func (o JoinOptions) identity() (ledger.MemberID, error) {
	id, err := datadir.ReadIdentity(o.Dir)
	if err != nil {
		return Init(o.Dir, o.Passphrase)
	}
	holds, err := keystore.HoldsKeyShares(filepath.Join(o.Dir, "keystore"))
	if err != nil {
		return id, err
	}
	if _, err := os.Stat(filepath.Join(o.Dir, datadir.GenesisFile)); holds || !errors.Is(err, fs.ErrNotExist) {
		return id, fmt.Errorf("%s already contains a node of a cluster: print or correct its member code with `coffer node code`, or use a new directory", o.Dir)
	}
	return id, CheckPassphrase(o.Dir, o.Passphrase)
}

// config returns the new node's settings, and whether they are based on a file of the operator.
func (o JoinOptions) config() (c config.Config, found bool, err error) {
	c, err = config.LoadFile(cmp.Or(o.Model, filepath.Join(o.Dir, "node.toml")), o.Dir)
	if found = err == nil; !found && (o.Model != "" || !errors.Is(err, fs.ErrNotExist)) {
		return c, found, err
	}
	c.Dir, c.Name, c.Listen, c.API, c.Operator = o.Dir, o.Name, o.Listen, o.API, ""
	if c.Checkpoints, err = o.checkpoints(); err != nil {
		return c, found, err
	}
	c.Peers = map[string]string{}
	for _, m := range o.Peers {
		if m.Addr != "" && p2p.CheckAddr(m.Addr) == nil {
			c.Peers[m.ID.String()] = m.Addr
		}
	}
	if len(c.Peers) == 0 {
		return c, found, errors.New("no member's address is known, so this node cannot fetch the log")
	}
	return c, found, os.MkdirAll(o.Dir, 0o700)
}
