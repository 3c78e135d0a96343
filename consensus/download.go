package consensus

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/ledger"
)

// A download outlasts its sender's leadership. While the cluster waits for the member that needs
// the snapshot, nothing commits, so members complain about one leader after the other. Suspending
// their complaints instead would let a faulty leader hold the cluster for as long as it keeps a
// download open. The contents do not depend on who leads: they are checked and corroborated.

// Downloads from several members would share the link, so one has priority and slows the others
// down. Priority never ends a download, because a faulty member could exploit that.
const (
	// fastDownload is the rate, in bytes per second, at which a download with priority keeps the link
	// to itself. It is a quarter of the 10 Mbit/s that operators must provide, so that a download
	// reaches it while it still shares the link.
	fastDownload = 312_500
	// maxYield is the longest pause between two reads, so that a stream does not time out.
	maxYield = time.Second
)

var (
	errDownloading = errors.New("a snapshot from this member is already being downloaded")
	errCrowded     = errors.New("the disk had no room for all downloads")
	errOvertaken   = errors.New("this node's log has advanced since the download began")
)

// download is a snapshot that is arriving.
type download struct {
	from     ledger.MemberID
	index    uint64 // of the snapshot
	size     int64
	ownIndex uint64 // where this node's log ended at the start

	crowded atomic.Bool // The disk had no room for one of the running downloads.

	// Guarded by downloads.mu:
	received   int64
	yieldUntil time.Time
}

// downloaded is the stream of a snapshot that has arrived in full.
type downloaded struct {
	*os.File
	*download
}

// downloads are the running downloads, at most one from each member.
type downloads struct {
	mu       sync.Mutex
	running  map[ledger.MemberID]*download
	attempts map[ledger.MemberID]int // downloads begun since this node's log has ended at ownIndex
	ownIndex uint64
}

// begin registers a download, unless one from the same member is running.
func (ds *downloads) begin(d *download) bool {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if ds.running[d.from] != nil {
		return false
	}
	if ds.running == nil {
		ds.running = map[ledger.MemberID]*download{}
	}
	if ds.attempts == nil || ds.ownIndex != d.ownIndex {
		ds.attempts, ds.ownIndex = map[ledger.MemberID]int{}, d.ownIndex
	}
	ds.running[d.from] = d
	ds.attempts[d.from]++
	return true
}

// advance counts n more bytes of d, makes the downloads below it yield, and returns how long d must
// yield itself. The sender with fewer attempts has priority, and then the download that is ahead.
// A faulty member can therefore delay a snapshot by size/fastDownload for each attempt of its
// honest sender. No download yields to a snapshot from which its sender's log would not continue.
func (ds *downloads) advance(d *download, n int, trailingLogs uint64) time.Duration {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	now := time.Now()
	d.received += int64(n)
	for _, other := range ds.running {
		priority := cmp.Or(cmp.Compare(ds.attempts[other.from], ds.attempts[d.from]), cmp.Compare(d.received, other.received))
		if priority > 0 && d.received <= other.size && d.index+trailingLogs > other.index {
			owed := max(other.yieldUntil.Sub(now), 0) + time.Duration(n)*time.Second/fastDownload
			other.yieldUntil = now.Add(min(owed, maxYield))
		}
	}
	return d.yieldUntil.Sub(now)
}

// crowd ends all downloads, so that one that merely trickles does not keep the others' disk space.
func (ds *downloads) crowd() {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	for _, d := range ds.running {
		d.crowded.Store(true)
	}
}

func (ds *downloads) end(from ledger.MemberID) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	delete(ds.running, from)
}

func (ds *downloads) comesFrom(m ledger.MemberID) bool {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	return ds.running[m] != nil
}

// download copies the stream to a file before raft gets the request. Raft reads a snapshot in its
// main loop, where a slow sender would keep it from doing anything else.
func (f *fence) download(rpc raft.RPC, cmd *raft.InstallSnapshotRequest) {
	from, _ := memberOf(raft.ServerID(cmd.ID)) // checked by admit
	d := &download{from: from, index: cmd.LastLogIndex, size: cmd.Size, ownIndex: f.lastIndex()}
	if !f.downloads.begin(d) {
		f.refuse(rpc, errDownloading)
		return
	}
	answer, err := f.receive(d, cmd, rpc.Reader)
	f.downloads.end(from)
	if err != nil {
		f.refuse(rpc, fmt.Errorf("download snapshot: %w", err))
		return
	}
	rpc.RespChan <- answer
}

