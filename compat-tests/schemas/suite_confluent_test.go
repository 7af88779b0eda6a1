package schemas

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A compatibilityCase is an entry of the data files of Confluent's unit tests.
type compatibilityCase struct {
	Description string
	Compatible  bool
	Lenient     *bool `json:"compatible_lenient"` // nil if the policy makes no difference

	Old        json.RawMessage `json:"original_schema"`
	New        json.RawMessage `json:"update_schema"`
	OldImports []dependency    `json:"original_dependencies"`
	NewImports []dependency    `json:"update_dependencies"`
}

// A dependency without a text is a file that registries have built in.
type dependency struct {
	Name string
	Text string `json:"dependency"`
}

// trailingComma is what Java's JSON parser accepts, and Go's does not.
var trailingComma = regexp.MustCompile(`,(\s*\n\s*[}\]])`)

// call returns the body of a successful response.
func call(t *testing.T, url, method, path string, body any) (object, error) {
	status, text, err := request{method, path, body}.send(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	var decoded object
	if status != 200 || json.Unmarshal(text, &decoded) != nil {
		return nil, fmt.Errorf("%s %s: %d %.500s", method, path, status, text)
	}
	return decoded, nil
}

// proposal registers what a version of a case imports, and returns the body that registers the version.
func proposal(t *testing.T, url, subject, resources string, version json.RawMessage, imports []dependency) (object, error) {
	if !strings.HasPrefix(string(version), `"`) {
		return object{"schemaType": "JSON", "schema": string(version)}, nil
	}
	var text string
	if err := json.Unmarshal(version, &text); err != nil {
		return nil, err
	}
	if strings.HasSuffix(text, ".proto") {
		text = readFile(t, filepath.Join(resources, text))
	}
	references := []object{}
	for i, imported := range imports {
		if imported.Text == "" {
			continue
		}
		name := fmt.Sprint(subject, "-", i)
		if _, err := call(t, url, "POST", "/subjects/"+name+"/versions", object{"schemaType": "PROTOBUF", "schema": imported.Text, "references": references}); err != nil {
			return nil, err
		}
		references = append(references, object{"name": imported.Name, "subject": name, "version": 1})
	}
	return object{"schemaType": "PROTOBUF", "schema": text, "references": references}, nil
}

// check returns an error unless the registry gives the case's verdict under each policy.
func (c compatibilityCase) check(t *testing.T, url, subject, resources string) error {
	old, errOld := proposal(t, url, subject+"-old", resources, c.Old, c.OldImports)
	edited, errNew := proposal(t, url, subject+"-new", resources, c.New, c.NewImports)
	if err := cmp.Or(errOld, errNew); err != nil {
		return err
	}
	if _, err := call(t, url, "POST", "/subjects/"+subject+"/versions", old); err != nil {
		return err
	}
	for policy, want := range map[string]bool{"STRICT": c.Compatible, "LENIENT": *cmp.Or(c.Lenient, &c.Compatible)} {
		if _, err := call(t, url, "PUT", "/config/"+subject, object{"compatibility": "BACKWARD", "compatibilityPolicy": policy}); err != nil {
			return err
		}
		verdict, err := call(t, url, "POST", "/compatibility/subjects/"+subject+"/versions/1?verbose=true", edited)
		if err != nil {
			return err
		}
		if verdict["is_compatible"] != want {
			return fmt.Errorf("under %s: %.700s", policy, toJSON(verdict))
		}
	}
	return nil
}

func TestSuiteOfConfluent(t *testing.T) {
	root := unpack(t, "CONFLUENT_CLONE", "github.com/confluentinc/schema-registry", "v8.3.1",
		"json-schema-provider/src/test/resources", "protobuf-provider/src/test/resources")
	files, _ := filepath.Glob(root + "/*/src/test/resources/diff-*.json")
	url, _ := startRegistry(t)
	var results []result
	for _, file := range files {
		var cases []compatibilityCase
		if err := json.Unmarshal([]byte(trailingComma.ReplaceAllString(readFile(t, file), "$1")), &cases); err != nil {
			t.Fatal(file, err)
		}
		format, _, _ := strings.Cut(strings.TrimPrefix(file, root+"/"), "-")
		for i, c := range cases {
			r := result{name: fmt.Sprintf("%s/%s#%d", format, filepath.Base(file), i+1)}
			if err := c.check(t, url, fmt.Sprint("case", len(results)), filepath.Dir(file)); err != nil {
				r.failure = c.Description + ": " + err.Error()
			}
			results = append(results, r)
		}
	}
	wantOnPage(t, "Confluent Schema Registry 8.3.1: compatibility cases", len(results), judge(t, results, expectedFailures(t, "Confluent")))
}
