// Package readme follows the README as a new user would: in a fresh copy of the sources, a home directory with nothing in it, and a network
// of its own, line by line. A command that does not work as it stands there, or that nothing here follows, fails the test.
package readme

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

// A step is what is done with one line of the README's blocks of sh.
type step struct {
	line string // as in the README, without its comment
	// elsewhere says what shows it, where it is not run here.
	elsewhere string
	// serves: it is a broker that goes on until the next one is started. Its admin port is the default.
	serves bool
	// before and after are what the user has, or does, that the README need not say.
	before, after func(u *user)
	stdin         string
	// until: the command goes on for ever; it is ended when it has printed this.
	until string
	want  string // a regular expression that matches what it prints
}

var steps = []step{
	{line: "make run", serves: true},
	{line: "make test", elsewhere: "the first step of .ci/run"},
	{line: "make install", elsewhere: "make test-full PART=packaging"},
	{line: "pip install ./packaging/python", elsewhere: "packaging/test-installs"},
	{line: "sluice run --listen localhost:9092 -- cargo test", elsewhere: "the tests of run in cmd/sluice"},
	{line: "sluice run -- ./mvnw test", elsewhere: "the tests of run in cmd/sluice"},

	{line: "bin/sluice produce greetings hello"},
	{line: "bin/sluice consume greetings --until-end", want: `(?m)^hello$`},
	{line: "bin/sluice reset", want: "is empty"},
	{line: "kafka-topics.sh --bootstrap-server localhost:9092 --create --topic payments --partitions 3", want: "Created topic payments"},
	{line: "kafka-console-producer.sh --bootstrap-server localhost:9092 --topic payments", stdin: "payment-1\n"},
	{line: "kafka-console-consumer.sh --bootstrap-server localhost:9092 --topic payments --group readers --from-beginning", until: "payment-1"},

	{line: `export PATH="$PWD/bin:$PATH"`, elsewhere: "every command after it"},
	{line: "sluice wait", want: "is ready"},
	{line: "sluice topic create orders --partitions 3 --set retention.ms=1d", want: "orders"},
	{line: "sluice produce orders --key 42 --header source=shop hello"},
	{line: `printf '43:tea\n44:coffee\n' | sluice produce orders --key-separator :`},
	{line: `sluice consume orders --until-end --format '%p %o %k %v\n'`, want: `(?m)^\d \d 43 tea$`},
	{line: "sluice copy orders copies", want: "3 records"},
	{line: "sluice consume orders --group readers --from beginning --until-end", want: "coffee"},
	{line: "sluice group describe readers", want: "orders"},
	{line: "sluice group reset readers --to beginning", want: "orders"},
	{line: "sluice topic describe orders", want: "86400000"},
	{line: "sluice config set topic orders retention.ms=1h"},
	{line: "sluice config get topic orders", want: "3600000"},
	{line: "sluice cluster describe -o json", want: `"clusterId"|"cluster"`},
	{line: "sluice cluster quorum describe", want: "leader 1 "},
	{line: "sluice cluster reassign start orders", want: "nothing to move"},
	{line: "sluice cluster reassign wait"},
	{line: "sluice cluster elect", want: "nothing to elect"},
	{line: "sluice cluster features upgrade", want: "nothing to upgrade"},
	{line: "sluice perf produce load --records 10000", want: "10,?000"},
	{line: "sluice perf consume load", want: "10,?000"},
	{line: "sluice doctor", want: "localhost:9092"},
	{line: "sluice topic purge orders", want: "orders"},
	{line: "sluice topic delete orders copies load"},

	{line: "sluice transaction list --open"},
	{line: "sluice transaction describe payments-1", elsewhere: "TestTransactionCommands"},
	{line: "sluice transaction abort payments-1", elsewhere: "TestTransactionCommands"},
	{line: "sluice transaction list --hanging"},
	{line: "sluice transaction abort --topic orders --partition 0 --start-offset 1200", elsewhere: "TestTransactionCommands"},

	{line: "sluice", serves: true, after: func(u *user) {
		if _, err := os.Stat(filepath.Join(u.home, ".local/share/sluice/meta.properties")); err != nil {
			u.t.Errorf("data is not in ~/.local/share/sluice: %v", err)
		}
	}},
	{line: "sluice serve --ephemeral", serves: true, after: func(u *user) {
		for _, path := range []string{"/metrics", "/healthz", "/ready", "/version"} {
			u.must("curl -fsS localhost:9644" + path)
		}
		u.must("sluice produce greetings hello && curl -fsS -X POST localhost:9644/reset")
		if out := u.must("sluice topic list"); strings.Contains(out, "greetings") {
			u.t.Errorf("after a reset: %s", out)
		}
	}},
	{line: "sluice serve --nodes 3", serves: true, after: func(u *user) {
		u.must("sluice topic create replicated --replicas 3 && sluice produce replicated hello")
		if out := u.must("sluice consume -b localhost:9094 replicated --until-end"); !strings.Contains(out, "hello") {
			u.t.Errorf("the third node has: %s", out)
		}
	}},
	{line: "sluice serve --listen 127.0.0.1:19092 --data ./data", serves: true, after: func(u *user) {
		u.must("sluice produce -b localhost:19092 orders hello")
		u.must("sluice wait -b localhost:19092")
	}},
	{line: "sluice serve --set num.partitions=3", serves: true, after: func(u *user) {
		u.must("sluice produce three hello")
		if out := u.must("sluice topic describe three -o json"); strings.Count(out, `"leader"`) != 3 {
			u.t.Errorf("not three partitions: %s", out)
		}
	}},
	{line: `sluice format --config server.properties --cluster-id "$(sluice random-uuid)" --standalone`, before: func(u *user) {
		u.write("server.properties", kafkaProperties)
	}, want: "formatted"},
	{line: "sluice serve --config server.properties", serves: true, after: func(u *user) {
		u.must("sluice topic create configured")
		if out, code := u.run("sluice reset"); code != 1 {
			u.t.Errorf("a broker with a properties file was reset: %s", out)
		}
	}},
	{line: "sluice dump data/orders-0/00000000000000000000.log", want: "count=1"},
	{line: "sluice dump --verify data"},

	{line: "docker build -t sluice .", elsewhere: "compat-tests/containers"},
	{line: "docker run -p 127.0.0.1:9092:9092 sluice", elsewhere: "compat-tests/containers"},
}

