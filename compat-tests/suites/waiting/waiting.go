// Package waiting reads the list of client tests that pass against Apache Kafka and cannot pass against Sluice yet, each under the API that it
// waits for.
package waiting

import (
	_ "embed"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

//go:embed waiting.txt
var list string

//go:embed needs.txt
var needs string

// ofKafka are the suites that needs.txt is about.
var ofKafka = []string{"kafka-requests", "kafka-clients", "kafka-tools", "kafka-scala", "kafka-streams", "kafka-streams-more"}

// Decided marks a test that fails because Sluice differs from Kafka by design.
const Decided = "decided"

// Races marks a test that loses a race with its own client more often against Sluice, because Sluice
// answers sooner. Unlike the other tests of the list, it may also pass.
const Races = "races"

// Beyond are the things that tests wait for and that no API's absence shows.
var Beyond = map[string]string{
	Decided:     "deliberate difference",
	Races:       "races with its own client",
	"observers": "depends on Kafka's internals",
}

// Entry is a line of waiting.txt, or of needs.txt.
type Entry struct {
	// For is the name of an API as kmsg has it, or a key of Beyond.
	For string
	// Suite is the name of the suite, Tests the name of a test; a * at its end stands for the rest of any name.
	Suite, Tests string
	// Pattern is what a line of needs.txt has in place of the name: for the tests of every suite of Apache Kafka's own.
	Pattern *regexp.Regexp
	// Comment is the comment on the line above the entry or its block of entries, if any.
	Comment string
	// File and Line are where it stands.
	File string
	Line int
}

// Covers says whether the entry is about this test.
func (e Entry) Covers(suite, test string) bool {
	if e.Pattern != nil {
		return slices.Contains(ofKafka, suite) && e.Pattern.MatchString(test)
	}
	if e.Suite != suite {
		return false
	}
	if prefix, ok := strings.CutSuffix(e.Tests, "*"); ok {
		return strings.HasPrefix(test, prefix)
	}
	return e.Tests == test
}

// List is what waiting.txt says, and needs.txt.
func List() ([]Entry, error) {
	entries, err := parse(list)
	if err != nil {
		return nil, err
	}
	patterns, err := parseNeeds(needs)
	return append(entries, patterns...), err
}

func parseNeeds(text string) ([]Entry, error) {
	var entries []Entry
	for i, line := range strings.Split(text, "\n") {
		if line == "" || line[0] == '#' {
			continue
		}
		fields := strings.SplitN(line, " ", 3)
		if len(fields) < 3 {
			return nil, fmt.Errorf("needs.txt:%d: want API, key and pattern", i+1)
		}
		key, err := strconv.ParseInt(fields[1], 10, 16)
		if err != nil || kmsg.NameForKey(int16(key)) != fields[0] {
			return nil, fmt.Errorf("needs.txt:%d: %s is not the key of %s", i+1, fields[1], fields[0])
		}
		pattern, err := regexp.Compile("^(?:" + fields[2] + ")$")
		if err != nil {
			return nil, fmt.Errorf("needs.txt:%d: %w", i+1, err)
		}
		entries = append(entries, Entry{For: fields[0], Suite: "kafka-own", Tests: fields[2], Pattern: pattern, File: "needs.txt", Line: i + 1})
	}
	return entries, nil
}

func parse(text string) ([]Entry, error) {
	names := map[string]bool{}
	for key := range int16(kmsg.MaxKey + 1) {
		names[kmsg.NameForKey(key)] = true
	}
	var entries []Entry
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		fields := strings.Fields(line)
		if len(fields) < 3 {
			return nil, fmt.Errorf("waiting.txt:%d: want API, suite and test", i+1)
		}
		if _, beyond := Beyond[fields[0]]; !beyond && !names[fields[0]] {
			return nil, fmt.Errorf("waiting.txt:%d: %s is neither an API nor one of the other reasons", i+1, fields[0])
		}
		rest := strings.TrimSpace(strings.TrimPrefix(line, fields[0]))
		e := Entry{For: fields[0], Suite: fields[1], Tests: strings.TrimSpace(strings.TrimPrefix(rest, fields[1])), File: "waiting.txt", Line: i + 1}
		if i > 0 && strings.HasPrefix(lines[i-1], "# ") {
			e.Comment = lines[i-1][2:]
		} else if n := len(entries); n > 0 && entries[n-1].Line == i {
			e.Comment = entries[n-1].Comment
		}
		if slices.ContainsFunc(entries, func(o Entry) bool { return o.Covers(e.Suite, e.Tests) }) {
			return nil, fmt.Errorf("waiting.txt:%d: %s %s is covered by a line above", i+1, e.Suite, e.Tests)
		}
		entries = append(entries, e)
	}
	return entries, nil
}
