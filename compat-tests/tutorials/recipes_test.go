package tutorials

import (
	"strings"
	"testing"

	"sluice/compat-tests/sluicetest"
)

func TestRecords(t *testing.T) {
	page := sluicetest.ReadPage(t, "../../docs/guides/records.md")
	u := newUser(t)
	u.startBroker(page.Block(t, "Write some orders 1"))
	u.run(page.Block(t, "Write some orders 2"))
	for _, section := range []string{"Filter by a field", "Choose a layout", "Show the current value of a key", "Copy"} {
		page.WantOutput(t, section+" 2", u.run(page.Block(t, section+" 1")))
	}
	page.WantOutput(t, "Filter by a field 4", u.run(page.Block(t, "Filter by a field 3")))
	// These need the reader's own producers, files, schemas or clusters.
	page.Omit(t, "Read a part of a topic 1", "Write a file, or choose a partitioner 1", "Copy to another cluster 1",
		"Copy to another cluster 2", "CSV 1", "Schemas without a registry 1", "Sample records 1")
	page.WantAllUsed(t)
}

func TestBackgroundProcessInCI(t *testing.T) {
	page := sluicetest.ReadPage(t, "../../docs/guides/ci.md")
	const refused = "sluice topic create keyed --set cleanup.policy=compact\n! sluice produce keyed no-key\n"
	job := "trap 'kill $!' EXIT\n" + page.Block(t, "A background process 1") + refused + page.Block(t, "A background process 2")
	if output := newUser(t).run(job); !strings.Contains(output, "cleanup.policy decides") {
		t.Errorf("doctor does not name the refused request:\n%s", output)
	}
}