// kafkaProperties is the server.properties of a single node that comes with Apache Kafka, without its comments.
const kafkaProperties = `process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
num.network.threads=3
num.io.threads=8
log.dirs=kraft-combined-logs
num.partitions=1
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
log.retention.hours=168
log.segment.bytes=1073741824
`

// A claim is a sentence of the README that is not a command.
type claim struct {
	text  string // verbatim, but for line breaks
	holds func(u *user)
}

// claims are looked into at the end, when the last broker of the steps is still there.
var claims = []claim{
	{"`make help` lists", func(u *user) {
		help := u.must("make help")
		makefile, err := os.ReadFile(filepath.Join(u.dir, "Makefile"))
		if err != nil {
			u.t.Fatal(err)
		}
		for _, target := range regexp.MustCompile(`(?m)^\.PHONY: ([a-z-]+)$`).FindAllStringSubmatch(string(makefile), -1) {
			if !regexp.MustCompile(`(?m)^  ` + target[1] + `\s`).MatchString(help) {
				u.t.Errorf("make help does not list %s", target[1])
			}
		}
	}},
	{"the exit codes: 0 success, 1 failure, 2 usage error, 3 no broker reached or a request timed out (1 for `sluice wait`, as health checks expect), 4 no such topic, group, transaction or broker", func(u *user) {
		for command, want := range map[string]int{
			"sluice topic list": 0, "sluice topic create configured": 1, "sluice topic created": 2, "sluice topic list -b localhost:1 --timeout 1s": 3,
			"sluice wait -b localhost:1 --timeout 1s": 1, "sluice topic describe missing": 4, "sluice transaction describe missing": 4,
		} {
			if out, code := u.run(command); code != want {
				u.t.Errorf("%s: exit code %d, want %d\n%s", command, code, want, out)
			}
		}
	}},
	{"`sluice completion bash` (or zsh, fish, powershell)", func(u *user) {
		for _, shell := range []string{"bash", "zsh", "fish", "powershell"} {
			u.must("sluice completion " + shell)
		}
	}},
	{"without them it is `localhost:9092`", func(u *user) { u.must("sluice topic list") }},
	{"`--admin off`", func(u *user) {
		u.serve("sluice serve --ephemeral --admin off")
		u.must("sluice wait")
		if out, code := u.run("curl -sS localhost:9644/ready"); code == 0 {
			u.t.Errorf("somebody answers on localhost:9644: %s", out)
		}
	}},
	{"that line's field `durability` says which default applies", func(u *user) {
		u.serve("sluice serve --data ./synced")
		if !strings.Contains(u.broker.out.String(), "fsync before acknowledgement: survives a power failure") {
			u.t.Errorf("it says: %s", u.broker.out.String())
		}
	}},
	{"Settings come from, in this order: `--set` and the other flags, `KAFKA_*` environment variables as in the `apache/kafka` image, the properties file, the dev profile", func(u *user) {
		u.serve("KAFKA_NUM_PARTITIONS=2 KAFKA_DEFAULT_REPLICATION_FACTOR=7 sluice serve --ephemeral --set default.replication.factor=1")
		out := u.must("sluice config get broker 1 num.partitions default.replication.factor group.initial.rebalance.delay.ms")
		for _, want := range []string{`num\.partitions +2 `, `default\.replication\.factor +1 `, `rebalance\.delay\.ms +0 `} {
			if !regexp.MustCompile(want).MatchString(out) {
				u.t.Errorf("%s is not in\n%s", want, out)
			}
		}
	}},
}

