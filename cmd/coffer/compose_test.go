package main

import (
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/loopback"
	"go.yaml.in/yaml/v3"
)

type composeService struct {
	Image                   string
	NetworkMode             string `yaml:"network_mode"`
	Command, Secrets, Ports []string
	Environment             map[string]string
	Volumes                 []any
}

func readOperatorYAML(t *testing.T, name string, v any) {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("operator", name))
	if err == nil {
		err = yaml.Unmarshal(b, v)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func composeServices(t *testing.T) map[string]composeService {
	t.Helper()
	var file struct{ Services map[string]composeService }
	readOperatorYAML(t, "compose.yaml", &file)
	return file.Services
}

// The services have pinned images and mount files that exist. Prometheus and Grafana listen on
// loopback, and Grafana finds Prometheus and has no default password.
func TestComposeServices(t *testing.T) {
	services := composeServices(t)
	if got, want := services["coffer"].Image, "coffer:"+node.Version; got != want {
		t.Errorf("the node's image is %s, want %s", got, want)
	}
	for name, s := range services {
		if !regexp.MustCompile(`:v?\d+\.\d+\.\d+$`).MatchString(s.Image) {
			t.Errorf("%s: the image %s has no exact version", name, s.Image)
		}
		if s.NetworkMode != "host" || s.Ports != nil {
			t.Errorf("%s must use the host's network and publish no ports", name)
		}
		for _, v := range s.Volumes {
			if mount, _ := v.(string); strings.HasPrefix(mount, "./") {
				file, _, _ := strings.Cut(mount, ":")
				if _, err := os.Stat(filepath.Join("operator", file)); err != nil {
					t.Errorf("%s mounts %s, which does not exist", name, file)
				}
			}
		}
	}
	var sources struct{ Datasources []struct{ URL string } }
	readOperatorYAML(t, "grafana-datasources.yml", &sources)
	prometheus := strings.TrimPrefix(sources.Datasources[0].URL, "http://")
	if host, _, _ := net.SplitHostPort(prometheus); !loopback.Is(host) || !slices.Contains(services["prometheus"].Command, "--web.listen-address="+prometheus) {
		t.Errorf("Prometheus must listen on loopback, where Grafana expects it (%s)", prometheus)
	}
	grafana := services["grafana"]
	if !loopback.Is(grafana.Environment["GF_SERVER_HTTP_ADDR"]) {
		t.Error("Grafana must listen on loopback")
	}
	if len(grafana.Secrets) != 1 || grafana.Environment["GF_SECURITY_ADMIN_PASSWORD"] != "$$__file{/run/secrets/"+grafana.Secrets[0]+"}" {
		t.Error("Grafana must read its password from its only secret")
	}
}

// Alertmanager listens only on loopback, where Prometheus sends its alerts.
func TestComposeAlertmanager(t *testing.T) {
	var prometheus struct {
		Alerting struct {
			Alertmanagers []struct {
				Static []struct{ Targets []string } `yaml:"static_configs"`
			}
		}
	}
	readOperatorYAML(t, "prometheus.yml", &prometheus)
	if len(prometheus.Alerting.Alertmanagers) != 1 {
		t.Fatal("Prometheus must send its alerts to one Alertmanager")
	}
	target, command := prometheus.Alerting.Alertmanagers[0].Static[0].Targets[0], composeServices(t)["alertmanager"].Command
	if host, _, _ := net.SplitHostPort(target); !loopback.Is(host) || !slices.Contains(command, "--web.listen-address="+target) {
		t.Errorf("Alertmanager must listen on loopback, where Prometheus expects it (%s)", target)
	}
	if !slices.Contains(command, "--cluster.listen-address=") {
		t.Error("Alertmanager must not listen for peers")
	}
}

// The manual's commands and settings lead to a node that accepts the compose file's arguments, and
// that serves its metrics where Prometheus looks for them.
func TestComposeSetUp(t *testing.T) {
	page := readFile(t, "../../docs/operate/node.md")
	_, section, _ := strings.Cut(page, "\n## Run with Docker Compose\n")
	section, _, _ = strings.Cut(section, "\n## ")
	services, dir, secrets := composeServices(t), t.TempDir(), t.TempDir()
	onHost := strings.NewReplacer("/var/lib/coffer", dir, "/run/secrets", secrets).Replace

	run := func(line string) string {
		t.Helper()
		out, code := runCoffer(t.Context(), strings.Fields(onHost(line))...)
		if code != 0 {
			t.Fatalf("coffer %s: %s", line, out)
		}
		return out
	}
	for _, name := range services["coffer"].Secrets {
		writeFile(t, filepath.Join(secrets, name), "a-secret-of-sufficient-length\n")
	}

	commands := regexp.MustCompile(`(?m)^ +docker compose run --rm coffer (.*)$`).FindAllStringSubmatch(section, -1)
	settings := regexp.MustCompile("(?s)```toml\n(.*?)```").FindStringSubmatch(section)
	if len(commands) < 3 || settings == nil {
		t.Fatal("the manual lacks the commands or the settings")
	}
	for _, c := range commands {
		cmd, flags, err := newRootCmd().Find(strings.Fields(c[1]))
		if err != nil || cmd.ParseFlags(flags) != nil || cmd.ValidateArgs(cmd.Flags().Args()) != nil || cmd.ValidateRequiredFlags() != nil {
			t.Errorf("the manual's command is invalid: coffer %s", c[1])
		}
	}
	member := regexp.MustCompile(`member (\S+)`).FindStringSubmatch(run(commands[0][1]))
	g := apitest.New(t).View().Genesis
	if member == nil || g.Epoch.Members[0].ID.UnmarshalText([]byte(member[1])) != nil {
		t.Fatal("the manual's first command prints no member ID")
	}
	saveGenesis(t, dir, g)
	model := readFile(t, filepath.Join(dir, "node.toml"))
	writeFile(t, filepath.Join(dir, "node.toml"), onHost(settings[1])+"\n"+model)
	if out := run(strings.Join(services["coffer"].Command, " ") + " --check --offline"); strings.Contains(out, "metrics token is disabled") {
		t.Errorf("the node cannot read its metrics token:\n%s", out)
	}

	var prometheus struct {
		Jobs []struct {
			Name          string                       `yaml:"job_name"`
			Authorization map[string]string            `yaml:"authorization"`
			Static        []struct{ Targets []string } `yaml:"static_configs"`
		} `yaml:"scrape_configs"`
	}
	readOperatorYAML(t, "prometheus.yml", &prometheus)
	cfg, err := config.Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	job := prometheus.Jobs[0]
	if job.Name != "coffer" || !slices.Equal(job.Static[0].Targets, []string{cfg.Operator}) || onHost(job.Authorization["credentials_file"]) != cfg.MetricsToken {
		t.Errorf("Prometheus scrapes %+v, but the node serves %s with the token in %s", job, cfg.Operator, cfg.MetricsToken)
	}
	if got := services["prometheus"].Secrets; !slices.Equal(got, []string{filepath.Base(cfg.MetricsToken)}) {
		t.Errorf("Prometheus has the secrets %v, want only the metrics token", got)
	}
	if host, _, _ := net.SplitHostPort(cfg.API); !loopback.Is(host) || services["coffer"].Environment["COFFER_API"] != "http://"+cfg.API {
		t.Errorf("the API listens on %s, want the loopback address in COFFER_API", cfg.API)
	}
}
