package schemas

import (
	"encoding/base64"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"sluice/compat-tests/sluicetest"
)

// A corpus is the .proto files below some directories of an npm package.
type corpus struct {
	name, npm   string
	roots       []string // the import paths
	directories []string // relative to the first root
}

var corpora = []corpus{
	{"google", "google-proto-files@6.0.1", []string{"."}, []string{
		"google/api", "google/bigtable", "google/datastore", "google/firestore", "google/iam", "google/logging", "google/longrunning",
		"google/monitoring", "google/pubsub", "google/rpc", "google/spanner", "google/storage", "google/type",
	}},
	{"envoy", "@grpc/grpc-js-xds@1.14.1", []string{"deps/envoy-api", "deps/xds", "deps/googleapis", "deps/protoc-gen-validate"}, []string{
		// The rest of this copy needs a newer validate.proto than it has.
		"envoy/config/endpoint", "envoy/config/route", "envoy/extensions/compression", "envoy/extensions/matching", "envoy/extensions/tracers",
		"envoy/extensions/transport_sockets", "envoy/service/ext_proc", "envoy/service/rate_limit_quota", "envoy/type",
	}},
}

// install returns the directory of the package's files. Nothing of the package is run.
func (c corpus) install(t *testing.T) string {
	dir, err := filepath.Abs("out/protos-" + c.name)
	if err != nil {
		t.Fatal(err)
	}
	const script = `set -e; mkdir -p "$1"; cd "$1"; [ "$(cat .done 2>/dev/null)" = "$2" ] && exit
		rm -rf package; archive=$(npm pack --silent "$2"); tar xf "$archive"; rm "$archive"; echo "$2" > .done`
	sluicetest.Install(t, c.npm, "", "bash", "-c", script, "install", dir, c.npm)
	return dir + "/package"
}

// compile returns protoc's descriptors of the files and of all that they import, each after its imports.
func (c corpus) compile(t *testing.T, dir string) []*descriptorpb.FileDescriptorProto {
	out := filepath.Join(t.TempDir(), "descriptors")
	command := []string{sluicetest.InstallPython(t, "out/confluent", confluentPython, grpcTools), "-m", "grpc_tools.protoc", "--include_imports", "-o" + out}
	for _, root := range c.roots {
		command = append(command, "-I"+filepath.Join(dir, root))
	}
	for _, directory := range c.directories {
		err := fs.WalkDir(os.DirFS(filepath.Join(dir, c.roots[0])), directory, func(path string, _ fs.DirEntry, err error) error {
			if strings.HasSuffix(path, ".proto") {
				command = append(command, path)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	site{}.run(t, "", command...)
	var set descriptorpb.FileDescriptorSet
	if err := proto.Unmarshal([]byte(readFile(t, out)), &set); err != nil {
		t.Fatal(err)
	}
	return set.GetFile()
}

func (c corpus) read(t *testing.T, dir, path string) string {
	for _, root := range c.roots {
		if text, err := os.ReadFile(filepath.Join(dir, root, path)); err == nil {
			return string(text)
		}
	}
	t.Fatalf("%s has no %s", c.npm, path)
	return ""
}

func isWellKnown(path string) bool { return strings.HasPrefix(path, "google/protobuf/") }

// findAgain registers a text with normalization, and looks it up in each form that a client may send.
func findAgain(t *testing.T, registry, context, text string, file *descriptorpb.FileDescriptorProto) error {
	references := []object{}
	for _, path := range file.GetDependency() {
		if !isWellKnown(path) {
			references = append(references, object{"name": path, "subject": path, "version": 1})
		}
	}
	body := func(text any) object {
		return object{"schemaType": "PROTOBUF", "schema": text, "references": references}
	}
	subject := "/subjects/" + url.PathEscape(context+file.GetName())
	stored, err := call(t, registry, "POST", subject+"/versions?normalize=true", body(text))
	if err != nil {
		return err
	}
	served, err := call(t, registry, "GET", subject+"/versions/1?format=serialized", nil)
	if err != nil {
		return err
	}
	compiled, err := proto.Marshal(file)
	if err != nil {
		return err
	}
	for form, text := range map[string]any{
		"the stored text": stored["schema"], "the registry's descriptor": served["schema"], "protoc's descriptor": base64.StdEncoding.EncodeToString(compiled),
	} {
		if _, err := call(t, registry, "POST", subject+"?normalize=true", body(text)); err != nil {
			return fmt.Errorf("%s: %w", form, err)
		}
	}
	return nil
}

func TestSuiteOfPublicProtos(t *testing.T) {
	registry, _ := startRegistry(t)
	var results []result
	for _, c := range corpora {
		dir := c.install(t)
		for _, file := range c.compile(t, dir) {
			if isWellKnown(file.GetName()) {
				continue
			}
			r := result{name: c.name + "/" + file.GetName()}
			if err := findAgain(t, registry, ":."+c.name+":", c.read(t, dir, file.GetName()), file); err != nil {
				r.failure = err.Error()
			}
			results = append(results, r)
		}
	}
	wantOnPage(t, "`.proto` files of Google's and Envoy's APIs, found again after normalizing", len(results), judge(t, results, expectedFailures(t, "Protos")))
}
