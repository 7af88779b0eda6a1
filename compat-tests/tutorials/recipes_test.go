package tutorials

import (
	"strings"
	"testing"

	"sluice/compat-tests/sluicetest"
)

func TestFilters(t *testing.T) {
	page := sluicetest.ReadPage(t, "../../docs/start/filters.md")
	u := newUser(t)
	u.startBroker(page.Block(t, "Write some orders 1"))
	u.run(page.Block(t, "Write some orders 2"))
	for _, section := range []string{"Filter by a field", "Filter by an optional field", "Choose a layout", "Show the current value of a key", "Copy what matches"} {
		page.WantOutput(t, section+" 2", u.run(page.Block(t, section+" 1")))
	}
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
