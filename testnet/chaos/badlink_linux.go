//go:build !nonlinux

package chaos

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// A bad link has a round trip of 300 ms, loses 3% of its frames, and carries 10 Mbit/s each way.
const (
	badLinkDelay = 150 * time.Millisecond
	badLinkLoss  = 0.03
	badLinkRate  = 1_250_000 // bytes per second
	badLinkQueue = 1000      // frames
)

// degrade gives node i a bad link to its peers while wait runs. This process relays the node's frames
// to the bridge meanwhile, because many kernels are built without netem.
func (c *chaosPlace) degrade(i int, wait func()) (err error) {
	bridged, free := c.tag+"s", c.tag+"t"
	if err := ip("link", "add", bridged, "up", "master", c.bridge, "type", "veth", "peer", "name", free); err != nil {
		return err
	}
	defer func() {
		err = errors.Join(err, ip("link", "del", bridged), ip("link", "set", c.outer(i), "master", c.bridge))
	}()
	if err := errors.Join(ip("link", "set", free, "up"), ip("link", "set", c.outer(i), "nomaster")); err != nil {
		return err
	}
	var relays sync.WaitGroup
	defer relays.Wait()
	toNode, err := openFrames(c.outer(i))
	if err != nil {
		return err
	}
	defer toNode.Close()
	toPeers, err := openFrames(free)
	if err != nil {
		return err
	}
	defer toPeers.Close()
	relays.Go(func() { relay(toNode, toPeers) })
	relays.Go(func() { relay(toPeers, toNode) })
	wait()
	return nil
}

// openFrames returns a packet socket on one of this run's interfaces. Its frames keep their offload
// header, because a veth device leaves checksums and segmentation to the receiver.
func openFrames(name string) (*os.File, error) {
	device, err := net.InterfaceByName(name)
	if err != nil {
		return nil, err
	}
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0) // It receives nothing until it is bound.
	if err != nil {
		return nil, err
	}
	all := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ALL))
	err = errors.Join(
		unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_VNET_HDR, 1),
		unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1),
		unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: all, Ifindex: device.Index}))
	if err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), name), nil
}

// relay passes frames on until from is closed.
func relay(from, to *os.File) {
	type frame struct {
		due   time.Time
		bytes []byte
	}
	queue := make(chan frame, badLinkQueue)
	defer close(queue)
	go func() {
		for f := range queue {
			time.Sleep(time.Until(f.due))
			_, _ = to.Write(f.bytes) // A frame that cannot be sent is one more loss.
		}
	}()
	buffer := make([]byte, 1<<17)
	var sent time.Time // when the last frame has left
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		if rand.Float64() < badLinkLoss || len(queue) == cap(queue) {
			continue
		}
		if now := time.Now(); sent.Before(now) {
			sent = now
		}
		sent = sent.Add(time.Duration(n) * time.Second / badLinkRate)
		queue <- frame{sent.Add(badLinkDelay), slices.Clone(buffer[:n])}
	}
}
