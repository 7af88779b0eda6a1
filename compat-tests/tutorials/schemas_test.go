package tutorials

import (
	"testing"

	"sluice/compat-tests/sluicetest"
)

func TestSchemas(t *testing.T) {
	page := sluicetest.ReadPage(t, "../../docs/start/schemas.md")
	u := newUser(t)
	u.startBroker(page.Block(t, "Register a schema 1"))
	page.WantOutput(t, "Register a schema 3", u.run(page.Block(t, "Register a schema 2")))
	for _, section := range []string{"Write and read a record", "Add a field", "Try a breaking change"} {
		page.WantOutput(t, section+" 2", u.run(page.Block(t, section+" 1")))
	}
	page.WantAllUsed(t)
}
