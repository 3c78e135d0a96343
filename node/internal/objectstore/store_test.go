package objectstore

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/sync/errgroup"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, location, credentialsFile string) Store {
	t.Helper()
	s, err := Open(location, credentialsFile)
	check(t, err)
	return s
}

func put(ctx context.Context, s Store, name, content string) error {
	return s.Put(ctx, name, strings.NewReader(content), int64(len(content)))
}

func get(ctx context.Context, s Store, name string) (string, error) {
	r, err := s.Get(ctx, name)
	if err != nil {
		return "", err
	}
	defer r.Close()
	content, err := io.ReadAll(r)
	return string(content), err
}

func list(ctx context.Context, s Store) (names []string, err error) {
	err = s.List(ctx, func(name string) error {
		names = append(names, name)
		return nil
	})
	slices.Sort(names)
	return names, err
}

// callAll returns the error of each method.
func callAll(ctx context.Context, s Store) map[string]error {
	_, getErr := get(ctx, s, "a")
	_, listErr := list(ctx, s)
	return map[string]error{"Get": getErr, "List": listErr, "Delete": s.Delete(ctx, "a"), "Put": put(ctx, s, "a", "content")}
}

func wantUnavailable(t *testing.T, s Store) {
	t.Helper()
	for method, err := range callAll(t.Context(), s) {
		if err == nil || errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s returned %v", method, err)
		}
	}
}

func wantNames(t *testing.T, s Store, want ...string) {
	t.Helper()
	if got, err := list(t.Context(), s); err != nil || !slices.Equal(got, want) {
		t.Fatalf("List = %v, %v; want %v", got, err, want)
	}
}

func wantContent(t *testing.T, s Store, name, want string) {
	t.Helper()
	if got, err := get(t.Context(), s, name); err != nil || got != want {
		t.Fatalf("%s has %d bytes (%v), which differ from the %d expected", name, len(got), err, len(want))
	}
}

func TestDirectory(t *testing.T) {
	root := t.TempDir()
	conformance(t, func(t *testing.T, path string) Store {
		check(t, os.MkdirAll(filepath.Join(root, path), 0o700))
		return open(t, filepath.Join(root, path), "")
	})
	deleteWhileListing(t, open(t, t.TempDir(), ""))
	wantUnavailable(t, open(t, filepath.Join(root, "unmounted"), ""))
}

func TestBucket(t *testing.T) {
	location, credentials := os.Getenv("COFFER_TEST_BUCKET"), os.Getenv("COFFER_TEST_BUCKET_CREDENTIALS")
	if location == "" {
		t.Skip("this test needs a server: run .ci/full bucket")
	}
	root := location + "/" + rand.Text() + "/"
	conformance(t, func(t *testing.T, path string) Store { return open(t, root+path, credentials) })
	t.Run("missing bucket", func(t *testing.T) {
		wantUnavailable(t, open(t, location+"-missing", credentials))
		text, err := os.ReadFile(credentials)
		check(t, err)
		wantUnavailable(t, open(t, location+"-missing", credentialsFile(t, string(text)+"\nregion = us-east-1")))
	})
	t.Run("wrong credentials", func(t *testing.T) {
		l, err := readLogin(credentials)
		check(t, err)
		t.Setenv("AWS_ACCESS_KEY_ID", l.keyID)
		t.Setenv("AWS_SECRET_ACCESS_KEY", l.secretKey)
		wantUnavailable(t, open(t, root, credentialsFile(t, strings.Replace(testLogin, testKeyID, l.keyID, 1))))
	})
	t.Run("several pages", func(t *testing.T) { deleteWhileListing(t, open(t, root+"pages", credentials)) })
	t.Run("versioned", func(t *testing.T) {
		versioned := location + "-versioned/" + rand.Text() + "/"
		conformance(t, func(t *testing.T, path string) Store { return open(t, versioned+path, credentials) })
	})
}

// deleteWhileListing empties a store of more than one page, except for one object.
func deleteWhileListing(t *testing.T, s Store) {
	ctx, names := t.Context(), make([]string, listBatch+5)
	var puts errgroup.Group
	puts.SetLimit(8)
	for i := range names {
		names[i] = fmt.Sprintf("%04d", i)
		puts.Go(func() error { return put(ctx, s, names[i], "") })
	}
	check(t, puts.Wait())
	wantNames(t, s, names...)
	check(t, s.List(ctx, func(name string) error {
		if name == "1002" {
			return nil
		}
		return s.Delete(ctx, name)
	}))
	wantNames(t, s, "1002")
}

