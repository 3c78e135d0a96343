package delay

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"testing"
	"time"

	"github.com/coffer-network/coffer/testnet/host"
)

func TestProxyDelaysBothDirectionsAndKeepsTheData(t *testing.T) {
	const oneWay = 40 * time.Millisecond
	echo, err := net.Listen("tcp4", host.Loopback(0))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = echo.Close() }()
	go func() {
		if c, err := echo.Accept(); err == nil {
			_, _ = io.Copy(c, c)
			_ = c.Close()
		}
	}()
	p, err := Start(echo.Addr().(*net.TCPAddr).Port, oneWay)
	if err != nil {
		t.Fatal(err)
	}
	c, err := net.Dial("tcp4", host.Loopback(p.Port()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()

	sent, got := make([]byte, 5*chunkBytes), make([]byte, 5*chunkBytes)
	_, _ = rand.Read(sent)
	began := time.Now()
	if _, err := c.Write(sent); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(c, got); err != nil || !bytes.Equal(got, sent) {
		t.Fatalf("the echo differs from what was sent: %v", err)
	}
	if took := time.Since(began); took < 2*oneWay { // A busy machine can only make it longer.
		t.Errorf("the round trip took %s, want at least %s", took, 2*oneWay)
	}
	p.Close()
	if _, err := c.Read(got); err == nil {
		t.Error("the connection outlived the proxy")
	}
}
