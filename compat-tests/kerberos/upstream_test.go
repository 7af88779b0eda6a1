package kerberos

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"sluice/compat-tests/sluicetest"
)

// Every test of Kafka's Kerberos classes that passes with Kafka must pass with Sluice. The classes
// start their own KDC, Apache Directory, on localhost.
func TestKafkasClasses(t *testing.T) {
	run, err := filepath.Abs("../kafka-own/run")
	check(t, err)
	classes := []string{"SaslPlaintextConsumerTest", "SaslSslAdminIntegrationTest", "SaslSslConsumerTest"}
	sluicetest.Install(t, "Kafka's tests", ".", run, "install")
	dir := t.TempDir()
	command := append(sluicetest.NewNamespace(t, "kerberos").Exec(), run, "test", dir)
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.Dir = dir // the classes write to their working directory
	for _, class := range classes {
		cmd.Args = append(cmd.Args, "kafka.api."+class)
	}
	// The launcher numbers the ports of three brokers, a controller and the brokers' own listeners from the first.
	port := sluicetest.FreePorts(t, 1, 2, 3, 7, 8, 9)
	cmd.Env = append(os.Environ(), "COMPAT_BROKER=sluice", "SLUICE="+sluicetest.Binary(t), "JOBS=1", fmt.Sprint("COMPAT_PORT=", port))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	results, err := os.ReadFile(filepath.Join(dir, "results.tsv"))
	check(t, err)
	baseline, err := os.ReadFile("../suites/baselines/kafka-scala.txt")
	check(t, err)
	for _, class := range classes {
		expected := 0
		for line := range strings.Lines(string(baseline)) {
			test, passes := strings.CutPrefix(strings.TrimSpace(line), "pass "+class+" ")
			if !passes {
				continue
			}
			expected++
			if !strings.Contains(string(results), class+"\t"+test+"\tpass\t") {
				t.Errorf("%s %s did not pass", class, test)
			}
		}
		if expected == 0 {
			t.Errorf("the baseline has no passing test of %s", class)
		}
	}
	if t.Failed() {
		t.Log(string(results))
	}
}
