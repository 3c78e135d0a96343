package operation

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// This file has the operators' proposals about members (spec: committee §3 and §9).

// seatCmd is a command that proposes a change of the committee. The flags of row
// name another m, f or FactQuorum; what is not given stays as it is.
func seatCmd(cmd *cobra.Command, kind string, row bool, read func(*client.Seats, []string) error) *cobra.Command {
	var s client.Seats
	var m, f, facts int
	c := proposeCmd(cmd, false, func(_ string, a []string) (client.Proposal, error) {
		if err := read(&s, a); err != nil {
			return client.Proposal{}, err
		}
		for _, x := range []struct {
			flag  string
			value *int
			to    func(*client.Row)
		}{
			{"m", &m, func(r *client.Row) { r.M = &m }},
			{"f", &f, func(r *client.Row) { r.F = &f }},
			{"fact-quorum", &facts, func(r *client.Row) { r.FactQuorum = &facts }},
		} {
			if !cmd.Flags().Changed(x.flag) {
				continue
			}
			if *x.value < 0 {
				return client.Proposal{}, cli.Usagef("--%s %d: must not be negative", x.flag, *x.value)
			}
			if s.Row == nil {
				s.Row = &client.Row{}
			}
			x.to(s.Row)
		}
		return client.Proposal{Kind: kind, Seats: &s}, nil
	})
	if row {
		c.Flags().IntVar(&m, "m", 0, "new signing threshold (default: unchanged)")
		c.Flags().IntVar(&f, "f", 0, "new number of Byzantine members to tolerate (default: unchanged)")
		c.Flags().IntVar(&facts, "fact-quorum", 0, "new number of matching attestations that establish a fact (default: unchanged, or lowered to fit a smaller committee)")
	}
	return c
}

// newcomer gives cmd the flags that describe a node.
func newcomer(cmd *cobra.Command, in *client.Newcomer) *cobra.Command {
	f := cmd.Flags()
	f.StringVar(&in.Name, "name", "", "display name of the new member")
	f.StringVar(&in.Operator, "operator", "", "name of the operator; each operator can run only one member")
	f.StringVar(&in.Addr, "addr", "", "address at which peers first reach the new node, as host:port or a multiaddr")
	return cmd
}

// memberCodeStart also matches a code whose prefix is damaged, because a member ID in hex has no such letter.
var memberCodeStart = regexp.MustCompile(`(?is)^\W*co|[g-wyz].{64}`)

// described completes in from a member ID, or from a member code that the shell may have split into several words.
// Flags take precedence over the code.
func described(notes io.Writer, in *client.Newcomer, words []string) error {
	if !strings.HasPrefix(in.Addr, "/") { // The node validates a multiaddr.
		addr, err := parsePublicAddress(in.Addr)
		if err != nil {
			return cli.Usagef("--addr: %w", err)
		}
		in.Addr = addr.String()
	}
	if in.ID = words[0]; len(words) > 1 || memberCodeStart.MatchString(in.ID) {
		members, err := parseMemberCodes(words...)
		if err != nil {
			return cli.Usagef("%w", err)
		}
		if members = slices.Compact(members); len(members) > 1 { // "coffer node join" prints the code twice.
			return cli.Usagef("expected one member code, but found %d: propose one new member at a time", len(members))
		}
		m := members[0]
		m.Operator, m.Addr = cmp.Or(in.Operator, m.Operator), cmp.Or(in.Addr, m.Addr)
		*in = client.Newcomer{ID: m.ID.String(), Name: cmp.Or(in.Name, m.Name, fmt.Sprintf("node-%.8s", m.ID)), Operator: m.Operator, Addr: m.Addr}
		fmt.Fprintln(notes, describeMember(m))
	}
	switch {
	case in.Name == "":
		return cli.Usagef("--name is required: pass the name of the new member")
	case in.Operator == "":
		return cli.Usagef("--operator is required: pass the name of the new member's operator")
	}
	return nil
}

func newVoteAdmitCmd() (cmd *cobra.Command) {
	var in client.Newcomer
	return newcomer(seatCmd(&cobra.Command{
		Use: "admit CODE", Short: "Propose to admit a new member",
		Long: `CODE is the member code that "coffer node join" or "coffer node init" printed on the new machine.
--name, --operator and --addr override its values. With these flags, a member ID is enough.

After the proposal passes, the node follows the log without key shares until its first quarantine
has ended and the cluster receives its clock attestations. All keys are then reshared to include
it. No address changes. Only one node can be admitted at a time.

The signing threshold stays the same unless you pass --m. From four members to five, pass --m 4, or
any three of the five could take all funds. "coffer votes" shows the resulting threshold and
committee size.`,
		Example: "  coffer vote admit coffer1abk… --m 4 --text 'Eve joins' --dir ./n1",
		Args:    cli.Args(cobra.MinimumNArgs(1)),
	}, "admit", true, func(s *client.Seats, a []string) error {
		s.In = &in
		return described(cmd.ErrOrStderr(), &in, a)
	}), &in)
}

