package diff

import (
	"regexp"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/suites/waiting"
)

// TestOverdue: what waits for an API is compared, and reported, from the day that the API is served.
func TestOverdue(t *testing.T) {
	defer served.Store(served.Load())
	tests := []waiting.Entry{
		{For: "CreateACLs", Suite: "kgo", Tests: "TestACL", File: "waiting.txt", Line: 3},
		{For: "CreateACLs", Suite: "kafka-own", Tests: "Acl.*", File: "needs.txt", Line: 4, Pattern: regexp.MustCompile("^Acl.*$")},
		{For: "ShareFetch", Suite: "kgo", Tests: "TestShare", File: "waiting.txt", Line: 5},
		{For: "decided", Suite: "kgo", Tests: "TestSlow", File: "waiting.txt", Line: 6},
	}
	serve := func(keys ...kmsg.Key) {
		all := map[int16]versions{}
		for _, key := range keys {
			all[int16(key)] = versions{}
		}
		served.Store(&[2]map[int16]versions{all, all})
	}
	serve(kmsg.Produce)
	if list := overdue(tests); len(list) > 0 {
		t.Errorf("before the API is served: %q", list)
	}
	serve(kmsg.Produce, kmsg.CreateACLs)
	want := []string{"waiting.txt:3: TestACL of kgo", "needs.txt:4: Acl.* of kafka-own"}
	if list := overdue(tests); !slices.Equal(list, want) {
		t.Errorf("overdue are %q, want %q", list, want)
	}
}
