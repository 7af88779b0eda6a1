package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestCheckModule(t *testing.T) {
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"go.mod":         {Data: []byte("module example\ngo 1.26\n")},
		"kill.go":        {Data: []byte("package example\nimport \"syscall\"\nfunc stop() error { return syscall.Kill(self(), 9) }\n")},
		"self_linux.go":  {Data: []byte("package example\nfunc self() int { return 0 }\n")},
		"self_darwin.go": {Data: []byte("package example\nfunc self() int { return \"\" }\n")},
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := checkModule(dir, "linux/amd64"); err != nil {
		t.Error(err)
	}
	for platform, want := range map[string]string{
		"darwin/arm64":  "self_darwin.go:2",
		"windows/amd64": "undefined: syscall.Kill",
		"windows":       "want GOOS/GOARCH",
	} {
		if err := checkModule(dir, platform); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", platform, err, want)
		}
	}
}
