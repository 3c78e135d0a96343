package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/internal/signtime"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/alert"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
	"github.com/coffer-network/coffer/node/policy"
	"github.com/coffer-network/coffer/node/venues"
	"github.com/pelletier/go-toml/v2"
)

const defaultAPI = "127.0.0.1:7001"

// WithDefaults returns c with the default for each timing and size that is missing or zero.
func WithDefaults(c Config) Config {
	c.FeeEvery = cmp.Or(c.FeeEvery, Duration(time.Minute))
	c.AliveAfter = cmp.Or(c.AliveAfter, Duration(750*time.Millisecond))
	c.JoinWait = cmp.Or(c.JoinWait, Duration(signtime.Join))
	c.Silence = cmp.Or(c.Silence, Duration(signtime.Silence))
	c.RaftMillis = cmp.Or(c.RaftMillis, 1000)
	c.HistoryMiB = cmp.Or(c.HistoryMiB, history.MaxSegments*history.SegmentBytes/MiB)
	c.Disk = DiskDefaults(c.Disk)
	return c
}

// example returns a configuration in which every key has its default or an example value.
func example() Config {
	c := Config{
		Name: "node-5", Listen: "/ip4/127.0.0.1/tcp/7101", API: defaultAPI, Operator: "127.0.0.1:7201",
		OperatorHosts: []string{"host.docker.internal"}, MetricsToken: "/etc/coffer-metrics-token", Proxies: []string{"127.0.0.1"},
		APIs: []string{"https://node-1.example.org", "https://node-2.example.org"}, Notifier: "https://notifier.example.org",
		Chains: []ChainConfig{
			{Name: ledger.Bitcoin, URL: "http://127.0.0.1:8332", User: "coffer", Password: "…", Cookie: "~/.bitcoin/.cookie"},
			{Name: ledger.Ethereum, URL: "http://127.0.0.1:8545"},
			{Name: ledger.Litecoin, URL: "http://127.0.0.1:9332", User: "coffer", Password: "…", Cookie: "~/.litecoin/.cookie"},
		},
		Venues: venues.Names(), Prices: []string{"https://prices.example.org/{asset}"},
		Limits: []policy.Limit{{Asset: "btc", Single: "10000000", Hour: "20000000", Day: "50000000"}}, Screen: "https://screen.example.org/",
		Strikes: []StrikeConfig{{Command: "HEIGHT:SHA256", Signatures: []string{"MEMBER:SIGNATURE"}}},
		Alerts:  []alert.Rule{{Account: "*", Asset: "btc", Kind: "health-below", Threshold: "1.1", URL: "https://alerts.example.org/", Secret: "/etc/coffer-alerts"}},
		Peers:   map[string]string{"MEMBER": "/ip4/10.0.0.2/tcp/7101"}, Checkpoints: []consensus.Checkpoint{{Height: 1}},
		BackupTo: BackupTo{
			Folder: "/mnt/backups", Recipients: []string{"age1…"},
			Journal: "https://s3.example.org/bucket/node-5", JournalCredentials: "/etc/coffer-journal",
		},
		Contacts: []client.Contact{{Member: "node-1", Guardian: "KEY", Name: "NAME", Website: "https://example.org", Email: "operator@example.org"}},
		LogLevel: "info", LogFormat: "text",
	}
	for _, chain := range address.Chains() {
		if len(c.endpointsOf(chain.Name)) == 0 {
			c.Chains = append(c.Chains, ChainConfig{Name: chain.Name, URL: "https://" + chain.Name + ".example.org"})
		}
	}
	return WithDefaults(c)
}

// begun contains the keys that a new node.toml enables. All others are commented out.
var begun = map[string]bool{"listen": true, "api": true, "venues": true, "chain": true, "chain.name": true, "chain.url": true}

// begunChains is the number of chains that a new node.toml enables: Bitcoin and Ethereum.
const begunChains = 2

