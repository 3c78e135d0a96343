package observing

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

// straysFile is the record of unlisted tokens in the node's data directory.
const straysFile = "unlisted-tokens.json"

// Anybody can make a token report transfers, so the record is bounded. An address keeps its
// oldest keptStrays entries, which later spam cannot displace, and its newest ones. A full record
// takes about 3 MB.
const (
	maxStraysPerAddress = 32
	keptStrays          = maxStraysPerAddress / 2
	maxStrays           = 10_000
)

// stray is a transfer of an unlisted token to a deposit address.
type stray struct {
	Chain   string    `json:"chain"`
	Address string    `json:"address"`
	TxID    string    `json:"txid"`
	Token   string    `json:"token"`
	Seen    time.Time `json:"seen"`
}

func (s stray) sighting() client.Sighting {
	return client.Sighting{Chain: s.Chain, Address: s.Address, TxID: s.TxID, Token: s.Token, Ignored: chains.UnlistedToken + s.Token, FirstSeen: s.Seen}
}

// strays is this node's lasting record of unlisted tokens. Chain followers report them only for
// recent blocks. The zero value is an empty record that is not saved.
type strays struct {
	mu        sync.Mutex
	file      string
	byAddress map[string][]stray // by chain/address, oldest first
	count     int
	unsaved   bool
	reported  map[string][]chains.Ignored // by chain: the previous report, whose entries are not added again
}

// open reads the record from a file, once, and saves to that file from then on. An unreadable
// file is renamed, so that it is not overwritten.
func (r *strays) open(file string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.file != "" {
		return nil
	}
	r.file = file
	b, err := os.ReadFile(file)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	var list []stray
	if err == nil {
		err = json.Unmarshal(b, &list)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("read %s: %w", file, err), os.Rename(file, file+".damaged"))
	}
	for _, s := range list {
		r.add(s)
	}
	r.unsaved = false
	return nil
}

// save writes the record if it has changed.
func (r *strays) save() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.unsaved || r.file == "" {
		return nil
	}
	list := make([]stray, 0, r.count)
	for _, key := range slices.Sorted(maps.Keys(r.byAddress)) {
		list = append(list, r.byAddress[key]...)
	}
	b, err := json.Marshal(list)
	if err == nil {
		err = atomicfile.Write(r.file, b)
	}
	r.unsaved = err != nil
	return err
}

// note records the unlisted tokens among what a chain's follower reports.
func (r *strays) note(chain string, report []chains.Ignored, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, i := range report {
		if token, ok := i.Token(); ok && !slices.Contains(r.reported[chain], i) {
			r.add(stray{Chain: chain, Address: i.Address, TxID: i.TxID, Token: token, Seen: now.UTC().Truncate(time.Second)})
		}
	}
	if r.reported == nil {
		r.reported = map[string][]chains.Ignored{}
	}
	r.reported[chain] = report
}

func (r *strays) add(s stray) {
	key := s.Chain + "/" + s.Address
	if slices.ContainsFunc(r.byAddress[key], func(old stray) bool { return old.TxID == s.TxID && old.Token == s.Token }) {
		return
	}
	if r.byAddress == nil {
		r.byAddress = map[string][]stray{}
	}
	r.byAddress[key] = append(r.byAddress[key], s)
	r.count++
	r.unsaved = true
	if len(r.byAddress[key]) > maxStraysPerAddress {
		r.evict(key)
	} else if r.count > maxStrays {
		r.evict(r.fullest())
	}
}

// fullest is the address with the most entries and, among equals, with the oldest entry.
func (r *strays) fullest() (key string) {
	var most []stray
	for k, list := range r.byAddress {
		if len(list) > len(most) || len(list) == len(most) && list[0].Seen.Before(most[0].Seen) {
			key, most = k, list
		}
	}
	return key
}

// evict removes the middle entry of an address.
func (r *strays) evict(key string) {
	list := r.byAddress[key]
	i := min(len(list)/2, keptStrays)
	if r.byAddress[key] = slices.Delete(list, i, i+1); len(list) == 1 {
		delete(r.byAddress, key)
	}
	r.count--
}

// at returns the entries of the addresses, which are given as chain/address.
func (r *strays) at(addresses map[string]bool) (out []client.Sighting) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(addresses)) {
		for _, s := range slices.Backward(r.byAddress[key]) {
			out = append(out, s.sighting())
		}
	}
	return out
}

// of returns the entries of a transaction.
func (r *strays) of(txid string) (out []client.Sighting) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, list := range r.byAddress {
		for _, s := range list {
			if s.TxID == txid {
				out = append(out, s.sighting())
			}
		}
	}
	slices.SortFunc(out, func(a, b client.Sighting) int { return strings.Compare(a.Address+a.Token, b.Address+b.Token) })
	return out
}

// SightingsOf returns what this node saw of a transaction or deposit that the ledger has not counted.
func (n *Observer) SightingsOf(id string) []client.Sighting {
	v, out := n.View(), n.strays.of(id)
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range v.Chains {
		o := n.seen[c.Name]
		for _, in := range o.Inflows {
			if (in.Fact.ID == id || ledger.DepositTransaction(in.Fact.ID) == id) && !v.Counted(in.Fact.ID) {
				out = append(out, sighting(v, in))
			}
		}
		for _, i := range o.Ignored {
			if _, recorded := i.Token(); !recorded && i.TxID == id {
				out = append(out, client.Sighting{Chain: c.Name, Address: i.Address, TxID: i.TxID, Ignored: i.Reason})
			}
		}
	}
	return out
}
