package schemas

import (
	"encoding/xml"
	"maps"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

const karapaceVersion = "6.2.0"

// failsOnConfluent begins the reason of a test that does not count, since it demands Karapace's own behaviour.
const failsOnConfluent = "Confluent's server fails too"

// karapacePython returns a Python with what Karapace's tests import.
func karapacePython(t *testing.T) string {
	return sluicetest.InstallPython(t, "out/karapace", strings.Fields(readFile(t, "drivers/karapace/requirements.txt"))...)
}

// TestSuiteOfKarapace has no network, so this test installs what it needs.
func TestInstallKarapace(t *testing.T) {
	site{}.run(t, "", karapacePython(t), "-c", "import pytest_asyncio")
}

// runKarapace runs the tests of the registry's API. The others test Karapace's internals or its REST proxy.
func runKarapace(t *testing.T, root, registry string, broker *sluicetest.Process) (results []result) {
	report := filepath.Join(t.TempDir(), "report.xml")
	plugin, err := filepath.Abs("drivers/karapace")
	if err != nil {
		t.Fatal(err)
	}
	command := []string{
		karapacePython(t), "-m", "pytest", "--config-file=/dev/null", "--rootdir=.", "--noconftest", "-p", "any_registry", "-p", "no:cacheprovider",
		"--asyncio-mode=auto", "--timeout=60", "--junit-xml=" + report, "-q", "--tb=no", "--disable-warnings",
	}
	for _, name := range []string{
		"dependencies_compatibility_protobuf", "jsonschema", "schema", "schema_avro_references", "schema_compatibility", "schema_protobuf", "schema_registry_mode",
	} {
		command = append(command, "tests/integration/test_"+name+".py")
	}
	sluicetest.StartProgram(t, sluicetest.Program{Name: "pytest", Dir: root, Command: command, Env: []string{
		"PYTHONPATH=src:.:" + plugin, "PYTHONDONTWRITEBYTECODE=1", "REGISTRY_URL=" + registry, "BOOTSTRAP=" + broker.Address,
	}}).Wait(30 * time.Minute) // its code reports the expected failures too

	var parsed struct {
		Cases []struct {
			Module   string     `xml:"classname,attr"`
			Name     string     `xml:"name,attr"`
			Problems []struct { // a failure, an error or a skip
				XMLName xml.Name
				Message string `xml:"message,attr"`
			} `xml:",any"`
		} `xml:"testsuite>testcase"`
	}
	if err := xml.Unmarshal([]byte(readFile(t, report)), &parsed); err != nil {
		t.Fatal(err)
	}
	for _, c := range parsed.Cases {
		r := result{name: strings.TrimPrefix(c.Module, "tests.integration.") + "::" + c.Name}
		for _, p := range c.Problems {
			r.failure += p.XMLName.Local + ": " + p.Message
		}
		results = append(results, r)
	}
	return results
}

// Some of Karapace's tests name fixed ports, so they run only in an empty network namespace. With
// -confluent, this test also checks which of them Confluent's server fails.
func TestSuiteOfKarapace(t *testing.T) {
	if addresses, err := net.InterfaceAddrs(); err != nil || len(addresses) > 0 {
		sluicetest.SkipMissing(t, "this is not a new network namespace: run make test-full PART=registry-suites")
	}
	site{}.run(t, "", "ip", "link", "set", "lo", "up")
	root := unpack(t, "KARAPACE_CLONE", "github.com/Aiven-Open/karapace", karapaceVersion, "src", "tests")
	expected := expectedFailures(t, "Karapace")
	uncounted := maps.Clone(expected)
	maps.DeleteFunc(uncounted, func(_, reason string) bool { return !strings.HasPrefix(reason, failsOnConfluent) })
	if *confluent != "" {
		t.Run("Confluent", func(t *testing.T) {
			registry, broker := startConfluent(t)
			judge(t, runKarapace(t, root, registry, broker), uncounted)
		})
	}
	registry, broker := startRegistry(t)
	var counted []result
	for _, r := range runKarapace(t, root, registry, broker) {
		if uncounted[r.name] == "" {
			counted = append(counted, r)
		}
	}
	maps.DeleteFunc(expected, func(name, _ string) bool { return uncounted[name] != "" })
	wantOnPage(t, "Karapace "+karapaceVersion+": registry tests that Confluent's server passes", len(counted), judge(t, counted, expected))
}
