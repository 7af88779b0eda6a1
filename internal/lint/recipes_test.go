package lint

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// Each recipe in docs/guides/test-controls.md follows a link to the test that it is an excerpt of.
func TestRecipesAreTested(t *testing.T) {
	read := func(name string) string {
		text, err := os.ReadFile("../../docs/" + name)
		if err != nil {
			t.Fatal(err)
		}
		return strings.Join(strings.Fields(string(text)), " ")
	}
	recipes := regexp.MustCompile("\\]\\(([^)]+)\\): ```(?:go|python|java|js) (.*?) ```").FindAllStringSubmatch(read("guides/test-controls.md"), -1)
	if len(recipes) < 4 {
		t.Errorf("found %d recipes, want one for each language", len(recipes))
	}
	for _, recipe := range recipes {
		if !strings.Contains(read("guides/"+recipe[1]), recipe[2]) {
			t.Errorf("the recipe differs from %s", recipe[1])
		}
	}
}
