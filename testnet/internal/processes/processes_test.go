package processes

import (
	"maps"
	"os/exec"
	"strings"
	"testing"
)

func TestNamingFindsAProcessWhileItRuns(t *testing.T) {
	// The name comes after more text than a terminal's line holds.
	padding, name := strings.Repeat("x", 300), t.TempDir()
	cmd := exec.Command("/bin/sh", "-c", "echo; read line", padding, name)
	input, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	defer input.Close()
	output, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := output.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	want := map[int]string{cmd.Process.Pid: strings.Join(cmd.Args, " ")}
	if found, err := Naming(name); err != nil || !maps.Equal(found, want) {
		t.Errorf("found %v, %v; want %v", found, err, want)
	}
	input.Close()
	_ = cmd.Wait() // The shell reports the end of its input as a failure.
	if found, err := Naming(name); err != nil || len(found) != 0 {
		t.Errorf("after the process ended: found %v, %v", found, err)
	}
}
