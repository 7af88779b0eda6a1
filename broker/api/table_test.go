package api

import (
	"os"
	"regexp"
	"strconv"
	"testing"

	"sluice/broker/api/pipeline"
)

var statedVersions = regexp.MustCompile(`(?m)^//.*?\b[Vv]ersions? (\d+)(?:(?: to |–)(\d+))?`)

// Each handler file's comment states the versions in its row.
func TestRows_HandlerFilesStateTheirVersions(t *testing.T) {
	for _, row := range Rows() {
		if row.Name == "Fetch" && row.Listeners == pipeline.ControllerListener {
			continue // the file states the brokers' range, which starts lower
		}
		text, err := os.ReadFile(file(&row))
		if err != nil {
			t.Errorf("%s: %v", row.Name, err)
			continue
		}
		stated := statedVersions.FindStringSubmatch(string(text))
		if stated == nil {
			t.Errorf("%s does not say which versions it serves, %d to %d", file(&row), row.Min, row.Max)
			continue
		}
		first, last := stated[1], stated[2]
		if last == "" {
			last = first
		}
		if first != strconv.Itoa(int(row.Min)) || last != strconv.Itoa(int(row.Max)) {
			t.Errorf("%s says versions %s to %s, its row %d to %d", file(&row), first, last, row.Min, row.Max)
		}
	}
}