func newVoteReplaceCmd() (cmd *cobra.Command) {
	var in client.Newcomer
	var urgent bool
	cmd = newcomer(seatCmd(&cobra.Command{
		Use: "replace MEMBER CODE", Short: "Propose to replace a member with a new node",
		Long: `MEMBER is the name or ID of the member to replace. CODE is the member code that "coffer node join"
or "coffer node init" printed on the new machine. --name, --operator and --addr override its values.
With these flags, a member ID is enough.

The outgoing member is not needed, because any m of the others (the signing threshold) can reshare
the keys. The size of the committee stays the same.

--urgent skips the first quarantine. Use it when the outgoing member has already failed. The
second quarantine still applies, during which the outflow caps are reduced to a quarter.`,
		Example: "  coffer vote replace node-4 coffer1abk… --urgent --text 'disk lost' --dir ./n1",
		Args:    cli.Args(cobra.MinimumNArgs(2)),
	}, "replace", true, func(s *client.Seats, a []string) error {
		s.In, s.Out, s.Urgent = &in, a[0], urgent
		return described(cmd.ErrOrStderr(), &in, a[1:])
	}), &in)
	cmd.Flags().BoolVar(&urgent, "urgent", false, "skip the first quarantine")
	return cmd
}

func newVoteEvictCmd() *cobra.Command {
	return seatCmd(&cobra.Command{
		Use: "evict MEMBER", Short: "Propose to remove a member or an admitted node",
		Long: `MEMBER is a name or a member ID. That member's own vote does not count, and it takes no part in
the resharing.

An eviction cannot be rolled back. The key shares of the previous epoch are erased as soon as the
new ones have produced a signature.`,
		Example: "  coffer vote evict node-4 --text 'signed two prices for one round' --dir ./n1",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, "evict", true, func(s *client.Seats, a []string) error {
		s.Out = a[0]
		return nil
	})
}

func newVoteRefreshCmd() *cobra.Command {
	return seatCmd(&cobra.Command{
		Use: "refresh", Short: "Propose new key shares for the same members",
		Long: `Reshares every key among the current members. No address changes. The same proposal can change the
signing threshold (--m), the number of tolerated Byzantine members (--f) and the fact quorum.

Refresh the key shares every 30 days, after an eviction, after a restore from backup, and whenever
you suspect that a share has leaked. If m shares may have leaked, use "coffer vote rekey".`,
		Example: "  coffer vote refresh --text 'monthly' --dir ./n1\n  coffer vote refresh --m 4 --text 'four must sign' --dir ./n1",
		Args:    cli.Args(cobra.NoArgs),
	}, "refresh", true, func(*client.Seats, []string) error { return nil })
}

func newVoteRekeyCmd() *cobra.Command {
	return seatCmd(&cobra.Command{
		Use: "rekey", Short: "Propose new keys, and move all funds to them",
		Long: `Use this if somebody may have obtained m key shares of one epoch. The members generate new keys,
and the cluster moves all funds to them, even while payouts are halted or paused. Every deposit
address changes. Deposits to the old addresses are still credited, once they have been moved.

The proposal takes effect as soon as a quorum agrees, and it cannot be rolled back. All members
take part, so first replace any member that is offline or under suspicion. "coffer status" shows
the progress.`,
		Example: "  coffer vote rekey --text 'three backups were stolen' --dir ./n1",
		Args:    cli.Args(cobra.NoArgs),
	}, "rekey", false, func(*client.Seats, []string) error { return nil })
}

func newVoteAbortCmd() *cobra.Command {
	return seatCmd(&cobra.Command{
		Use: "abort [EPOCH]", Short: "Propose to abandon the epoch that is being prepared",
		Long: `The current epoch stays active and keeps signing, and the abandoned epoch's number is not reused.
A node that was about to join stays admitted, but needs another vote to become a member.

An epoch cannot be abandoned once its activation has begun, because the activation may already be
certified. EPOCH defaults to the epoch that your node shows as being prepared.`,
		Example: "  coffer vote abort --text 'node-5 is gone' --dir ./n1",
		Args:    cli.Args(cobra.MaximumNArgs(1)),
	}, "abort", false, epochArg)
}

func newVoteRollbackCmd() *cobra.Command {
	return seatCmd(&cobra.Command{
		Use: "rollback [EPOCH]", Short: "Propose to return to the members and key shares of the previous epoch",
		Long: `Use this if the key shares of a new epoch cannot sign. A rollback is possible for a day after the
epoch's activation, but not after an eviction. Follow it with "coffer vote refresh".

EPOCH is the epoch to return to, and defaults to the previous one.`,
		Example: "  coffer vote rollback --text 'the new key shares do not sign' --dir ./n1",
		Args:    cli.Args(cobra.MaximumNArgs(1)),
	}, "rollback", false, epochArg)
}

func epochArg(s *client.Seats, a []string) error {
	if len(a) == 0 {
		return nil
	}
	n, err := strconv.ParseUint(a[0], 10, 64)
	if err != nil || n == 0 {
		return cli.Usagef("epoch %q: expected a number greater than 0", a[0])
	}
	s.Epoch = n
	return nil
}
