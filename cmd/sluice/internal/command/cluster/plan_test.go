package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReadPlan_LimitsElementsAndNesting(t *testing.T) {
	wide := `{"replicas":[` + strings.Repeat("1,", 999_999) + `1]},`
	for want, partitions := range map[string]string{
		"more than 1000000 elements":   strings.Repeat("{},", 1_000_001),
		"more than 10000000 values":    strings.Repeat(wide, 11),
		"nested deeper than 32 levels": strings.Repeat("[", 31),
	} {
		name := filepath.Join(t.TempDir(), "plan.json")
		if err := os.WriteFile(name, []byte(`{"version":1,"partitions":[`+partitions), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := readPlan(name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
