package history

// readBatch is how many records a reader fetches while it holds the lock on the files.
const readBatch = 32

// reader goes through the records of a key, newest first. It reads each record and each
// segment's index once, and holds no lock between calls.
type reader struct {
	store   *Store
	key     Key
	fetched []Record
	index   indexCache
	done    bool
}

// indexCache holds the offsets of a key in one segment that have not been read yet.
type indexCache struct {
	segment *segment
	offsets []uint32
}

// newest is the newest record below a LogIndex, which must not be 0 or rise between calls.
func (r *reader) newest(below uint64) (rec Record, found bool, err error) {
	for len(r.fetched) > 0 && r.fetched[0].Height >= below {
		r.fetched = r.fetched[1:]
	}
	if len(r.fetched) == 0 && !r.done {
		if r.fetched, err = r.store.find(r.key, below, readBatch, &r.index); err != nil {
			return Record{}, false, err
		}
		r.done = len(r.fetched) < readBatch
	}
	if len(r.fetched) == 0 {
		return Record{}, false, nil
	}
	return r.fetched[0], true, nil
}
