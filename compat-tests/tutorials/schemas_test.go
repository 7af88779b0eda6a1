package tutorials

import (
	"testing"

	"sluice/compat-tests/sluicetest"
)

func TestSchemas(t *testing.T) {
	page := sluicetest.ReadPage(t, "../../docs/guides/schemas.md")
	u := newUser(t)
	u.startBroker(page.Block(t, "Register a schema 1"))
	page.WantOutput(t, "Register a schema 3", u.run(page.Block(t, "Register a schema 2")))
	for _, section := range []string{"Write and read a record", "Add a field", "Try a breaking change"} {
		page.WantOutput(t, section+" 2", u.run(page.Block(t, section+" 1")))
	}
	u.run(page.Block(t, "Validation in the broker 1"))
	u.run(page.Block(t, "Edit decoded records 1"))
	// The first needs the reader's own files, and the second runs until Ctrl-C.
	page.Omit(t, "Schemas in several files 1", "Contexts 1")
	page.WantAllUsed(t)
}
