package ethereum

import "sync"

// maxPayments bounds the payments that wait for finality, to about 2 MB.
const maxPayments = 16_384

// payment is a transfer of ether to a watched address that a block has shown.
type payment struct {
	to     string
	height uint64
}

// payments tells the polling of balances where to look first. It is only a hint: the round through all
// addresses finds a deposit whose payment had no room here or was forgotten in a restart.
type payments struct {
	mu      sync.Mutex
	waiting map[payment]bool
}

func (p *payments) add(to string, height uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waiting == nil {
		p.waiting = map[payment]bool{}
	}
	if len(p.waiting) < maxPayments {
		p.waiting[payment{to, height}] = true
	}
}

// due returns up to limit of the payments at or below the final height.
func (p *payments) due(final uint64, limit int) (due []payment) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for pay := range p.waiting {
		if pay.height <= final && len(due) < limit {
			due = append(due, pay)
		}
	}
	return due
}

func (p *payments) remove(done []payment) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, pay := range done {
		delete(p.waiting, pay)
	}
}
