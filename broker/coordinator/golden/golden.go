// Package golden reads the batches that Apache Kafka's coordinators wrote, for the tests that
// compare ours with them. A file has one batch per line in hexadecimal, and comments that begin with #.
package golden

import (
	"encoding/hex"
	"os"
	"strings"
	"testing"

	"sluice/protocol/record"
)

// fewest is the number of batches below which a file counts as truncated.
const fewest = 10

// Batches returns the batches of a file.
func Batches(t testing.TB, path string) (batches []record.Batch) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "#") {
			continue
		}
		b, err := hex.DecodeString(line)
		if err != nil {
			t.Fatal(err)
		}
		batch, rest, err := record.Split(b)
		if err != nil || len(rest) != 0 || !batch.ValidCRC() {
			t.Fatalf("%s: %v", line, err)
		}
		batches = append(batches, batch)
	}
	if len(batches) < fewest {
		t.Fatalf("%s has only %d batches", path, len(batches))
	}
	return batches
}

// Records returns the records of a file's batches.
func Records(t testing.TB, path string) (records []record.Record) {
	t.Helper()
	for _, batch := range Batches(t, path) {
		for r, err := range batch.Records(0) {
			if err != nil {
				t.Fatal(err)
			}
			records = append(records, r)
		}
	}
	return records
}
