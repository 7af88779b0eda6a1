package restore

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/objstore"
	"sluice/protocol/uuid"
	"sluice/storage/vfs"
)

func TestListAndAt(t *testing.T) {
	dir := t.TempDir()
	run := func(args ...string) string {
		var out strings.Builder
		cmd := NewCommand()
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		cmd.SetArgs(append(args, "--from", "file:///"+strings.TrimPrefix(filepath.ToSlash(dir), "/")))
		_ = cmd.ExecuteContext(t.Context()) // it prints the error
		return out.String()
	}
	if empty := run("--list", "-o", "json"); strings.TrimSpace(empty) != "[]" {
		t.Errorf("an empty store lists %q", empty)
	}
	first := time.Date(2027, 1, 15, 9, 0, 0, 5e6, time.UTC)
	for i, topic := range []string{"early", "late"} {
		state := backup.State{ClusterID: "c", TakenMs: first.Add(time.Duration(i) * time.Hour).UnixMilli(), Topics: []backup.Topic{{Name: topic, Partitions: 1}}}
		if err := backup.PutState(t.Context(), objstore.NewDirectory(vfs.OS(), dir, ""), uuid.UUID{1}, state); err != nil {
			t.Fatal(err)
		}
	}
	var states []backup.Summary
	if err := json.Unmarshal([]byte(run("--list", "-o", "json")), &states); err != nil || len(states) != 2 || !states[1].Taken.Equal(first) {
		t.Errorf("the list is %+v: %v", states, err)
	}
	for _, test := range []struct{ args, want string }{
		{"--list", "2027-01-15T09:00:00.005Z"},
		{"--dry-run --at 2027-01-15T09:00:00.005Z", "early"},
		{"--dry-run --at 2027-01-15T10:30:00Z", "late"},
		{"--dry-run --at 2027-01-15T09:00:00Z", "its oldest is of 2027-01-15T09:00:00.005Z"},
		{"--dry-run --at yesterday", "--at: "},
		{"--dry-run --at 1h --state key", "choose one of --state and --at"},
		{"--list orders", "does nothing else"},
	} {
		if got := run(strings.Fields(test.args)...); !strings.Contains(got, test.want) {
			t.Errorf("%s prints %q, without %q", test.args, got, test.want)
		}
	}
}
