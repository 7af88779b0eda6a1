package shareadmin

import (
	"encoding/json"
	"strings"
	"testing"
)

// A node of the last release reads these names during a rolling upgrade.
func TestCall_KeepsTheNamesOfItsPartition(t *testing.T) {
	encoded, err := json.Marshal(Call{Partition: calledPartition{Index: 7}})
	if want := `"Partition":{"Topic":"AAAAAAAAAAAAAAAAAAAAAA","Index":7}`; err != nil || !strings.Contains(string(encoded), want) {
		t.Errorf("got %s, %v; want %s", encoded, err, want)
	}
}
