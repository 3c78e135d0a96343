package passcommand

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

func TestSplit(t *testing.T) {
	for line, want := range map[string][]string{
		` vault  kv get -field=a `: {"vault", "kv", "get", "-field=a"},
		`a 'b c' "d e"f '' g\ h`:   {"a", "b c", "d ef", "", "g h"},
		`sh -c 'a | $b' "c\d\""`:   {"sh", "-c", "a | $b", `c\d"`},
		`a | b`:                    nil, `a $B`: nil, `a "$B"`: nil, `a 'b`: nil, `a b\`: nil, ` `: nil,
	} {
		if got, err := split(line); !slices.Equal(got, want) || (err == nil) != (want != nil) {
			t.Errorf("%s: got %q, %v; want %q", line, got, err, want)
		}
	}
}

func TestRun(t *testing.T) {
	for script, want := range map[string]string{
		`printf " a b\r\n"`:                      "",
		`echo hunter2; echo hunter2 >&2; exit 7`: "exit status 7",
		`yes hunter2`:                            "more than 4096 bytes",
		`echo`:                                   "printed no passphrase",
	} {
		command, err := Parse("sh -c '" + script + "'")
		if err != nil {
			t.Fatal(err)
		}
		got, err := command.Run(t.Context())
		switch {
		case want == "" && (err != nil || string(got) != " a b"):
			t.Errorf("%s: got %q, %v", script, got, err)
		case want != "" && (got != nil || err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2")):
			t.Errorf("%s: got %v, want %q and no secret", script, err, want)
		}
	}
}

// The pipe reaches its end only when the command's child, which holds it open, has been killed.
func TestRunKillsChildren(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	command, err := Parse(`sh -c 'sleep 3600 >"$0" & wait' '` + pipe + `'`)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	result := make(chan error, 1)
	go func() {
		_, err := command.Run(ctx)
		result <- err
	}()
	reader, err := os.Open(pipe)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	cancel()
	if _, err := io.ReadAll(reader); err != nil {
		t.Fatal(err)
	}
	if err := <-result; err == nil {
		t.Error("a killed command succeeded")
	}
}

func TestRunTimesOut(t *testing.T) {
	command, err := Parse("sleep 3600")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), Timeout/1000)
	defer cancel()
	if _, err := command.Run(ctx); err == nil || !strings.Contains(err.Error(), "did not finish in time") {
		t.Errorf("got %v", err)
	}
}

func TestParseRejectsProgramsThatOthersCanChange(t *testing.T) {
	for _, tc := range []struct {
		file, dir os.FileMode
		want      string
	}{{0o755, 0o755, ""}, {0o775, 0o755, "chmod go-w"}, {0o757, 0o755, "chmod go-w"}, {0o700, 0o777, "chmod o-w"}} {
		dir := t.TempDir()
		program, link := filepath.Join(dir, "unlock"), filepath.Join(t.TempDir(), "link")
		for _, err := range []error{os.WriteFile(program, nil, 0o600), os.Chmod(program, tc.file), os.Chmod(dir, tc.dir), os.Symlink(program, link)} {
			if err != nil {
				t.Fatal(err)
			}
		}
		for _, path := range []string{program, link} {
			if _, err := Parse(path); (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
				t.Errorf("%s with mode %o in a directory with mode %o: got %v, want %q", path, tc.file, tc.dir, err, tc.want)
			}
		}
	}
	if _, err := Parse("hunter2"); err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("a passphrase in place of the command: %v", err)
	}
}
