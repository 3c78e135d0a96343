package session

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/node/api/client"
)

// Limits are those of a transfer to a deposit address, in base units.
type Limits struct {
	Minimum      string     `json:"minimum,omitempty"` // absent if the node cannot quote it
	MinimumUntil *time.Time `json:"minimumValidUntil,omitempty"`
	Room         string     `json:"room,omitempty"` // the largest transfer; absent if there is no limit
}

// Deposit is a verified deposit address with its limits.
type Deposit struct {
	client.Address
	Limits

	Asset   client.Asset `json:"-"`
	Fee     string       `json:"fee,omitempty"` // what a first deposit to a supply address is expected to cost
	network string       // as OnNetwork returns it
	notes   []string     // what else the sender must know about the pool or the debt
}

// DepositAddress derives and verifies an account's address for an asset and a purpose, and reads its limits. The address
// is of use without them, so a failure to read them is only noted.
func DepositAddress(ctx context.Context, c *client.Client, a *client.Account, asset client.Asset, purpose string, others ...*client.Client) (Deposit, error) {
	at, err := c.DepositAddress(ctx, a.ID, asset, purpose, others...)
	if errors.Is(err, client.ErrNoAddress) {
		err = fmt.Errorf("%w: the cluster has not generated its keys yet, has just rotated them, or has just listed the chain: try again in a moment", err)
	}
	if err != nil {
		return Deposit{}, err
	}
	d := Deposit{Address: at, Asset: asset, network: OnNetwork(ctx, c, asset)}
	if x := PositionIn(a, asset.ID); purpose == client.Repay && !cli.IsZero(x.Owed) { // A repayment needs no room.
		if q := x.Repayment; q != nil && q.Blocked == "" {
			d.Minimum, d.MinimumUntil = q.Minimum, &q.ValidUntil
		}
		return d, nil
	}
	if purpose == client.Repay {
		d.notes = append(d.notes, "The account owes no "+cli.Name(asset.Symbol)+" now, so a transfer would repay nothing.")
	}
	pool, err := c.Pool(ctx, asset.ID)
	if err != nil {
		return d, nil
	}
	if d.Fee = pool.DepositFee; pool.MinDepositUntil != nil {
		d.Minimum, d.MinimumUntil = pool.MinDeposit, pool.MinDepositUntil
	}
	switch d.Room = pool.MaxDeposit; {
	case pool.Paused || pool.Frozen:
		d.Room, d.notes = "0", append(d.notes, "The pool is paused or frozen. A deposit would be suspended, not supplied.")
	case d.Room != "" && (cli.IsZero(d.Room) || cli.IsLess(d.Room, pool.MinDeposit)):
		d.Room, d.notes = "0", append(d.notes, "The pool is at its supply cap or cover limit. A deposit would be suspended, not supplied.")
	}
	if !cli.IsZero(pool.Deficit) {
		d.notes = append(d.notes, "This pool has "+view.DeficitOf(pool.Pool)+". If it is not covered, lenders bear it.")
	}
	return d, nil
}

// PositionIn returns an account's position in a pool, which is empty if it has none.
func PositionIn(a *client.Account, pool string) client.Position {
	for _, x := range a.Health.Positions {
		if x.Pool == pool {
			return x
		}
	}
	return client.Position{}
}

// Print prints the address after a label, and under it its minimum and room. Every command prints deposit addresses
// with it. Without a label, the address stands alone, and the limits may go to a second printer.
func (d Deposit) Print(p *cli.Printer, label string, limits *cli.Printer) {
	if label == "" {
		p.Row(d.Pay())
	} else {
		p.Row(label, d.Pay()+d.network)
	}
	if d.ICRC1 != "" && d.ICRC1 != d.Pay() {
		limits.Under("For wallets that ask for a principal: " + d.ICRC1)
	}
	switch {
	case d.Room == "0":
	case d.MinimumUntil == nil:
		limits.Remark("The node cannot quote the minimum now. A small transfer may not be credited.")
	case !cli.IsZero(d.Minimum):
		limits.Under("Minimum: " + d.Exact(d.Minimum) + " per transfer (includes fees, quoted until " + d.MinimumUntil.Format(time.RFC3339) + ")")
	}
	if !cli.IsZero(d.Room) {
		limits.Remark("Room: " + d.Exact(d.Room) + ". A larger deposit is suspended: none of it counts, and sending it back costs a fee.")
	}
	for _, note := range d.notes {
		limits.Remark(note)
	}
}

// Exact formats an amount that is to be sent to the address.
func (d Deposit) Exact(units string) string {
	return cli.Exact(units, d.Asset.Decimals, d.Asset.Symbol) + d.network
}

// CheckRoom returns an error if the pool would suspend a deposit for its size. Without an amount, it checks that any fits.
func (d Deposit) CheckRoom(units string) error {
	switch {
	case d.Room == "0":
		return fmt.Errorf("the pool %s would suspend a deposit now, because it is full, paused or frozen", d.Asset.ID)
	case cli.IsLess(d.Room, units):
		return fmt.Errorf("the pool has room for only %s, and would suspend a larger deposit in full", d.Exact(d.Room))
	}
	return nil
}

// CheckMinimum returns an error if an amount is given and is too small to be credited.
func (d Deposit) CheckMinimum(units string) error {
	switch {
	case units == "0":
		return cli.Usagef("the amount must be above 0")
	case cli.IsLess(units, d.Minimum):
		return fmt.Errorf("%s would not be credited: send at least %s", d.Exact(units), d.Exact(d.Minimum))
	}
	return nil
}

// ShowAlone prints the address alone on standard output, so that a script can use it. With --json, it prints nothing.
func (s *Session) ShowAlone(d Deposit) error {
	if s.JSON {
		return nil
	}
	out, notes := cli.NewPrinter(s.Cmd.OutOrStdout()), cli.NewPrinter(s.Cmd.ErrOrStderr())
	d.Print(out, "", notes)
	return errors.Join(out.Flush(), notes.Flush())
}
