package p2p

import (
	"sync"

	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/host/eventbus"
)

// agents holds the agent strings of peers, which libp2p requests on every new connection. An entry is deleted with its
// connection, because the peer may run another release when it reconnects.
type agents struct {
	mu   sync.Mutex
	said map[string]string // user agents, by connection
}

// hearAgents records the agent strings of new connections until the host is closed.
func (h *Host) hearAgents() error {
	h.agents.said = map[string]string{}
	sub, err := h.host.EventBus().Subscribe(new(event.EvtPeerIdentificationCompleted), eventbus.Name("coffer/agents"), eventbus.BufSize(4*MaxPeers))
	if err != nil {
		return err
	}
	h.run(func() {
		defer sub.Close()
		for {
			select {
			case e, ok := <-sub.Out():
				if !ok {
					return
				}
				if id, ok := e.(event.EvtPeerIdentificationCompleted); ok && id.Conn != nil {
					h.noteAgent(id.Conn, id.AgentVersion)
				}
			case <-h.ctx.Done():
				return
			}
		}
	})
	return nil
}

func (h *Host) noteAgent(c network.Conn, agent string) {
	h.agents.mu.Lock()
	defer h.agents.mu.Unlock()
	if !c.IsClosed() { // checked under the lock that forgetAgent takes
		h.agents.said[c.ID()] = agent
	}
}

func (h *Host) forgetAgent(c network.Conn) {
	h.agents.mu.Lock()
	defer h.agents.mu.Unlock()
	delete(h.agents.said, c.ID())
}

// Agent returns a peer's agent string. It returns false if the peer is not connected, or if one of its connections has
// reported none yet or a different one.
func (h *Host) Agent(id ID) (string, bool) {
	pid, err := PeerID(id)
	if err != nil {
		return "", false
	}
	return h.agent(pid)
}

func (h *Host) agent(pid peer.ID) (agent string, ok bool) {
	conns := h.host.Network().ConnsToPeer(pid)
	h.agents.mu.Lock()
	defer h.agents.mu.Unlock()
	for i, c := range conns {
		said, known := h.agents.said[c.ID()]
		if !known || i > 0 && said != agent {
			return "", false
		}
		agent = said
	}
	return agent, len(conns) > 0
}