// settingWords contains the comments of a new node.toml, by key. docs/reference/config.md has the details.
var settingWords = map[string]string{
	"name":               "The node's name. Needed only if the node is not listed in the genesis.",
	"listen":             "The address on which the node listens for peers. The other members must be able to reach it.",
	"api":                "The address of the public HTTP API.",
	"operator":           "The address of the operator listener, which serves metrics and diagnostics. It must be a\nloopback address. Default: disabled.",
	"operator_hosts":     "Additional host names under which local clients reach the operator listener.",
	"metrics_token_file": "A file with a bearer token that grants access to /metrics only. The file's group may read it.\nDefault: none, so only DIR/operator-token is accepted, which changes at every start.",
	"proxies":            "Addresses or networks of trusted reverse proxies in front of the API.",
	"apis":               "Public URLs of the cluster's nodes. The web app fails over to them if this node is unreachable.",
	"notifier":           "The public URL of a hosted notifier, which the web app offers to borrowers. Default: none.",
	"venues":             "Exchanges from which the node reads prices. Every asset needs at least three price sources,\ncounting both venues and prices. Default: all of these, unless prices is set.",
	"prices":             "URLs of additional price servers. {asset} is replaced with the asset's symbol.",
	"screen":             "The URL of a service that screens deposits and payouts. Default: no screening.",
	"checkpoints":        "Checkpoints (HEIGHT:HEAD) from other operators, as coffer status shows them. The node follows\nonly a history that contains all of them.",
	"history_mib":        "Disk space in MiB for the records behind coffer history and coffer explain.",
	"log_level":          "The log level: debug, info, warn or error.",
	"log_format":         "The log format: text or json. The --log-format flag of coffer node start overrides it.",
	"fee_every":          "How often the node attests each chain's fee rate.",
	"alive_after":        "How long a peer may be silent before the node considers it offline.",
	"join_wait":          "How long the members of a signing session have to join it. Unless you set it, it grows for ECDSA with more than three signers.",
	"silence":            "The minimum time that a signing session waits for a connected member that sends nothing. Unless you set it, it grows like join_wait.",
	"raft_millis":        "The Raft heartbeat and election timeout, in milliseconds.",

	"chain":             "Chain endpoints. Every chain needs at least one. An endpoint can lie to you, so use your own\nchain node, or two endpoints from independent providers. Litecoin Core needs -rpcserialversion=1.",
	"chain.name":        "",
	"chain.url":         "Bitcoin Core uses port 8332, or 48332 on testnet4, 38332 on signet",
	"chain.user":        "user and password can also be part of the URL",
	"chain.password":    "",
	"chain.cookie_file": "Bitcoin Core's cookie, instead of user and password",

	"limit":        "The most that this node signs for an asset, in base units. These limits apply in addition to\nthe ledger's outflow caps. They count every payout, and deposits do not refill them.",
	"limit.asset":  "",
	"limit.single": "per payout",
	"limit.hour":   "per hour",
	"limit.day":    "per day",

	"strike":            "A log entry to skip because it crashes every node. See coffer node skip-entry --help.",
	"strike.command":    "",
	"strike.signatures": "",

	"alerts":             "Signed webhooks for events of an account or a market.",
	"alerts.account":     "an account ID, or * for all accounts",
	"alerts.asset":       "",
	"alerts.kind":        "",
	"alerts.threshold":   "",
	"alerts.url":         "",
	"alerts.secret_file": "at least 16 bytes, readable only by its owner",

	"contact":          "The operators and escrow guardians, as the web app shows them. These entries are public.",
	"contact.member":   "the name of the operator's node",
	"contact.guardian": "instead of member: an escrow guardian's public key",
	"contact.name":     "",
	"contact.website":  "optional, and https only",
	"contact.email":    "optional",

	"peers": "Peer addresses by member ID, for members that do not listen at the address in the ledger.",

	"disk":          "Thresholds at which the node rejects requests to protect its disk.",
	"disk.low_mib":  "with less free space, the node rejects requests from its own clients",
	"disk.full_mib": "with less free space, a leader also rejects requests forwarded by other nodes",
	"disk.sync_p99": "while more than 1% of log writes are slower, both kinds are rejected",
	"disk.log_mib":  "the size limit of the log archive, which the node keeps for guardians",

	"backup_to":            "Automatic backups of the keys, and the journal, which is a copy of the ledger. Default: disabled.",
	"backup_to.folder":     "an existing directory on another disk or machine",
	"backup_to.recipients": "age public keys to encrypt the backups to",

	"backup_to.journal":             "a bucket, or an existing directory on another machine",
	"backup_to.journal_credentials": "for a bucket: the file with its access key",
}

