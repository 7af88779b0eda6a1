package clients

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
)

// A symptom is something that an event has done to an application. Delays, a consumer's errors
// and records that it reads again are not symptoms, because they depend on the machine's load.
type symptom string

const (
	writeFails       symptom = "write-fails"       // a valid write got an error, or no reply
	producerStops    symptom = "producer-stops"    // so did the writes after it
	recordLost       symptom = "record-lost"       // the log lacks an acknowledged record
	recordDuplicated symptom = "record-duplicated" // the log has a record twice
	withdrawnVisible symptom = "withdrawn-visible" // a rejected or aborted record can be read
	recordUnread     symptom = "record-unread"     // the consumer has not read a record of the log
	consumerStops    symptom = "consumer-stops"    // nor has it read the last ones
)

// An outcome is a set of symptoms. It is empty if the application just goes on.
type outcome []symptom

const (
	outcomesFile   = "testdata/kafka-outcomes.txt"
	outcomesHeader = "# Event, library, and the symptoms on Kafka 4.4.0. The part record-events writes this file.\n"
)

// outcomes is the content of outcomesFile. It is safe for concurrent use.
type outcomes struct {
	mu    sync.Mutex
	cells map[string]outcome // by cell
}

func cell(event, library string) string { return fmt.Sprintf("%-21s %-14s", event, library) }

func loadOutcomes(t *testing.T) *outcomes {
	text, err := os.ReadFile(outcomesFile)
	check(t, err)
	o := &outcomes{cells: map[string]outcome{}}
	for line := range strings.Lines(strings.TrimPrefix(string(text), outcomesHeader)) {
		fields := strings.Fields(line)
		if len(fields) < 2 {
			t.Fatalf("%s: the line %q lacks an event or a library", outcomesFile, line)
		}
		var symptoms outcome
		for _, field := range fields[2:] {
			symptoms = append(symptoms, symptom(field))
		}
		o.cells[cell(fields[0], fields[1])] = symptoms
	}
	return o
}

func (o *outcomes) get(t *testing.T, event, library string) outcome {
	o.mu.Lock()
	defer o.mu.Unlock()
	symptoms, ok := o.cells[cell(event, library)]
	if !ok {
		t.Fatalf("%s has no line for %s and %s; run the part record-events", outcomesFile, event, library)
	}
	return symptoms
}

// add saves symptoms beside those of earlier runs, because some depend on a race in the client.
func (o *outcomes) add(t *testing.T, event, library string, symptoms outcome) {
	o.mu.Lock()
	defer o.mu.Unlock()
	all := slices.Concat(o.cells[cell(event, library)], symptoms)
	slices.Sort(all)
	o.cells[cell(event, library)] = slices.Compact(all)

	text := outcomesHeader
	for _, name := range slices.Sorted(maps.Keys(o.cells)) {
		line := name
		for _, s := range o.cells[name] {
			line += " " + string(s)
		}
		text += strings.TrimSpace(line) + "\n"
	}
	check(t, os.WriteFile(outcomesFile, []byte(text), 0o644))
}
