// Package operations runs the commands of cluster.md, recovery.md, upgrade.md and migration.md in
// docs/operate under load.
package operations

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

const (
	clusterID   = "c2x1aWNlLXF1b3J1bS0wMA"
	kafkaScript = "../reference/kafka"
	configFile  = "/etc/kafka/server.properties"
	dataDir     = "/var/lib/kafka/data"
	patience    = 4 * time.Minute
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	return string(content)
}

// guide holds the shell blocks of pages by heading and position, such as "Lose a disk 1".
type guide struct {
	t      *testing.T
	blocks map[string]string
	ran    map[string]bool
}

func readGuide(t *testing.T, pages ...string) *guide {
	g := &guide{t, map[string]string{}, map[string]bool{}}
	block := regexp.MustCompile("(?s)```sh\n(.*?)```")
	for _, page := range pages {
		for section := range strings.SplitSeq(read(t, "../../docs/"+page), "\n## ") {
			heading, _, _ := strings.Cut(section, "\n")
			for i, match := range block.FindAllStringSubmatch(section, -1) {
				g.blocks[fmt.Sprint(heading, " ", i+1)] = match[1]
			}
		}
	}
	return g
}

// run runs a block on each machine in turn and returns the last one's output.
func (g *guide) run(name string, machines ...*machine) (output string) {
	g.t.Helper()
	if g.blocks[name] == "" {
		g.t.Fatalf("the page has no block %q", name)
	}
	g.ran[name] = true
	for _, m := range machines {
		g.t.Logf("%s node %d: %s", time.Now().Format(time.TimeOnly), m.id, name)
		var pending string
		// The lines of a chain become commands of their own, and the first that fails ends the test.
		for line := range strings.Lines(strings.ReplaceAll(g.blocks[name], " &&\n", "\n")) {
			if args, ok := strings.CutPrefix(line, "systemctl "); ok {
				m.shell(pending)
				m.systemctl(args)
				pending = ""
			} else {
				pending += line
			}
		}
		output = m.shell(pending)
	}
	return output
}

func (g *guide) wantAllRan() {
	for name := range g.blocks {
		if !g.ran[name] {
			g.t.Errorf("block %q was not run", name)
		}
	}
}

// A machine stands for one host: a loopback address, a root directory and two services.
type machine struct {
	sluicetest.Host
	t     *testing.T
	id    int
	root  string
	env   []string
	local *strings.Replacer // maps the pages' hosts, ports and paths to the test's
	units map[string]*sluicetest.Program

	runsKafka atomic.Bool // the service started last is Kafka
}

func newMachines(t *testing.T, n int) (machines []*machine) {
	hosts := sluicetest.LoopbackHosts(t, n)
	execStart := regexp.MustCompile(`ExecStart=(.*)`).FindStringSubmatch(read(t, "../../examples/cluster/sluice.service"))[1]
	for i, host := range hosts {
		m := &machine{Host: host, t: t, id: i + 1, root: t.TempDir()}
		pairs := []string{":9092", strings.TrimPrefix(host.Broker(), host.IP), ":9093", strings.TrimPrefix(host.Controller(), host.IP)}
		for j, peer := range hosts {
			pairs = append(pairs, fmt.Sprint("kafka", j+1), peer.IP)
		}
		for _, dir := range []string{"/etc/", "/var/", "/usr/"} {
			pairs = append(pairs, dir, m.root+dir)
		}
		m.local = strings.NewReplacer(pairs...)
		m.env = []string{
			fmt.Sprint("ID=", m.id), "HOST=" + host.IP, "CLUSTER_ID=" + clusterID,
			"SLUICE_BOOTSTRAP=" + m.bootstrap(), "PATH=" + m.root + "/usr/bin:" + os.Getenv("PATH"),
		}
		must(t, os.Symlink(sluicetest.Binary(t), filepath.Join(m.root, "sluice")))
		m.shell("mkdir -p /etc/kafka /var/lib/kafka /var/backups /usr/bin; install sluice /usr/bin/sluice")
		m.units = map[string]*sluicetest.Program{}
		for name, command := range map[string]string{"sluice": execStart + " --admin off", "kafka": kafkaScript + " tool server " + configFile} {
			m.units[name] = sluicetest.NewProgram(t, sluicetest.Program{Name: fmt.Sprint(name, " ", m.id), Command: strings.Fields(m.local.Replace(command))})
		}
		machines = append(machines, m)
	}
	return machines
}

func (m *machine) bootstrap() string { return m.local.Replace("kafka1:9092,kafka2:9092,kafka3:9092") }

func (m *machine) shell(script string) string {
	m.t.Helper()
	// timeout(1) ends the whole process group.
	cmd := exec.Command("timeout", fmt.Sprint(patience.Seconds()), "bash", "-euo", "pipefail", "-c", m.local.Replace(script))
	cmd.Dir, cmd.Env = m.root, append(os.Environ(), m.env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		m.t.Fatalf("node %d: %v\n%s\n%s", m.id, err, script, out)
	}
	return string(out)
}

func (m *machine) wantOutput(script, pattern string) {
	m.t.Helper()
	if out := m.shell(script); !regexp.MustCompile(pattern).MatchString(out) {
		m.t.Fatalf("node %d: %s: no match for %s in:\n%s", m.id, script, pattern, out)
	}
}

func (m *machine) systemctl(args string) {
	m.t.Helper()
	words := strings.Fields(args)
	name := words[len(words)-1]
	switch unit := m.units[name]; strings.Join(words[:len(words)-1], " ") {
	case "start", "enable --now":
		m.runsKafka.Store(name == "kafka")
		unit.Launch()
	case "stop", "disable --now":
		if unit.Running() && unit.Terminate(patience) != 0 && name == "sluice" {
			m.t.Fatalf("node %d did not stop cleanly", m.id)
		}
	default:
		m.t.Fatalf("unsupported: systemctl %s", args)
	}
}

// crash kills Sluice and deletes the given paths.
func (m *machine) crash(lost ...string) {
	m.units["sluice"].Kill()
	for _, path := range lost {
		must(m.t, os.RemoveAll(m.root+path))
	}
}

// wantEqualReplicas compares every partition of stopped nodes. Timers append to the internal topics
// until the last moment, so there one replica may be a prefix of another.
func wantEqualReplicas(t *testing.T, machines []*machine) {
	t.Helper()
	load := func(m *machine) map[string]string {
		segments, err := filepath.Glob(m.root + "/var/lib/kafka/*/*-*[0-9]/*.log")
		must(t, err)
		logs := map[string]string{}
		for _, path := range segments {
			logs[filepath.Base(filepath.Dir(path))] += read(t, path)
		}
		return logs
	}
	first := load(machines[0])
	if first[ordersTopic+"-0"] == "" {
		t.Fatal("no records to compare")
	}
	for _, m := range machines[1:] {
		logs := load(m)
		for partition, want := range first {
			got := logs[partition]
			if n := min(len(got), len(want)); n > 0 && strings.HasPrefix(partition, "__") {
				got, want = got[:n], want[:n]
			}
			if got != want {
				t.Errorf("%s differs between node 1 (%d bytes) and node %d (%d bytes)", partition, len(want), m.id, len(got))
			}
		}
	}
	t.Logf("compared the replicas of %d partitions", len(first))
}
