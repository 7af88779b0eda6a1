package metrics

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// signatures describes each exported metric by its name, type, label names and bucket bounds.
func signatures(t *testing.T) (lines []string) {
	t.Helper()
	families, err := gatherer(populated()).Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		fields, series := []string{family.GetName(), family.GetType().String()}, family.GetMetric()[0]
		for _, label := range series.GetLabel() {
			fields = append(fields, label.GetName())
		}
		for _, bucket := range series.GetHistogram().GetBucket() {
			fields = append(fields, fmt.Sprint(bucket.GetUpperBound()))
		}
		lines = append(lines, strings.Join(fields, " "))
	}
	return lines
}

// Dashboards and alerts depend on released metrics, so lines of released.txt are never changed.
func TestReleasedMetricsAreUnchanged(t *testing.T) {
	released, err := os.ReadFile("testdata/released.txt")
	if err != nil {
		t.Fatal(err)
	}
	current := signatures(t)
	for line := range strings.Lines(string(released)) {
		if strings.HasPrefix(line, "process_") && runtime.GOOS != "linux" {
			continue
		}
		if line = strings.TrimSpace(line); !slices.Contains(current, line) {
			t.Errorf("missing or changed: %s", line)
		}
	}
}
