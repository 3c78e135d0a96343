package operation

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/genesischeck"
	"github.com/spf13/cobra"
)

// printGenesisModel prints the model with the members from codes and the start heights from the endpoints of the
// node in dir. Whatever is not given remains a placeholder.
func printGenesisModel(cmd *cobra.Command, model modelValues, codes []string, dir string) (err error) {
	if len(codes) > 0 {
		if model.members, err = readFounders(codes); err != nil {
			return cli.Usagef("%w", err)
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "Found %d member codes.\n", len(model.members))
	}
	if dir != "" {
		if model.starts, err = readStarts(cmd, model, dir); err != nil {
			return err
		}
	}
	var text bytes.Buffer
	if err := model.write(&text); err != nil {
		return err
	}
	if len(codes) > 0 {
		for _, line := range placeholderLine.FindAll(text.Bytes(), -1) {
			fmt.Fprintf(cmd.ErrOrStderr(), "Replace this placeholder: %s\n", line)
		}
	}
	printWarnings(cmd.ErrOrStderr(), ledger.Genesis{Epoch: ledger.Epoch{Members: model.members, F: mostByzantine(len(model.members))}})
	if model.guardians == nil {
		fmt.Fprintln(cmd.ErrOrStderr(), noGuardiansWarning)
	}
	_, err = text.WriteTo(cmd.OutOrStdout())
	return err
}

// readFounders returns the first members of a cluster. A member without a name is named after its position.
func readFounders(codes []string) ([]ledger.Member, error) {
	members, err := parseCodeArguments(codes)
	if err != nil {
		return nil, err
	}
	for i, m := range members {
		if first := slices.IndexFunc(members, func(other ledger.Member) bool { return other.ID == m.ID }); first < i {
			return nil, fmt.Errorf("member codes %d and %d describe the same node, operated by %q: pass each member once", first+1, i+1, m.Operator)
		}
	}
	if len(members) < 3 || len(members) > ledger.MaxMembers {
		return nil, fmt.Errorf("expected 3 to %d member codes, including your own, but found %d", ledger.MaxMembers, len(members))
	}
	withoutAddress := slices.IndexFunc(members, func(m ledger.Member) bool { return m.Addr == "" })
	for i, m := range members {
		if m.Addr == "" && i > withoutAddress {
			return nil, fmt.Errorf(`member codes %d and %d have no address, so these nodes could not connect to each other: their operators can add one with "coffer node code --dir DIR --addr ADDRESS"`, withoutAddress+1, i+1)
		}
		members[i].Name = cmp.Or(m.Name, fmt.Sprint("node-", i+1))
	}
	return members, genesischeck.CheckMembers(members)
}

// readStarts returns the current heights of the model's chains, according to the endpoints of the node in dir.
func readStarts(cmd *cobra.Command, model modelValues, dir string) (map[string]uint64, error) {
	g, err := model.decode()
	if err != nil {
		return nil, err
	}
	id, err := datadir.ReadIdentity(dir)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(model.members, func(m ledger.Member) bool { return m.ID == id }) {
		return nil, cli.Usagef(`your own member code is missing: "coffer node code --dir %s" prints it`, quoted(dir))
	}
	cfg, err := config.Load(dir)
	if err != nil {
		return nil, err
	}
	return cfg.Heights(cmd.Context(), g.Listing())
}

// mostByzantine returns how many Byzantine members a committee of n can tolerate.
func mostByzantine(n int) int { return (n - 1) / 3 }

// recommendedThreshold returns the quorum of n members of which f may be Byzantine. It is the highest signing
// threshold that costs no availability, because a payout needs that many approvals anyway.
func recommendedThreshold(n, f int) int { return (n+f)/2 + 1 }
