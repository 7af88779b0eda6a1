package setup

import (
	"os"
	"path/filepath"
	"testing"
)

func TestRead_LeavesOutSeedDataInADirectory(t *testing.T) {
	dir := t.TempDir()
	for name, content := range map[string]string{
		"a.yaml": "topics: [{name: a}]", "users.json": `{"users": [{"id": 1, "name": "Ann"}]}`, "tags.json": `{"topics": ["sport"]}`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if f, err := Read(dir); err != nil || len(f.Topics) != 1 || len(f.Users) != 0 {
		t.Errorf("%+v, %v", f, err)
	}
}
