package released

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var record = flag.String("record", "", "write down what programs rely on as this release's")

// Check compares the current facts of an area with the record of each release.
func Check(t *testing.T, area string, now Facts) {
	t.Helper()
	if len(now) == 0 {
		t.Fatalf("%s: nothing was found", area)
	}
	check(t, area, now.String(), func(old string) ([]Break, error) {
		f, err := parse(old)
		return Compare(f, now), err
	})
}

// check reads each release's record of an area and reports the breaking changes, except those that
// corrected.txt or superseded.txt explains.
func check(t *testing.T, area, now string, compare func(old string) ([]Break, error)) {
	t.Helper()
	dir := home(t)
	if *record != "" {
		write(t, filepath.Join(dir, "records", *record, area+".txt"), now)
	}
	files, err := filepath.Glob(filepath.Join(dir, "records", "*"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no release is recorded in %s (%v)", dir, err)
	}
	var list []byte
	for _, name := range []string{"corrected.txt", "superseded.txt"} {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		list = append(append(list, text...), '\n')
	}
	explained, err := corrections(string(list), area)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range files {
		release := filepath.Base(d)
		old, err := os.ReadFile(filepath.Join(d, area+".txt"))
		if errors.Is(err, fs.ErrNotExist) && strings.HasPrefix(area, "go.ledger.") { // That release's client did not refer to it. The area "go" covers it.
			continue
		}
		if err != nil {
			t.Errorf("the record of release %s lacks an area: %v", release, err)
			continue
		}
		breaks, err := compare(string(old))
		if err != nil {
			t.Errorf("the record of release %s, %s: %v", release, area, err)
		}
		missing := ""
		for _, b := range breaks {
			key := entry(release, area, b.What)
			if _, ok := explained[key]; ok {
				delete(explained, key)
				continue
			}
			t.Errorf("%s %s", b.What, b.How)
			missing += "\n" + key + " -- REASON"
		}
		if missing != "" {
			t.Errorf("Programs written against release %s rely on this. Put it back, or, where it was wrong, add to node/released/corrected.txt:%s", release, missing)
		}
	}
	for key := range explained {
		t.Errorf("no longer needed in corrected.txt or superseded.txt of node/released: %s", key)
	}
}

func entry(release, area, what string) string { return release + " " + area + ": " + what }

// corrections returns the entries of one area, with their reasons.
func corrections(list, area string) (map[string]string, error) {
	out := map[string]string{}
	for line := range strings.Lines(list) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		key, reason, _ := strings.Cut(line, " -- ")
		where, _, ok := strings.Cut(key, ": ")
		_, of, both := strings.Cut(where, " ")
		if !ok || !both || strings.TrimSpace(reason) == "" {
			return nil, fmt.Errorf("corrected.txt: want RELEASE AREA: WHAT -- REASON, have %q", line)
		}
		if of == area {
			out[key] = reason
		}
	}
	return out, nil
}

// write stores a record. It fails rather than change an existing one.
func write(t *testing.T, file, text string) {
	t.Helper()
	old, err := os.ReadFile(file)
	if err == nil && string(old) != text {
		t.Fatalf("%s is written already, and differs", file)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// home returns this package's directory, whichever package is being tested.
func home(t *testing.T) string {
	t.Helper()
	return filepath.Join(root(t), "node", "released")
}

func root(t *testing.T) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for ; ; dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		if dir == filepath.Dir(dir) {
			t.Fatal("no go.mod above the test")
		}
	}
}
