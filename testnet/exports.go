package testnet

import (
	"context"
	"io"

	"github.com/coffer-network/coffer/testnet/internal/chainrpc"
	"github.com/coffer-network/coffer/testnet/internal/host"
)

// These types are declared and documented in the internal packages.
type (
	Proc       = host.Proc       // a running child process
	ProcConfig = host.ProcConfig // describes a child process
	DiedError  = host.DiedError  // reports that a child process ended unexpectedly
	NodeProc   = host.NodeProc   // one Coffer node of the network
	PortWish   = host.PortWish   // asks for a TCP port on loopback
	Progress   = host.Progress   // shows work that takes more than a second
	Size       = host.Size       // the expected length of such work
	Task       = host.Task       // one piece of work that is being shown

	BitcoinRPC   = chainrpc.Bitcoin // the address of a Bitcoin node, and a small JSON-RPC client for it
	BitcoinError = chainrpc.Error   // a Bitcoin node's rejection of a call
)

// NoProgress shows nothing.
var NoProgress = host.NoProgress

// NewProgress draws bars with the remaining time if w is a terminal, and writes plain lines otherwise.
func NewProgress(w io.Writer) Progress { return host.NewProgress(w) }

// StartProc starts a child process and waits until it is ready. ctx bounds only the start.
func StartProc(ctx context.Context, cfg ProcConfig) (*Proc, error) { return host.StartProc(ctx, cfg) }

// PickPort returns the requested port if it is free, or any free port, which it reserves for about a minute.
func PickPort(wish PortWish) (int, error) { return host.PickPort(wish) }

// Loopback returns the address of a port on loopback.
func Loopback(port int) string { return host.Loopback(port) }

// LockDir makes this process the only testnet of the directory, which it creates if needed.
func LockDir(dir string) (unlock func(), err error) { return host.LockDir(dir) }

// NodeName returns the name of node i and of its directory.
func NodeName(i int) string { return host.NodeName(i) }

// Poll calls done until it returns true or an error, or until ctx ends.
func Poll(ctx context.Context, done func() (bool, error)) error { return host.Poll(ctx, done) }