// receive stores the stream in a temporary file, has that installed, and returns the answer.
func (f *fence) receive(d *download, cmd *raft.InstallSnapshotRequest, r io.Reader) (answer raft.RPCResponse, err error) {
	file, err := os.CreateTemp(f.c.snaps.dir, "download-*.tmp")
	if err != nil {
		return answer, err
	}
	defer file.Close()
	if err := os.Remove(file.Name()); err != nil { // The file exists as long as it is open.
		return answer, err
	}
	if _, err := io.CopyN(downloadWriter{f, d, file}, r, cmd.Size); err != nil {
		return answer, err
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return answer, err
	}
	answers := make(chan raft.RPCResponse, 1)
	select {
	case f.again <- raft.RPC{Command: cmd, Reader: downloaded{file, d}, RespChan: answers}:
	case <-f.done:
		return answer, ErrClosed
	}
	select {
	case answer = <-answers:
		return answer, nil
	case <-f.done:
		return answer, ErrClosed
	}
}

// downloadWriter ends a download that is no longer needed, or for which the disk has no room.
type downloadWriter struct {
	f    *fence
	d    *download
	file *os.File
}

func (w downloadWriter) Write(b []byte) (int, error) {
	if w.f.lastIndex() != w.d.ownIndex {
		return 0, errOvertaken
	}
	if err := w.f.c.roomForSnapshot(); err != nil {
		w.f.downloads.crowd()
		return 0, err
	}
	if w.d.crowded.Load() {
		return 0, errCrowded
	}
	time.Sleep(w.f.downloads.advance(w.d, len(b), w.f.c.cfg.Settings.TrailingLogs))
	return w.file.Write(b)
}

// roomForSnapshot keeps another member's snapshot from filling the disk, which would end the node.
func (c *Consensus) roomForSnapshot() error {
	if o, ok := errors.AsType[*Overload](c.room()); ok && o.Limit == LimitDisk {
		return o
	}
	return nil
}

// reprobe takes the place of the transfer that follows a failed one. Raft sends a follower
// snapshots until one succeeds, even if the follower has meanwhile installed another member's. After
// a success it asks where the follower's log ends, and sends a snapshot again only if necessary.
//
// The success commits nothing, because a snapshot is already committed. Raft also takes it as a
// confirmation of its leadership, so it is reported only if the follower accepts a heartbeat.
func (f *fence) reprobe(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse) error {
	var beat raft.AppendEntriesResponse
	if err := f.Transport.AppendEntries(id, target, &raft.AppendEntriesRequest{RPCHeader: args.RPCHeader, Term: args.Term}, &beat); err != nil {
		return err
	}
	f.unsent.Delete(id)
	*resp = raft.InstallSnapshotResponse{RPCHeader: beat.RPCHeader, Term: beat.Term, Success: beat.Success}
	return f.believe(id, args.Term, resp.Term)
}

// resume repeats a rejected request from the end of the follower's log, if that lies further on.
// A follower that has installed a newer snapshot than the leader's rejects all entries before it,
// and Raft would search backwards for ever. If the logs match at that end, they match before it.
func (f *fence) resume(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	var own raft.Log
	end := [2]uint64{args.Term, resp.LastLog}
	if known, _ := f.diverged.Load(id); known == end || resp.LastLog <= args.PrevLogEntry || f.logs.GetLog(resp.LastLog, &own) != nil {
		return nil
	}
	rest := *args
	rest.PrevLogEntry, rest.PrevLogTerm = own.Index, own.Term
	rest.Entries = args.Entries[min(own.Index-args.PrevLogEntry, uint64(len(args.Entries))):]
	*resp = raft.AppendEntriesResponse{}
	err := f.sendEntries(id, target, &rest, resp)
	if err == nil && !resp.Success {
		f.diverged.Store(id, end)
	}
	return err
}
