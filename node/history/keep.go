package history

// MinMiB is the smallest size for Keep: one segment that is being written, and one full segment.
const MinMiB = 2 * SegmentBytes >> 20

// Keep limits the history to about the given number of MiB, instead of MaxSegments files. Any excess is deleted when
// the next segment begins.
func (c Config) Keep(mib int) Config {
	c.segmentBytes, c.segments = SegmentBytes, max(mib, MinMiB)/(SegmentBytes>>20)
	return c
}
