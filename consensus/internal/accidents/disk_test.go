package accidents

import (
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/consensus"
)

// disk holds what a process has synced: its log, its Raft state and its keystore. The next process
// gets a copy, so a write that is still under way when the power fails is lost.
type disk struct {
	p *process

	mu          sync.Mutex
	entries     map[uint64]raft.Log
	first, last uint64
	values      map[string][]byte
	numbers     map[string]uint64
}

func newDisk() *disk {
	return &disk{entries: map[uint64]raft.Log{}, values: map[string][]byte{}, numbers: map[string]uint64{}}
}

func (d *disk) clone() *disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	return &disk{entries: maps.Clone(d.entries), first: d.first, last: d.last, values: maps.Clone(d.values), numbers: maps.Clone(d.numbers)}
}

// sync takes as long as the disk needs. Only entries and approvals wait for it: package consensus
// holds a mutex during its other writes, and virtual time stops while a goroutine waits for one.
func (d *disk) sync() {
	if d.p.slowDisk.Load() {
		time.Sleep(250 * time.Millisecond)
	}
	d.p.await(&d.p.hangingDisk)
}

// room answers as package node does with its default limits.
func (d *disk) room(bool) error {
	switch {
	case d.p.fullDisk.Load():
		return &consensus.Overload{Limit: consensus.LimitDisk}
	case d.p.slowDisk.Load():
		return &consensus.Overload{Limit: consensus.LimitSync}
	}
	return nil
}

func (d *disk) FirstIndex() (uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.first, nil
}

func (d *disk) LastIndex() (uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.last, nil
}

func (d *disk) GetLog(index uint64, into *raft.Log) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	e, ok := d.entries[index]
	if !ok {
		return raft.ErrLogNotFound
	}
	*into = e
	return nil
}

func (d *disk) StoreLog(e *raft.Log) error { return d.StoreLogs([]*raft.Log{e}) }

func (d *disk) StoreLogs(es []*raft.Log) error {
	d.sync()
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, e := range es {
		if d.last == 0 {
			d.first = e.Index
		} else if e.Index != d.last+1 {
			return errors.New("the entry would leave a gap in the log")
		}
		d.entries[e.Index], d.last = *e, e.Index
	}
	return nil
}

func (d *disk) DeleteRange(from, to uint64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.entries, func(index uint64, _ raft.Log) bool { return index >= from && index <= to })
	switch {
	case len(d.entries) == 0:
		d.first, d.last = 0, 0
	case from <= d.first:
		d.first = max(d.first, to+1)
	default:
		d.last = min(d.last, from-1)
	}
	return nil
}

func (d *disk) Set(key, value []byte) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.values[string(key)] = value
	return nil
}

func (d *disk) Get(key []byte) ([]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.values[string(key)], nil
}

func (d *disk) SetUint64(key []byte, value uint64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.numbers[string(key)] = value
	return nil
}

func (d *disk) GetUint64(key []byte) (uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.numbers[string(key)], nil
}

func (d *disk) LastPromise() ([]byte, error)  { return d.Get([]byte("promise")) }
func (d *disk) LastRaftMark() ([]byte, error) { return d.Get([]byte("mark")) }
func (d *disk) SaveRaftMark(b []byte) error   { return d.Set([]byte("mark"), b) }

func (d *disk) SavePromise(b []byte) error {
	d.sync()
	return d.Set([]byte("promise"), b)
}
