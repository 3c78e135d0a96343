// Package home expands a leading ~ to a home directory in paths that no shell has expanded, such as
// those in configuration files and in flags like --dir=~/n1.
package home

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strings"
)

// Expand replaces ~ or ~name at the beginning of a path. If the path exists under a directory with that
// literal name, as release 0.1.0 created it, Expand keeps using that path and tells hint, which may be nil.
func Expand(path string, hint func(string)) (string, error) {
	if !strings.HasPrefix(path, "~") {
		return path, nil
	}
	name, rest, _ := strings.Cut(path, string(filepath.Separator))
	home, err := os.UserHomeDir()
	if name != "~" {
		var u *user.User
		if u, err = user.Lookup(name[1:]); err == nil {
			home = u.HomeDir
		}
	}
	if _, there := os.Lstat(path); there == nil {
		text := fmt.Sprintf("using .%c%s, which is in a directory literally named %s", filepath.Separator, path, name)
		if err == nil {
			text += fmt.Sprintf(": move it to %s, which is what %s will then refer to", filepath.Join(home, rest), path)
		}
		if hint != nil {
			hint(text)
		}
		return "." + string(filepath.Separator) + path, nil
	}
	if err != nil {
		return path, fmt.Errorf("cannot determine the home directory in %s: write the full path (%w)", path, err)
	}
	return filepath.Join(home, rest), nil
}
