package schemas

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"sluice/compat-tests/sluicetest"
)

const (
	confluentPython = "confluent-kafka[avro,json,protobuf]==2.16.2"
	grpcTools       = "grpcio-tools==1.86.0" // has protoc
)

// A job tells a driver what to do. "write" registers each version through the client and writes its
// document, or prints "refused STATUS". "read" prints the topic's first records as JSON lines.
type job struct {
	Bootstrap  string      `json:"bootstrap"`
	Registry   string      `json:"registry"`
	Topic      string      `json:"topic"`
	Type       string      `json:"type"`
	Header     bool        `json:"header"` // the schema's guid goes in a header
	References []reference `json:"references"`
	Versions   []version   `json:"versions"`
	Records    int         `json:"records"`

	extension  string // of the files in testdata
	validation string // the topic config that checks records; empty for the one that checks payloads
}

type reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

type version struct {
	Text        string          `json:"text"`
	Descriptors string          `json:"descriptors"` // for Protobuf, a file with protoc's FileDescriptorSet
	Document    json.RawMessage `json:"document"`
}

// documents has one for each version of the order: the first, a compatible one and an incompatible
// one. fromCommandLine is written with the second.
var documents = []string{
	`{"id":1,"price":{"cents":250},"items":{"tea":2}}`,
	`{"id":2,"price":{"cents":-5},"items":{"caf\u00e9":1},"note":"gift"}`,
	`{"id":"3","price":{"cents":1},"items":{"tea":1},"note":"refused"}`,
}

const fromCommandLine = `{"id":4,"price":{"cents":7},"items":{"milk":3},"note":"by hand"}`

