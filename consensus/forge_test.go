package consensus

import (
	"bytes"
	"io"
	"testing"
)

func TestForgedSnapshotDiffersOnlyInItsIndex(t *testing.T) {
	virtual(t, 3, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		f := c.follower()
		c.submit(f, "x")
		const index = 1 << 40
		meta, stream, err := f.ForgeSnapshot(index)
		if err != nil || meta.Index != index || meta.Size != int64(len(stream)) {
			t.Fatalf("%+v of %d bytes, %v", meta, len(stream), err)
		}
		split := func(b []byte) (streamHead, []byte) {
			r := bytes.NewReader(b)
			head, err := readPrefix(r, c.id)
			if err != nil {
				t.Fatal(err)
			}
			rest, _ := io.ReadAll(r)
			return head, rest
		}
		_, own := c.stream(f)
		want, wantRest := split(own)
		want.Index = index
		if got, rest := split(stream); got != want || !bytes.Equal(rest, wantRest) {
			t.Errorf("%+v, want %+v", got, want)
		}
	})
}
