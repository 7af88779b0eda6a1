package schemas

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func record(name, fieldType string) string {
	return `{"type":"record","name":"` + name + `","namespace":"shop","fields":[{"name":"f","type":` + fieldType + `}]}`
}

func TestReadLocal_FindsImports(t *testing.T) {
	for _, test := range []struct {
		name     string
		files    map[string]string // the one named root.* is read
		document string
		refusal  string
	}{
		{"Avro types by their definitions", map[string]string{
			"root.avsc": record("Order", `["shop.Money","Tax"]`), "m.avsc": record("Money", `"Cents"`), "t.avsc": record("Tax", `"Rate"`),
			"both.avsc": "[" + record("Cents", `"long"`) + "," + record("Rate", `"int"`) + "]",
			"bad.avsc":  "{", "encloses.avsc": record("Other", record("Money", `"string"`)),
		}, `{"f":{"shop.Money":{"f":{"f":5}}}}`, ""},
		{"two definitions", map[string]string{"root.avsc": `"shop.M"`, "1.avsc": record("M", `"int"`), "2.avsc": record("M", `"long"`)}, "", "several files define"},
		{"no definition", map[string]string{"root.avsc": `"shop.M"`, "1.avsc": record("M", `"Lost"`)}, "", `1.avsc: line 1, column 77: "Lost" is neither`},
		{"a damaged file", map[string]string{"root.avsc": `"shop.M"`, "M.avsc": record("M\xe9", `"int"`)}, "", "M.avsc: the text is not valid UTF-8"},
		{"an empty file", map[string]string{"root.avsc": `"shop.M"`, "M.avsc": "\n"}, "", "M.avsc: the schema is empty"},
		{"a cycle", map[string]string{"root.avsc": record("A", `"B"`), "b.avsc": record("B", `["null","A"]`)}, "", "imports itself"},
		{"$ref relative to each file", map[string]string{
			"a/root.json":       `{"$id":"https://example.com/root.json","properties":{"p":{"$ref":"../common/defs.json#/definitions/price"}}}`,
			"common/defs.json":  `{"definitions":{"price":{"$ref":"cents.json"},"unused":{"$ref":"lost.json"}}}`,
			"common/cents.json": `{"type":"integer"}`,
		}, `{"p":"text"}`, "integer"},
		{"a $ref with two meanings", map[string]string{
			"root.json": `{"allOf":[{"$ref":"a/x.json"},{"$ref":"n.json"}]}`, "n.json": `{"type":"string"}`, "a/x.json": `{"$ref":"n.json"}`, "a/n.json": "{}",
		}, "1", "means both"},
		{"a URL", map[string]string{"root.json": `{"$ref":"http://127.0.0.1/n.json"}`, "n.json": "{}"}, "", "never loaded"},
	} {
		t.Run(test.name, func(t *testing.T) {
			dir, root := t.TempDir(), ""
			for name, text := range test.files {
				path := filepath.Join(dir, name)
				if err := cmp.Or(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
					t.Fatal(err)
				}
				if strings.Contains(name, "root.") {
					root = path
				}
			}
			l, err := ReadLocal(root, "", nil)
			if err == nil { // as a topic holds it
				attachment, _ := l.Attachment()
				l, err = Attached(map[string]string{Value.Config(): attachment}, Value)
			}
			if err == nil {
				_, err = l.Encode([]byte(test.document), "")
			}
			if (err == nil) != (test.refusal == "") || err != nil && !strings.Contains(err.Error(), test.refusal) {
				t.Errorf("got %v, want %q", err, test.refusal)
			}
		})
	}
}
