package tutorials

import (
	"strings"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

func TestQueue(t *testing.T) {
	page := sluicetest.ReadPage(t, "../../docs/guides/queues.md")
	u := newUser(t)
	u.startBroker(page.Block(t, "Create a queue 1"))
	page.WantOutput(t, "Create a queue 3", u.run(page.Block(t, "Create a queue 2")))

	output := u.run(page.Block(t, "Run a worker 1"))
	page.WantOutput(t, "Run a worker 2", output)
	if !strings.Contains(output, "sent to bob@busy.example") {
		t.Errorf("Bob's job was not retried:\n%s", output)
	}

	// The broker writes a dead letter just after the verdict, and a test types faster than a user.
	sluicetest.Until(t, time.Minute, "the last dead letter", func() bool {
		output = u.run(page.Block(t, "Look at the dead letters 1"))
		return strings.Contains(output, "carol")
	})
	page.WantOutput(t, "Look at the dead letters 2", output)
	page.WantOutput(t, "Redrive 2", u.run(page.Block(t, "Redrive 1")))

	for _, section := range []string{"Order, delay and deduplicate jobs", "Route one topic to several queues", "Retention"} {
		u.run(page.Block(t, section+" 1"))
	}
	page.WantAllUsed(t)
}
