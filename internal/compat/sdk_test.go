package compat

import (
	"encoding/json"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// sdkEntries maps the SDK's import paths to their modules, which are paths without an extension.
func sdkEntries(t *testing.T, tr *tree) map[string]string {
	var manifest struct {
		Name    string
		Exports map[string]string
	}
	must(t, json.Unmarshal([]byte(tr.files["sdk/package.json"]), &manifest))
	entries := map[string]string{}
	for entry, built := range manifest.Exports {
		entries[path.Join(manifest.Name, entry)] = "sdk/" + strings.TrimSuffix(strings.TrimPrefix(built, "./dist/"), ".js")
	}
	return entries
}

// The SDK's formatter starts every export on a new line, in one of these forms.
var (
	exportedDeclaration = regexp.MustCompile(`(?m)^export (?:async )?(function|class|const|interface|type)\*? (\w+)`)
	exportedList        = regexp.MustCompile(`(?m)^export (type )?\{([^}]*)\}`)
)

func sdkExports(t *testing.T, tr *tree) inventory {
	names, kinds := inventory{}, map[bool]string{true: "type", false: "value"}
	var add func(entry, module string)
	add = func(entry, module string) {
		source := tr.files[module+".ts"]
		for _, m := range exportedDeclaration.FindAllStringSubmatch(source, -1) {
			names[entry+"."+m[2]] = kinds[m[1] == "interface" || m[1] == "type"]
		}
		for _, m := range exportedList.FindAllStringSubmatch(source, -1) {
			for item := range strings.SplitSeq(m[2], ",") {
				if words := strings.Fields(item); len(words) > 0 {
					names[entry+"."+words[len(words)-1]] = kinds[m[1] != "" || words[0] == "type"]
				}
			}
		}
		for _, other := range matches(`(?m)^export \* from '(.+)\.js'`, source) {
			add(entry, path.Join(path.Dir(module), other))
		}
	}
	for entry, module := range sdkEntries(t, tr) {
		names[entry] = "module"
		add(entry, module)
	}
	return names
}

// exampleContext declares what the examples take from the text around them.
const exampleContext = `
declare const c: import('coffer-sdk').Coffer
declare const prepare: typeof import('coffer-sdk').prepare, submit: typeof import('coffer-sdk').submit
declare const wallet: import('coffer-sdk/wallets').Wallet, bitcoinWallet: Required<typeof wallet>
declare const id: string, to: string, refundTo: string, height: number, guardians: string[]
declare function saveFile(name: string, text: string): Promise<boolean>
declare module '*/wallet.mjs' {
  export const address: string, sign: (text: string) => Promise<string>
}`

// TestSDKExamples type-checks the examples of the last release and of today against today's SDK. A break has the name
// of the example's page and section.
func TestSDKExamples(t *testing.T) {
	if os.Getenv("COFFER_SDK") == "" {
		t.Skip("install the SDK's packages and set COFFER_SDK=1, as web/check.sh does")
	}
	old, now, dir := released(t), workingTree(t), t.TempDir()
	repository, err := filepath.Abs(root)
	must(t, err)
	write := func(file, text string) { must(t, os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600)) }

	sections := map[string]string{} // by the example's file
	for version, tr := range map[string]*tree{"released": old, "current": now} {
		for _, page := range tr.paths(`^(sdk/README|docs/build/\w+)\.md$`) {
			for section := range strings.SplitSeq(tr.files[page], "\n#") {
				title, _, _ := strings.Cut(section, "\n")
				for _, code := range regexp.MustCompile("(?s)```([jt]s)\n(.*?)```").FindAllStringSubmatch(section, -1) {
					if strings.Contains(code[2], "from 'coffer-sdk") {
						file := fmt.Sprintf("%s%d.m%s", version, len(sections), code[1])
						sections[file] = page + "#" + strings.Join(matches(`(\w+)`, strings.ToLower(title)), "-")
						write(file, code[2])
					}
				}
			}
		}
	}
	if len(sections) == 0 {
		t.Fatal("found no examples")
	}
	paths := map[string][]string{}
	for entry, module := range sdkEntries(t, now) {
		paths[entry] = []string{filepath.Join(repository, module+".ts")}
	}
	config, err := json.Marshal(map[string]any{"compilerOptions": map[string]any{
		"target": "es2022", "module": "nodenext", "checkJs": true, "noEmit": true, "skipLibCheck": true,
		"paths": paths, "types": []string{"node"}, "typeRoots": []string{filepath.Join(repository, "sdk/node_modules/@types")},
	}})
	must(t, err)
	write("tsconfig.json", string(config))
	write("context.d.ts", exampleContext)

	out, err := run(filepath.Join(repository, "sdk/node_modules/.bin/tsc"), "--project", dir, "--pretty", "false")
	problems := regexp.MustCompile(`(?m)^(?:\S*/)?(\S+)\(\d+,\d+\): (.*)`).FindAllStringSubmatch(string(out), -1)
	if err != nil && len(problems) == 0 {
		t.Fatalf("%v\n%s", err, out)
	}
	b := breaks{}
	for _, m := range problems {
		switch {
		case strings.HasPrefix(m[1], "released"):
			b[sections[m[1]]] = "the release's example does not compile: " + m[2]
		case !strings.Contains(m[0], "sdk/src/"): // The SDK's own build checks its sources, with other options.
			t.Errorf("%s %s", sections[m[1]], m[0])
		}
	}
	report(t, now, b)
}
