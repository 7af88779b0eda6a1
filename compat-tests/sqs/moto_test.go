package sqs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

// installMoto unpacks the SQS tests of moto's source package, and returns their root.
func installMoto(t *testing.T, interpreter string) string {
	const script = `set -e; [ -d moto-5.2.7 ] || {
		"$1" -m pip download -q --disable-pip-version-check --no-deps --no-binary moto moto==5.2.7
		tar xzf moto-5.2.7.tar.gz moto-5.2.7/tests/__init__.py moto-5.2.7/tests/test_sqs
	}; cp ../moto/conftest.py moto-5.2.7/tests/`
	sluicetest.Install(t, "moto's tests", "out", "bash", "-c", script, "install", interpreter)
	return "out/moto-5.2.7"
}

// In server mode, moto gives every client our endpoint. The amazonaws.com URLs in the two files are
// only parameters. The other files of the directory need Lambda or CloudFormation.
func TestMoto(t *testing.T) {
	interpreter := python(t)
	root, outcomes := installMoto(t, interpreter), filepath.Join(t.TempDir(), "outcomes")
	e := start(t)
	sluicetest.StartProgram(t, sluicetest.Program{
		Name: "pytest", Dir: root,
		Command: []string{interpreter, "-m", "pytest", "-q", "--tb=line", "--disable-warnings", "tests/test_sqs/test_sqs.py", "tests/test_sqs/test_sqs_message_attributes.py"},
		Env: e.environment(t, "OUTCOMES="+outcomes, "TEST_SERVER_MODE=true", "TEST_SERVER_MODE_ENDPOINT="+e.url,
			"MOTO_CALL_RESET_API=false", "MOTO_TEST_ALLOW_AWS_REQUEST=false"),
	}).Wait(15 * time.Minute) // its code reports the expected failures too

	expected := map[string]bool{}
	for line := range strings.Lines(string(must(os.ReadFile("moto/expected-failures.txt"))(t))) {
		if name, _, listed := strings.Cut(line, ": "); listed && !strings.HasPrefix(name, "#") {
			expected[name] = true
		}
	}
	counts := map[string]int{}
	for line := range strings.Lines(string(must(os.ReadFile(outcomes))(t))) {
		fields := strings.Split(strings.TrimSpace(line), "\t")
		name, outcome, verified := fields[0], fields[1], fields[2] == "True"
		counts[outcome]++
		counts["all"]++
		if verified {
			counts["verified"]++
		}
		if verified && outcome != "passed" || expected[name] != (outcome == "failed") {
			t.Errorf("%s %s (aws_verified: %v, listed as failing: %v)", name, outcome, verified, expected[name])
		}
	}
	t.Log(counts) // moto itself skips the cases that need its process
	if counts["all"] != 164 || counts["verified"] != 13 {
		t.Errorf("ran %d cases, %d of them aws_verified; want 164 and 13", counts["all"], counts["verified"])
	}
}
