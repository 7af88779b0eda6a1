package about

import (
	"os"
	"regexp"
	"runtime/debug"
	"testing"
)

func TestVersion_NamesTheReleaseAndTheCommit(t *testing.T) {
	clone := []debug.BuildSetting{{Key: "vcs.revision", Value: "0123456789abcdef"}}
	for want, build := range map[string]debug.BuildInfo{
		nextRelease + ".0-dev":          {Main: debug.Module{Version: "(devel)"}},
		nextRelease + ".0-dev+01234567": {Main: debug.Module{Version: "v0.0.0-20260101000000-0123456789ab"}, Settings: clone},
		"v0.4.1":                        {Main: debug.Module{Version: "v0.4.1", Sum: "h1:sum"}},
	} {
		if got := versionOf(&build); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestVersion_IsTheLastOfTheManualsTable(t *testing.T) {
	page, err := os.ReadFile("../../../../../docs/reference/releases.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile(`(?m)^\| (\d+\.\d+) \|`).FindAllSubmatch(page, -1)
	if len(rows) == 0 || string(rows[len(rows)-1][1]) != nextRelease {
		t.Errorf("the table has the releases %s, which must end with %s", rows, nextRelease)
	}
}
