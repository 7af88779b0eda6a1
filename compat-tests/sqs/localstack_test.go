package sqs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sluice/compat-tests/sluicetest"
)

const localStackVersion = "4.14.0"

// localStackPython returns a Python with what LocalStack's tests import.
func localStackPython(t *testing.T) string {
	interpreter := filepath.Join(conda(t, "localstack-"+localStackVersion, "python=3.13", "pip"), "bin", "python")
	sluicetest.Install(t, "LocalStack's test library", "", interpreter, "-m", "pip", "install", "-q", "--disable-pip-version-check",
		"localstack-core[base-runtime]=="+localStackVersion, "localstack-snapshot==0.4.0", "moto-ext==5.1.54", "httpx[http2]==0.29.0",
		"cbor2==5.8.0", "json5==0.17.3", "pytest==9.2.0", "pytest-httpserver==1.2.1", "pytest-rerunfailures==16.7")
	return interpreter
}

// TestLocalStack has no network, so this test installs what it needs.
func TestInstallLocalStack(t *testing.T) {
	succeed(t, sluicetest.Program{Name: "python", Command: []string{localStackPython(t), "-c", "import localstack.testing.pytest.fixtures"}})
}

// LocalStack's packages lack its tests, so they come from a clone of its repository. Some dial fixed
// ports and LocalStack's host names; the test therefore runs only in an empty network namespace.
func TestLocalStack(t *testing.T) {
	useEmptyNetwork(t, "localstack")
	clone := os.Getenv("LOCALSTACK_CLONE")
	if clone == "" {
		t.Fatalf("set LOCALSTACK_CLONE to a clone of github.com/localstack/localstack that has the tag v%s", localStackVersion)
	}
	const unpack = `set -eo pipefail
		git -C "$1" archive "v$2" tests/{,aws/}{__init__,conftest}.py tests/aws/services/{__init__.py,sqs,lambda_} | tar x -C "$3"`
	root := t.TempDir()
	succeed(t, sluicetest.Program{Name: "git archive", Command: []string{"bash", "-c", unpack, "unpack", clone, localStackVersion, root}})

	const address = "127.0.0.1:4566"
	e := endpoint{sluicetest.Start(t, "--sqs", address, "--set", "sluice.sqs.strict.enable=true"), "http://" + address}
	cases := runSuite(t, "localstack", sluicetest.Program{
		Dir: root,
		Command: []string{localStackPython(t), "-m", "pytest", "--rootdir=.", "-m", "aws_validated",
			"tests/aws/services/sqs/test_sqs.py", "tests/aws/services/sqs/test_sqs_move_task.py"},
		// With another TEST_TARGET, the tests would call Amazon.
		Env: e.environment(t, "TEST_TARGET=", "TEST_SKIP_LOCALSTACK_START=1", "TEST_AWS_ENDPOINT_URL="+e.url,
			"TEST_AWS_ACCOUNT_ID=123456789012", "DISABLE_EVENTS=1", "SERVICES=sqs", "SNAPSHOT_LEGACY_REPORT=1"),
	})
	counts := map[string]map[string]int{"JSON": {}, "Query": {}}
	for _, c := range cases {
		protocol := "JSON"
		if strings.Contains(c.id, "sqs_query") || strings.Contains(c.id, "::TestSqsQueryApi::") {
			protocol = "Query"
		}
		counts[protocol][c.outcome]++
	}
	for protocol, n := range counts {
		wantOnPage(t, "| LocalStack %s | %s | %d | %d | %d |", localStackVersion, protocol, n["passed"], n["failed"], n["skipped"])
	}
}