// TestReadme follows the page from its beginning to its end.
func TestReadme(t *testing.T) {
	page, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	readme := string(page)
	for _, link := range regexp.MustCompile(`\]\(([^)#]+)\)`).FindAllStringSubmatch(readme, -1) {
		if !strings.Contains(link[1], "://") {
			if _, err := os.Stat(filepath.Join("../..", link[1])); err != nil {
				t.Errorf("a link that leads nowhere: %v", err)
			}
		}
	}
	usage, err := os.ReadFile("../../docs/start/usage.md") // continues where the README ends
	if err != nil {
		t.Fatal(err)
	}
	readme += string(usage)
	u := newUser(t)
	left := slices.Clone(steps)
	for _, block := range regexp.MustCompile("(?s)```(\\w+)\n(.*?)```").FindAllStringSubmatch(readme, -1) {
		switch block[1] {
		case "sh":
			for line := range strings.Lines(block[2]) {
				line, _, _ = strings.Cut(line, "  #")
				line = strings.TrimSpace(line)
				i := slices.IndexFunc(left, func(s step) bool { return s.line == line })
				if i < 0 {
					t.Errorf("README.md has %q, and nothing here follows it", line)
					continue
				}
				u.follow(left[i])
				left = slices.Delete(left, i, i+1)
			}
		case "go":
			u.compile(block[2])
		case "python": // the size `applications` runs that file
			tested, err := os.ReadFile("../../examples/billing/python/test_billing.py")
			if err != nil || !strings.Contains(string(tested), block[2]) {
				t.Errorf("the block of Python is no excerpt of test_billing.py: %v", err)
			}
		case "java": // compat-tests/image has what Testcontainers does
		case "properties": // broker/config tests the config providers
		default:
			t.Errorf("a block of %s that nothing here looks into", block[1])
		}
	}
	for _, s := range left {
		t.Errorf("README.md does not have %q any more", s.line)
	}
	for _, name := range []string{"admin-port.md", "durability.md"} { // the usage page links to their claims
		linked, err := os.ReadFile("../../docs/operate/" + name)
		if err != nil {
			t.Fatal(err)
		}
		readme += string(linked)
	}
	flowing := strings.Join(strings.Fields(readme), " ")
	for _, c := range claims {
		if !strings.Contains(flowing, c.text) {
			t.Errorf("README.md does not say %q any more", c.text)
			continue
		}
		c.holds(u)
	}
}

// user is a new user at a new machine.
type user struct {
	t         *testing.T
	ns        sluicetest.Namespace
	dir, home string
	env       []string
	broker    *background
}