// newJob returns the job for a variant: a format, followed by -inline or -header if it differs from
// the usual. An inline Avro schema has no reference.
func newJob(t *testing.T, topic, variant string) job {
	t.Helper()
	formatName, option, _ := strings.Cut(variant, "-")
	j := job{
		Topic: topic, Type: strings.ToUpper(formatName), Header: option == "header", Records: 3, References: []reference{},
		extension: map[string]string{"avro": ".avsc", "protobuf": ".proto", "json": ".json"}[formatName],
	}
	read := func(name string) string {
		text, err := os.ReadFile("testdata/" + name + j.extension)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	for i, document := range documents {
		text := read(fmt.Sprint("order", i+1))
		if option == "inline" {
			text = strings.Replace(text, `"shop.Money"`, read("money"), 1)
		}
		j.Versions = append(j.Versions, version{Text: text, Document: json.RawMessage(document)})
	}
	if option != "inline" {
		name := cmp.Or(map[string]string{"avro": "shop.Money"}[formatName], "money"+j.extension)
		j.References = append(j.References, reference{name, "money" + j.extension, 1})
	}
	return j
}

// A site is a broker with a registry, and a way to run programs beside it.
type site struct {
	prefix              []string // of every command line
	bootstrap, registry string
}

// run returns the standard output of a command that must succeed.
func (s site) run(t *testing.T, input string, command ...string) string {
	t.Helper()
	line := slices.Concat(s.prefix, []string{"timeout", "3m"}, command)
	cmd := exec.CommandContext(t.Context(), line[0], line[1:]...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "LANG=C.UTF-8", "SLUICE_BOOTSTRAP=" + s.bootstrap, "SLUICE_SCHEMA_REGISTRY_URL=" + s.registry}
	var stderr bytes.Buffer
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &stderr
	output, err := cmd.Output()
	if err != nil {
		t.Fatalf("%.200q: %v\n%s%s", command, err, output, &stderr)
	}
	return string(output)
}

func (s site) sluice(t *testing.T, input string, args ...string) string {
	t.Helper()
	return s.run(t, input, append([]string{sluicetest.Binary(t)}, args...)...)
}

// A client performs an action of a job and returns its output.
type client func(t *testing.T, action string, j job) string

// roundTrip has a client evolve a schema, and then the client and the commands read each other's
// records. The broker checks every payload against its schema. For a client that only reads, the
// commands do the writing.
func (s site) roundTrip(t *testing.T, j job, perform client, writes bool) {
	j.Bootstrap, j.Registry = s.bootstrap, s.registry
	subject := j.Topic + "-value"
	s.sluice(t, "", "topic", "create", j.Topic, "--set", cmp.Or(j.validation, "sluice.value.schema.payload.validation")+"=true")
	register := []string{"schema", "register", subject, "-", "--type", j.Type}
	for _, r := range j.References {
		s.sluice(t, "", "schema", "register", r.Subject, "testdata/"+r.Subject)
		register = append(register, "--reference", r.Name+"="+r.Subject+"@1")
	}
	if writes {
		if output := perform(t, "write", j); output != "refused 409\n" {
			t.Fatalf("the client should be refused once, and printed %q", output)
		}
	} else {
		for _, v := range j.Versions[:2] {
			s.sluice(t, v.Text, register...)
			s.sluice(t, string(v.Document), "produce", j.Topic, "--value-schema", "latest")
		}
	}
	if versions := s.sluice(t, "", "schema", "list", subject); strings.Count(versions, subject) != 2 {
		t.Errorf("the subject should have two versions:\n%s", versions)
	}
	s.sluice(t, fromCommandLine, "produce", j.Topic, "--value-schema", "latest")
	if records := s.sluice(t, "", "consume", j.Topic, "--until-end", "-o", "json"); strings.Contains(records, "__value_schema_id") != j.Header {
		t.Errorf("the framing is not the one that the client was told to use:\n%s", records)
	}
	wantOrders(t, "sluice consume", s.sluice(t, "", "consume", j.Topic, "--until-end", "--decode"))
	wantOrders(t, "the client", perform(t, "read", j))
}

func wantOrders(t *testing.T, reader, output string) {
	t.Helper()
	parse := func(lines string) (orders []object) {
		for line := range strings.Lines(lines) {
			var order object
			if err := json.Unmarshal([]byte(line), &order); err != nil {
				t.Fatalf("%s printed %q: %v", reader, line, err)
			}
			if order["note"] == "" { // the default, in a reader that uses the second version
				delete(order, "note")
			}
			orders = append(orders, order)
		}
		return orders
	}
	if !reflect.DeepEqual(parse(output), parse(documents[0]+"\n"+documents[1]+"\n"+fromCommandLine)) {
		t.Errorf("%s read\n%s", reader, output)
	}
}

// overKafka returns the client of a driver that produces and consumes by itself.
func (s site) overKafka(driver ...string) client {
	return func(t *testing.T, action string, j job) string {
		return s.run(t, "", append(slices.Clone(driver), action, toJSON(j))...)
	}
}

// overHex returns the client of a driver that has values in hex on its standard streams.
func (s site) overHex(driver ...string) client {
	const layout = `%v{hex}\n`
	return func(t *testing.T, action string, j job) string {
		command := append(slices.Clone(driver), action, toJSON(j))
		if action == "read" {
			return s.run(t, s.sluice(t, "", "consume", j.Topic, "--until-end", "--format", layout), command...)
		}
		values, refusal, _ := strings.Cut(s.run(t, "", command...), "refused")
		s.sluice(t, values, "produce", j.Topic, "--format", layout)
		return "refused" + refusal
	}
}

// Each client is installed by its own subtest, so that -run installs only those it selects.
func TestClients(t *testing.T) {
	python := sluicetest.InstallPython(t, "out/confluent", confluentPython, grpcTools)
	pythonTools := func(t *testing.T) string {
		return sluicetest.InstallPython(t, "drivers/kaskade/out", confluentPython, "kaskade==5.1.0", "chdb-core==26.11.1")
	}

	// Some of these packages hold cloud SDKs. In a namespace they can reach nothing but the broker.
	s := site{sluicetest.NewNamespace(t, "schemas").Exec(), "127.0.0.1:9092", "http://127.0.0.1:8081"}
	serve := []string{sluicetest.Binary(t), "serve", "--ephemeral", "--listen", s.bootstrap, "--schema-registry", "127.0.0.1:8081"}
	sluicetest.StartProgram(t, sluicetest.Program{Name: "broker", Command: slices.Concat(s.prefix, serve)})
	s.sluice(t, "", "wait", "--timeout", "2m")

	var descriptors []string
	for i := range documents {
		descriptors = append(descriptors, filepath.Join(t.TempDir(), "order.pb"))
		s.run(t, "", python, "-m", "grpc_tools.protoc", "-Itestdata", "--include_imports", "-o"+descriptors[i], fmt.Sprintf("order%d.proto", i+1))
	}
	node := func(t *testing.T, library string) client {
		sluicetest.Install(t, "the JavaScript clients", "drivers/node", "npm", "install", "--loglevel=error", "--no-audit", "--no-fund")
		return s.overKafka("node", "drivers/node/client.js", library)
	}
	flink := func(t *testing.T) client {
		classPath := sluicetest.InstallJava(t, "drivers/flink/pom.xml", "out/flink", "drivers/flink/FlinkClient.java")
		return s.overHex(sluicetest.Java(classPath, "FlinkClient")...)
	}
	usual := []string{"avro", "protobuf", "json"}
	withHeaders := append([]string{"avro-header", "protobuf-header", "json-header"}, usual...)
	for _, c := range []struct {
		name     string
		install  func(*testing.T) client
		writes   bool
		variants []string
	}{
		{"python", func(*testing.T) client { return s.overKafka(python, "drivers/python_client.py") }, true, withHeaders},
		{"confluent-js", func(t *testing.T) client { return node(t, "confluent") }, true, withHeaders},
		{"kafkajs", func(t *testing.T) client { return node(t, "kafkajs") }, true, usual},
		{"flink", flink, true, []string{"avro-inline"}},
		{"clickhouse", func(t *testing.T) client { return s.overHex(pythonTools(t), "drivers/clickhouse.py") }, false, []string{"avro-inline"}},
		{"kaskade", func(t *testing.T) client { return s.overKafka(pythonTools(t), "drivers/kaskade_ui.py") }, false, usual},
	} {
		t.Run(c.name, func(t *testing.T) {
			perform := c.install(t)
			for _, variant := range c.variants {
				t.Run(variant, func(t *testing.T) {
					j := newJob(t, c.name+"-"+variant, variant)
					for i := range j.Versions {
						j.Versions[i].Descriptors = descriptors[i]
					}
					if c.name == "kafkajs" && variant == "protobuf" { // it writes no message indexes
						j.validation = "confluent.value.schema.validation"
					}
					s.roundTrip(t, j, perform, c.writes)
				})
			}
		})
	}
}