// settingsModel returns a node.toml that shows every key.
func settingsModel() ([]byte, error) { return commented(example(), begun, begunChains) }

// SaveNewcomer writes a commented node.toml with the name, addresses, checkpoints and peers of c, and with an
// entry for each chain, in which the operator enters their endpoint.
func SaveNewcomer(c Config, chains []ledger.ChainParam) error {
	all, enabled := example(), maps.Clone(begun)
	all.Name, all.Listen, all.API, all.Peers = c.Name, c.Listen, c.API, c.Peers
	enabled["name"], enabled["peers"] = true, true
	if len(c.Checkpoints) > 0 {
		all.Checkpoints, enabled["checkpoints"] = c.Checkpoints, true
	}
	examples := all
	all.Chains = nil
	for _, p := range chains {
		entry := ChainConfig{Name: p.Name}
		if known := examples.endpointsOf(p.Name); len(known) > 0 { // It may show the keys for credentials.
			entry = known[0]
			entry.URL = ""
		}
		all.Chains = append(all.Chains, entry)
	}
	text, err := commented(all, enabled, len(chains))
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(c.Dir, "node.toml"), text, 0o600)
}

// commented encodes c with an explanation of each key. Only the enabled keys and the first enabledChains
// endpoints are not commented out.
func commented(c Config, enabled map[string]bool, enabledChains int) ([]byte, error) {
	all, err := toml.Marshal(c)
	if err != nil {
		return nil, err
	}
	var out strings.Builder
	out.WriteString("# Configuration of this Coffer node. A setting that is commented out shows its default value, or\n" +
		"# an example if it has no default. Validate this file with: coffer node start --check --dir DIR\n")
	table, said, chains := "", map[string]bool{}, 0
	for line := range strings.Lines(string(all)) {
		key, _, isKey := strings.Cut(line, " = ")
		switch {
		case strings.HasPrefix(line, "["):
			table = strings.Trim(line, "[]\n")
			key = table
			if table == "chain" {
				chains++
			}
		case !isKey:
			continue
		case table == "peers": // its keys are member IDs
			key = table
		case table != "":
			key = table + "." + key
		}
		words, within := settingWords[key], isKey && table != ""
		if !within {
			out.WriteByte('\n')
		}
		switch {
		case words == "" || said[key]:
		case within:
			line = strings.TrimSuffix(line, "\n") + " # " + words + "\n"
		default:
			fmt.Fprintf(&out, "# %s\n", strings.ReplaceAll(words, "\n", "\n# "))
		}
		said[key] = true
		if !enabled[key] || table == "chain" && chains > enabledChains {
			out.WriteString("# ")
		}
		out.WriteString(line)
	}
	return []byte(out.String()), nil
}

// Init writes a commented node.toml into dir that only its owner can read. If the file exists, Init leaves it
// unchanged and returns false.
func Init(dir string) (made bool, err error) {
	b, err := settingsModel()
	if err != nil {
		return false, err
	}
	f, err := os.OpenFile(filepath.Join(dir, "node.toml"), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	_, err = f.Write(b)
	return true, errors.Join(err, f.Close())
}