// background is a command that serves.
type background struct {
	cmd  *exec.Cmd
	out  lockedBuffer
	done chan error
}

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// newUser copies the sources as they are in the work tree, and gives the user a home and what the README takes for granted: Go and Apache
// Kafka's tools.
func newUser(t *testing.T) *user {
	t.Helper()
	u := &user{t: t, ns: sluicetest.NewNamespace(t, "readme"), dir: filepath.Join(t.TempDir(), "sluice"), home: filepath.Join(t.TempDir(), "home")}
	sluicetest.Need(t, "curl", "curl")
	reference, err := filepath.Abs("../reference/kafka")
	if err != nil {
		t.Fatal(err)
	}
	tools := filepath.Join(t.TempDir(), "kafka")
	for _, dir := range []string{u.dir, u.home, tools} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, tool := range []string{"topics", "console-producer", "console-consumer"} {
		script := fmt.Sprintf("#!/bin/sh\nexec %s tool %s \"$@\"\n", reference, tool)
		if err := os.WriteFile(filepath.Join(tools, "kafka-"+tool+".sh"), []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.Command(reference, "install").CombinedOutput(); err != nil {
		t.Fatalf("Apache Kafka could not be installed, so its tools are not tested: %v\n%s", err, out)
	}
	copyFiles := "cd ../.. && git ls-files -z --cached --others --exclude-standard | tar --null --ignore-failed-read -cf - -T - | tar -xf - -C " + u.dir
	if out, err := exec.Command("bash", "-c", copyFiles).CombinedOutput(); err != nil {
		t.Fatalf("copy the sources: %v\n%s", err, out)
	}
	modules, err := exec.Command("go", "env", "GOMODCACHE", "GOCACHE").Output()
	if err != nil {
		t.Fatal(err)
	}
	caches := strings.Fields(string(modules)) // what was fetched is there: this network leads nowhere
	u.env = append(os.Environ(), "HOME="+u.home, "XDG_DATA_HOME=", "PATH="+filepath.Join(u.dir, "bin")+":"+tools+":"+os.Getenv("PATH"),
		"GOMODCACHE="+caches[0], "GOCACHE="+caches[1], "GOFLAGS=-mod=mod", "GOPROXY=off", "SLUICE=", "KAFKA_REF_OPTS=-Xms64m -Xmx256m -XX:TieredStopAtLevel=1")
	t.Cleanup(u.stop)
	return u
}

func (u *user) command(ctx context.Context, line string) *exec.Cmd {
	args := append(u.ns.Exec()[1:], "sh", "-c", line)
	cmd := exec.CommandContext(ctx, "ip", args...)
	cmd.Dir, cmd.Env = u.dir, u.env
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	return cmd
}

// run runs a command line to its end, for five minutes at most.
func (u *user) run(line string) (string, int) { return u.feed(line, "") }

func (u *user) feed(line, stdin string) (string, int) {
	u.t.Helper()
	ctx, cancel := context.WithTimeout(u.t.Context(), 5*time.Minute)
	defer cancel()
	cmd := u.command(ctx, line)
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil || ctx.Err() != nil {
		u.t.Fatalf("%s: %v\n%s", line, err, out)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// must is run of a command that succeeds.
func (u *user) must(line string) string {
	u.t.Helper()
	out, code := u.run(line)
	if code != 0 {
		u.t.Errorf("%s: exit code %d\n%s", line, code, out)
	}
	return out
}

func (u *user) write(name, content string) {
	u.t.Helper()
	if err := os.WriteFile(filepath.Join(u.dir, name), []byte(content), 0o644); err != nil {
		u.t.Fatal(err)
	}
}

// follow does one step.
func (u *user) follow(s step) {
	u.t.Helper()
	u.t.Log(s.line)
	if s.before != nil {
		s.before(u)
	}
	switch {
	case s.elsewhere != "":
		return
	case s.serves:
		u.serve(s.line)
	case s.until != "":
		u.runUntil(s.line, s.until)
	default:
		out, code := u.feed(s.line, s.stdin)
		if code != 0 {
			u.t.Errorf("%s: exit code %d\n%s", s.line, code, out)
		} else if s.want != "" && !regexp.MustCompile(s.want).MatchString(out) {
			u.t.Errorf("%s: it does not print %s, but\n%s", s.line, s.want, out)
		}
	}
	if s.after != nil {
		s.after(u)
	}
}

// runUntil runs a command that goes on for ever until it has printed something.
func (u *user) runUntil(line, printed string) {
	u.t.Helper()
	ctx, cancel := context.WithTimeout(u.t.Context(), 5*time.Minute)
	defer cancel()
	cmd := u.command(ctx, line)
	var out lockedBuffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		u.t.Fatal(err)
	}
	sluicetest.Eventually(u.t, time.Minute, func(context.Context) error {
		if !strings.Contains(out.String(), printed) {
			return fmt.Errorf("%s: %q was not printed, but\n%s", line, printed, out.String())
		}
		return nil
	})
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) // as Ctrl-C does
	_ = cmd.Wait()                                     // it says so by its exit code
}

// serve stops the broker before, starts the next and waits until it is ready.
func (u *user) serve(line string) {
	u.t.Helper()
	u.stop()
	b := &background{cmd: u.command(context.Background(), "exec "+line), done: make(chan error, 1)}
	if strings.Contains(line, "=") && !strings.HasPrefix(line, "sluice") { // variables come first
		b.cmd = u.command(context.Background(), "exec env "+line)
	}
	b.cmd.Stdout, b.cmd.Stderr = &b.out, &b.out
	if err := b.cmd.Start(); err != nil {
		u.t.Fatal(err)
	}
	u.broker = b
	go func() { b.done <- b.cmd.Wait() }()
	nodes := 1
	if _, several, ok := strings.Cut(line, "--nodes "); ok {
		nodes, _ = strconv.Atoi(several)
	}
	sluicetest.Eventually(u.t, 3*time.Minute, func(context.Context) error {
		select {
		case err := <-b.done:
			u.t.Fatalf("%s has ended: %v\n%s", line, err, b.out.String())
		default:
		}
		if strings.Count(b.out.String(), "  ready  ") < nodes { // each says so
			return fmt.Errorf("%s is not ready: %s", line, b.out.String())
		}
		return nil
	})
}

// stop is Ctrl-C, which reaches everything that the command line has started.
func (u *user) stop() {
	if u.broker == nil {
		return
	}
	b := u.broker
	u.broker = nil
	_ = syscall.Kill(-b.cmd.Process.Pid, syscall.SIGINT)
	select {
	case <-b.done:
	case <-time.After(20 * time.Second):
		_ = syscall.Kill(-b.cmd.Process.Pid, syscall.SIGKILL)
		u.t.Errorf("not ended 20 s after Ctrl-C: %s", b.out.String())
	}
	if !strings.Contains(b.out.String(), `"cleanly": true`) {
		u.t.Errorf("not stopped cleanly: %s", b.out.String())
	}
}

// compile builds and runs a snippet of Go in a program of its own.
func (u *user) compile(snippet string) {
	u.t.Helper()
	if err := os.MkdirAll(filepath.Join(u.dir, "cmd/snippet"), 0o755); err != nil {
		u.t.Fatal(err)
	}
	u.write("cmd/snippet/main.go", "package main\n\nimport (\n\t\"context\"\n\t\"fmt\"\n\n\t\"sluice/broker\"\n)\n\nfunc main() {\n\tctx := context.Background()\n"+
		snippet+"\tif err != nil {\n\t\tpanic(err)\n\t}\n\tfmt.Println(\"ran on\", b.Address())\n}\n")
	// A user's program lacks the Makefile's build tag, so much of the broker compiles again. On a busy
	// machine that takes longer than run allows, whose deadline is for commands that hang.
	build := u.command(u.t.Context(), "GOFLAGS=-trimpath CGO_ENABLED=0 go build -o cmd/snippet/snippet ./cmd/snippet")
	if out, err := build.CombinedOutput(); err != nil {
		u.t.Fatalf("the snippet does not compile: %v\n%s", err, out)
	}
	if out := u.must("cmd/snippet/snippet"); !strings.Contains(out, "ran on 127.0.0.1:") {
		u.t.Errorf("the snippet prints %s", out)
	}
	if err := os.RemoveAll(filepath.Join(u.dir, "cmd/snippet")); err != nil {
		u.t.Fatal(err)
	}
}
