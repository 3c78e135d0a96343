package config

import (
	"cmp"
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/node/secret"
)

// harmlessValue matches the values that a message may repeat: short words and numbers.
var harmlessValue = regexp.MustCompile(`^(?:[A-Za-z][a-z.-]{0,15}|[A-Z.]{1,10}|[-0-9.,_:% ]{0,24}|.{0,3})$`)

// redact removes the values of node.toml from an error. A secret can end up under any key: people
// paste a URL where a name belongs, or a token where the name of its file belongs.
func (c Config) redact(err error) error {
	if err == nil {
		return nil
	}
	var hidden [][2]string
	visitStrings(reflect.ValueOf(c), "", func(key, value string) {
		// No message repeats the credentials, and replacing a common word would reveal it.
		if key == "user" || key == "password" || mayShow(key, value) {
			return
		}
		shown := "(the value of " + key + ")"
		if host := secret.Host(value); strings.Contains(host, "://") {
			shown = host
		} else if u, err := url.Parse(value); err == nil && u.Host != "" { // It took credentials for the host.
			hidden = append(hidden, [2]string{u.Host, shown})
		}
		hidden = append(hidden, [2]string{strconv.Quote(value), shown}, [2]string{value, shown})
	})
	slices.SortStableFunc(hidden, func(a, b [2]string) int { return cmp.Compare(len(b[0]), len(a[0])) })
	var pairs []string
	for _, pair := range hidden {
		pairs = append(pairs, pair[:]...)
	}
	if text := strings.NewReplacer(pairs...).Replace(err.Error()); text != err.Error() {
		return errors.New(text)
	}
	return err
}

func mayShow(key, value string) bool {
	if !strings.HasSuffix(key, "_file") && key != "folder" || value == "" {
		return harmlessValue.MatchString(value)
	}
	// The value is certainly a path if the file or its directory exists.
	if dir := filepath.Dir(value); dir != "." && dir != "/" {
		value = dir
	}
	_, err := os.Stat(value)
	return err == nil
}

// visitStrings calls visit with every string setting in v and its key.
func visitStrings(v reflect.Value, key string, visit func(key, value string)) {
	switch v.Kind() {
	case reflect.String:
		visit(key, v.String())
	case reflect.Slice, reflect.Map:
		for _, item := range v.Seq2() {
			visitStrings(item, key, visit)
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if key := tomlKey(field); key != "-" && key != "" {
				visitStrings(value, key, visit)
			}
		}
	default:
	}
}
