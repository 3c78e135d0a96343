package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/loopback"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/secret"
)

// Check runs the checks that node.Open runs before it needs a passphrase. The notes are warnings about settings
// that work but may be unintended.
func (c Config) Check(g ledger.Genesis) (notes []string, err error) {
	if err := Usable(c, g); err != nil {
		return nil, err
	}
	listing := c.listing(g)
	for i, x := range c.Chains { // Almost any name can be that of a further EVM network, including a misspelled one.
		if unlisted(listing, x.Name) && ledger.IsEVM(x.Name) {
			notes = append(notes, fmt.Sprintf("chain: entry %d has a name that the cluster does not list, so it is unused until a vote lists an EVM network with that name", i+1))
		}
	}
	for member, addr := range c.Peers {
		if _, ok := ParseMemberID(member); !ok || p2p.CheckAddr(addr) != nil {
			notes = append(notes, "peers: an entry is ignored, because it is not a member ID with an address such as /ip4/10.0.0.2/tcp/7101")
			break
		}
	}
	if _, err := MetricsToken(c); err != nil {
		notes = append(notes, err.Error()+": the metrics token is disabled")
	}
	id, err := datadir.ReadIdentity(c.Dir)
	if err != nil {
		return nil, err
	}
	if why := BackupTarget(c.BackupTo).Warning(c.Dir, id); why != "" {
		notes = append(notes, why)
	}
	if inside(c.Dir, c.BackupTo.Journal) {
		notes = append(notes, "backup_to: the journal is inside the node's data directory: if you lose that directory, you also lose the journal")
	}
	seat := g.Epoch.Seat(id)
	if seat < 0 {
		return notes, CheckSeatless(c, id)
	}
	addr := g.Epoch.Members[seat].Addr
	if why := c.ListenMismatch(addr); why != "" {
		notes = append(notes, fmt.Sprintf("the genesis gives this node's address as %s, but %s", addr, why))
	}
	return notes, nil
}

// ListenMismatch explains why peers that dial the multiaddr addr may not reach the node's listener. It returns an
// empty string if the two fit, or if addr is empty.
func (c Config) ListenMismatch(addr string) string {
	switch port := portOf(c.Listen); {
	case addr == "":
	case !isLoopback(addr) && (c.Listen == "" || isLoopback(c.Listen)):
		return fmt.Sprintf("the node accepts only local connections: set listen = '/ip4/0.0.0.0/tcp/%s' in node.toml", portOf(addr))
	case port != portOf(addr) && port != "0", strings.HasPrefix(addr, "/ip") && strings.HasPrefix(addr, "/ip6/") != strings.HasPrefix(c.Listen, "/ip6/"):
		return fmt.Sprintf("the node listens on %s: this works only if the port is forwarded", c.Listen)
	}
	return ""
}

// CheckSeatless checks the configuration of a node that is not a member in the genesis. It fails unless the node
// has a name, which means that it was created to join later.
func CheckSeatless(c Config, id ledger.MemberID) error {
	if c.Name != "" {
		return nil
	}
	return fmt.Errorf("this node's identity %s is not a member in the genesis; to join a running cluster, create the node with `coffer node join`", id)
}

// isLoopback reports whether a multiaddr can be reached only from this machine.
func isLoopback(addr string) bool {
	parts := strings.Split(addr, "/")
	return len(parts) > 2 && loopback.Is(parts[2])
}

// portOf returns the last part of a multiaddr.
func portOf(addr string) string { return addr[strings.LastIndexByte(addr, '/')+1:] }

// Shown returns a copy that is safe to display. It hides the credentials, and reduces URLs to their scheme, host
// and port, because providers put API keys in the rest.
func (c Config) Shown() Config {
	c.Chains = slices.Clone(c.Chains)
	for i := range c.Chains {
		x := &c.Chains[i]
		for _, text := range []*string{&x.User, &x.Password} {
			if *text != "" {
				*text = "(set)"
			}
		}
		x.URL = secret.Host(x.URL)
	}
	c.Prices = slices.Clone(c.Prices)
	for i := range c.Prices {
		c.Prices[i] = secret.Host(c.Prices[i])
	}
	if c.Screen != "" {
		c.Screen = secret.Host(c.Screen)
	}
	c.Alerts = slices.Clone(c.Alerts)
	for i := range c.Alerts {
		c.Alerts[i].URL = secret.Host(c.Alerts[i].URL)
	}
	return c
}

// ParseMemberID parses a hexadecimal member ID in either case.
func ParseMemberID(text string) (id ledger.MemberID, ok bool) {
	return id, id.UnmarshalText([]byte(strings.ToLower(text))) == nil
}

// Usable returns why a node would not start with the settings, or nil. It contacts nothing.
func Usable(c Config, g ledger.Genesis) error {
	if err := c.Validate(g); err != nil {
		return err
	}
	_, err := OpenChains(c, g)
	return c.redact(err)
}
