package sqs

import (
	"os"
	"slices"
	"testing"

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

// TestMoto has no network, so this test installs what it needs.
func TestInstallMoto(t *testing.T) {
	if _, err := os.Stat(installMoto(t, python(t)) + "/tests/test_sqs/test_sqs.py"); err != nil {
		t.Fatal(err)
	}
}

// In server mode, moto gives every client our endpoint. The amazonaws.com URLs in the two files are
// only parameters. The other files of the directory need Lambda or CloudFormation.
func TestMoto(t *testing.T) {
	useEmptyNetwork(t, "sqs")
	interpreter := python(t)
	e := start(t)
	cases := runSuite(t, "moto", sluicetest.Program{
		Dir:     installMoto(t, interpreter),
		Command: []string{interpreter, "-m", "pytest", "tests/test_sqs/test_sqs.py", "tests/test_sqs/test_sqs_message_attributes.py"},
		Env: e.environment(t, "TEST_SERVER_MODE=true", "TEST_SERVER_MODE_ENDPOINT="+e.url,
			"MOTO_CALL_RESET_API=false", "MOTO_TEST_ALLOW_AWS_REQUEST=false"),
	})
	counts := map[string]int{}
	for _, c := range cases {
		counts[c.outcome]++
		if slices.Contains(c.markers, "aws_verified") {
			counts["verified "+c.outcome]++
		}
	}
	t.Log(counts) // moto itself skips the cases that need its process
	if len(cases) != 164 || counts["verified passed"] != 13 {
		t.Errorf("ran %d cases, and %d passes are aws_verified; want 164 and 13", len(cases), counts["verified passed"])
	}
	wantOnPage(t, "| moto 5.2.7 | JSON | %d | %d | %d |", counts["passed"], counts["failed"], counts["skipped"])
}
