package reset

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/compat-tests/sluicetest"
)

// clearScript is what each client does, with the values that it must print for each command. "rewind"
// seeks to offset 0, and so stands for a consumer that was behind. The test itself runs "clear".
var clearScript = []struct{ command, want string }{
	{"send a", ""}, {"read a", "a"},
	{"clear", ""}, {"send b", ""}, {"read b", "b"},
	{"clear", ""}, {"clear", ""}, {"rewind", ""}, {"send c", ""}, {"read c", "c"},
	{"begin", ""}, {"add removed", ""}, {"clear", ""}, {"add d", ""}, {"commit", ""}, {"send e", ""}, {"read e", "d e"},
	{"clear", ""}, {"rewind", ""}, {"begin", ""}, {"add f", ""}, {"commit", ""}, {"send g", ""}, {"read g", "f g"},
}

func TestClear_RunningClientsGetEachRecordOnce(t *testing.T) {
	java := func(protocol string) func(*testing.T) []string {
		return func(t *testing.T) []string {
			classes := sluicetest.InstallJava(t, "../addresses/java/pom.xml", "out/kept", "Kept.java")
			return []string{"java", "-Xmx128m", "-XX:TieredStopAtLevel=1", "-cp", classes, "Kept", protocol}
		}
	}
	programs := map[string]func(*testing.T) []string{
		"java-classic": java("classic"), "java-consumer": java("consumer"),
		"librdkafka": func(t *testing.T) []string {
			return []string{sluicetest.InstallPython(t, "out/python", "confluent-kafka==2.17.0"), "kept.py"}
		},
		"kafkajs": func(t *testing.T) []string {
			sluicetest.Install(t, "kafkajs", "../addresses/kafkajs", "sh", "-c", "[ -d node_modules/kafkajs ] || npm install --silent --no-audit --no-fund")
			return []string{"env", "NODE_PATH=../addresses/kafkajs/node_modules", "node", "kept.js"}
		},
	}
	p := sluicetest.Start(t)
	for name, install := range programs {
		t.Run(name, func(t *testing.T) {
			command := install(t)
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
			defer cancel()
			createWithGroup(t, p.Address, name)
			cmd := exec.CommandContext(ctx, command[0], command[1:]...)
			cmd.Env = append(os.Environ(), "BOOTSTRAP="+p.Address, "TOPIC="+name)
			cmd.Stderr = os.Stderr
			runClearScript(t, p, cmd)
		})
	}
}

// createWithGroup creates a topic, and a group of the same name at its start, so that no consumer needs
// auto.offset.reset.
func createWithGroup(t *testing.T, address, name string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(address))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, name); err != nil {
		t.Fatal(err)
	}
	var start kadm.Offsets
	start.Add(kadm.Offset{Topic: name, LeaderEpoch: -1})
	if err := admin.CommitAllOffsets(t.Context(), name, start); err != nil {
		t.Fatal(err)
	}
}

func runClearScript(t *testing.T, p *sluicetest.Process, cmd *exec.Cmd) {
	t.Helper()
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	for i, step := range clearScript {
		if step.command == "clear" {
			reset := exec.CommandContext(t.Context(), sluicetest.Binary(t), "reset", "--keep-clients", "-b", p.Address, "--admin", p.Admin)
			if text, err := reset.CombinedOutput(); err != nil {
				t.Fatalf("step %d: %v: %s", i, err, text)
			}
			continue
		}
		if _, err := fmt.Fprintln(in, step.command); err != nil || !lines.Scan() {
			t.Fatalf("step %d, %s: the client has ended: %v", i, step.command, cmd.Wait())
		}
		if got := strings.TrimSpace(lines.Text()); got != step.want {
			t.Errorf("step %d, %s: read %q, want %q", i, step.command, got, step.want)
		}
	}
	if err := in.Close(); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
}
