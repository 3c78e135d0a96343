package config

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/tomlfile"
)

// SetAddresses atomically updates dir's node.toml. It sets listen unless it is empty, and merges
// peers, which maps hexadecimal member IDs to multiaddrs, into [peers]. All other settings and the
// comments are kept. After an error the file is unchanged.
func SetAddresses(dir, listen string, peers map[string]string) error {
	return update(dir, func(text []byte) ([]byte, error) { return withAddresses(text, listen, peers) })
}

// UpdateNewcomer is SetAddresses that also sets the name, the API address and any checkpoints of c.
func UpdateNewcomer(c Config) error {
	values := map[string]any{"name": c.Name, "api": c.API}
	if len(c.Checkpoints) > 0 {
		values["checkpoints"] = c.Checkpoints
	}
	return update(c.Dir, func(text []byte) (_ []byte, err error) {
		for _, key := range slices.Sorted(maps.Keys(values)) {
			if text, err = tomlfile.Set(text, "", key, values[key]); err != nil {
				return nil, err
			}
		}
		return withAddresses(text, c.Listen, c.Peers)
	})
}

func update(dir string, edit func([]byte) ([]byte, error)) error {
	path := filepath.Join(dir, "node.toml")
	var updated []byte
	// Read decodes the edited text, so only a file that loads is written.
	err := tomlfile.Read(path, new(Config), func(text []byte) (_ []byte, err error) {
		updated, err = edit(text)
		return updated, err
	})
	if err != nil {
		return fmt.Errorf("update addresses: %w", err)
	}
	return atomicfile.Write(path, updated)
}

func withAddresses(text []byte, listen string, peers map[string]string) (_ []byte, err error) {
	if listen != "" {
		if p2p.CheckAddr(listen) != nil {
			return nil, errors.New("listen must be an address such as /ip4/203.0.113.1/tcp/7101")
		}
		if text, err = tomlfile.Set(text, "", "listen", listen); err != nil {
			return nil, err
		}
	}
	for _, member := range slices.Sorted(maps.Keys(peers)) {
		id, ok := ParseMemberID(member)
		if !ok || p2p.CheckAddr(peers[member]) != nil {
			return nil, errors.New("a peer must be a member ID with an address such as /ip4/203.0.113.2/tcp/7101")
		}
		if text, err = tomlfile.Set(text, "peers", id.String(), peers[member]); err != nil {
			return nil, err
		}
	}
	return text, nil
}
