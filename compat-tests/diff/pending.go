package diff

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/suites/waiting"
)

// pendingFile says what is not compared because Sluice does not serve it yet.
const pendingFile = "../pending.md"

// pendingPage writes pending.md from what the two brokers advertise, from the list of scenarios, and from the list of the clients' tests.
func pendingPage(tests []waiting.Entry) string {
	var apis strings.Builder
	s := served.Load()
	for _, key := range sortedKeys() {
		k, ours := s[0][key], "none"
		o, ok := s[1][key]
		if ok {
			ours = fmt.Sprintf("%d–%d", o.min, o.max)
			if o.min <= k.min && o.max >= k.max {
				continue
			}
		}
		fmt.Fprintf(&apis, "| %d | %s | %d–%d | %s | %s |\n", key, kmsg.NameForKey(key), k.min, k.max, ours, strings.Join(scenariosFor(key), "; "))
	}
	var b strings.Builder
	b.WriteString("# Pending\n\n`make diff` generates this page; do not edit it.\n\n## Unsupported APIs\n\n")
	if apis.Len() == 0 {
		b.WriteString("None: Sluice serves every API version that Apache Kafka 4.4.0 advertises to clients.\n")
	} else {
		b.WriteString("| key | API | Apache Kafka | Sluice | scenarios not run |\n|---:|---|---|---|---|\n" + apis.String())
	}
	b.WriteString("\n## Expected failures\n\n" +
		"These tests pass against Kafka but not against Sluice. The list comes from `suites/waiting`; a final `*`\n" +
		"matches the rest of a name.\n\n| suite | tests | cause | reason |\n|---|---|---|---|\n")
	for _, e := range tests {
		fmt.Fprintf(&b, "| %s | `%s` | %s | %s |\n", e.Suite, strings.ReplaceAll(e.Tests, "|", "\\|"), cmp.Or(waiting.Beyond[e.For], e.For), e.Comment)
	}
	return b.String()
}

// overdue says what still waits for an API that is served by now.
func overdue(tests []waiting.Entry) []string {
	var list []string
	for _, e := range tests {
		if isServed(e.For) {
			list = append(list, fmt.Sprintf("%s:%d: %s of %s", e.File, e.Line, e.Tests, e.Suite))
		}
	}
	return list
}

func isServed(api string) bool {
	for key := range served.Load()[1] {
		if kmsg.NameForKey(key) == api {
			return true
		}
	}
	return false
}

// scenariosFor names the scenarios that an API's absence keeps from running.
func scenariosFor(key int16) []string {
	list := []string{"bounds/" + kmsg.NameForKey(key)}
	for _, story := range stories() {
		if slices.Contains(story.Needs, kmsg.Key(key)) {
			list = append(list, story.Name)
		}
	}
	return list
}