// conformance checks the contract of Store. at opens an empty store at a relative path.
func conformance(t *testing.T, at func(t *testing.T, path string) Store) {
	ctx := t.Context()
	large := strings.Repeat(rand.Text(), 700_000) // It takes two parts of an upload.
	t.Run("life cycle", func(t *testing.T) {
		s := at(t, "cycle")
		for _, content := range []string{"first", large, "", "last"} {
			check(t, put(ctx, s, "a", content))
			wantContent(t, s, "a", content)
		}
		check(t, s.Put(ctx, "a", strings.NewReader("only the size counts"), 4))
		wantContent(t, s, "a", "only")
		check(t, errors.Join(s.Delete(ctx, "a"), s.Delete(ctx, "a")))
		if _, err := s.Get(ctx, "a"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("Get of a deleted object returned %v", err)
		}
		wantNames(t, s)
	})
	t.Run("listing", func(t *testing.T) {
		s := at(t, "node-1")
		wantNames(t, s)
		check(t, errors.Join(put(ctx, at(t, "node-10"), "log-3", "x"), put(ctx, at(t, "node-1/log-4"), "log-5", "x")))
		for _, name := range []string{"log-2", "state.1", "log-10"} {
			check(t, put(ctx, s, name, "x"))
		}
		wantNames(t, s, "log-10", "log-2", "state.1")
		if err := s.List(ctx, func(string) error { return io.ErrClosedPipe }); !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("List returned %v instead of the visitor's error", err)
		}
	})
	t.Run("failed Put", func(t *testing.T) {
		s := at(t, "failed")
		check(t, put(ctx, s, "a", "old"))
		for _, content := range []string{"", "new", large} {
			for _, end := range []error{io.EOF, io.ErrUnexpectedEOF, io.ErrClosedPipe} {
				if s.Put(ctx, "a", io.MultiReader(strings.NewReader(content), iotest.ErrReader(end)), int64(len(content))+1) == nil {
					t.Errorf("Put ignored %v after %d bytes", end, len(content))
				}
				wantContent(t, s, "a", "old")
			}
		}
		if s.Put(ctx, "a", strings.NewReader("new"), -1) == nil {
			t.Error("Put accepted a negative size")
		}
		wantNames(t, s, "a")
	})
	t.Run("invalid names", func(t *testing.T) {
		s := at(t, "names")
		for _, name := range []string{"", "..", "../a", "a/b", ".hidden"} {
			_, err := s.Get(ctx, name)
			if err == nil || errors.Is(err, fs.ErrNotExist) || s.Put(ctx, name, bytes.NewReader(nil), 0) == nil || s.Delete(ctx, name) == nil {
				t.Errorf("%q was accepted", name)
			}
		}
	})
	t.Run("cancellation", func(t *testing.T) {
		s := at(t, "cancelled")
		check(t, put(ctx, s, "a", "old"))
		ctx, cancel := context.WithCancel(ctx)
		cancel()
		for method, err := range callAll(ctx, s) {
			if !errors.Is(err, context.Canceled) {
				t.Errorf("%s returned %v", method, err)
			}
		}
		wantContent(t, s, "a", "old")
	})
}

func TestValidate(t *testing.T) {
	for _, c := range []struct{ location, credentials, want string }{
		{"/mnt/journal", "", ""},
		{"https://s3.example/bucket", "file", ""},
		{"http://[::1]:9000/bucket/a/b/", "file", ""},
		{"/mnt/journal", "file", "only to a bucket"},
		{"journal", "", "absolute directory"},
		{"https://s3.example/bucket", "", "requires a credentials file"},
		{"https://s3.example", "file", "bucket name"},
		{"http://s3.example/bucket", "file", "only on loopback"},
		{"s3://bucket/prefix", "file", "does not name the server"},
		{"https://bucket.s3.eu-west-1.amazonaws.com/prefix", "file", "belongs in the path"},
		{"https://key:" + testSecret + "@s3.example/bucket", "file", "must not contain credentials"},
		{"https://s3.example/bucket?key=" + testSecret, "file", "must not contain credentials"},
	} {
		err := Validate(c.location, c.credentials)
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", c.location, err, c.want)
		}
		wantNoSecret(t, err)
	}
}
