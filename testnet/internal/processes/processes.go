// Package processes finds the running processes of a test network.
package processes

import (
	"maps"
	"strings"
)

// Naming returns the command lines that contain text, by process ID.
func Naming(text string) (map[int]string, error) {
	found, err := list()
	maps.DeleteFunc(found, func(_ int, line string) bool { return !strings.Contains(line, text) })
	return found, err
}
