package diff

// A release of Kafka never changes, so what each one offers is recorded once. A row of the file has a
// fact, its value, and the first and the last of the consecutive releases that have that value.

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
)

const offersFile = "testdata/kafka-offers.tsv"

var recordOffers = flag.Bool("record-offers", false, "start each release of Apache Kafka, and rewrite "+offersFile)

// kafkaReleases has a release of each minor version, oldest first.
var kafkaReleases = strings.Fields("2.8.2 3.0.2 3.1.2 3.2.3 3.3.2 3.4.1 3.5.2 3.6.2 3.7.2 3.8.1 3.9.1 4.0.0 4.1.0 4.2.0 4.3.1 4.4.0")

// offers has the result of offered for each release.
type offers map[string]map[string]string

// TestRecordOffers keeps the rows of the releases that -run leaves out, or that fail to start.
func TestRecordOffers(t *testing.T) {
	if !*recordOffers {
		t.Skip("run with -record-offers: make test-full PART=record-kafka-versions")
	}
	all := readOffers(t)
	for _, version := range kafkaReleases {
		t.Run(version, func(t *testing.T) {
			useRelease(t, version)
			all[version] = offered(t, startKafka(t, "", undoProfile))
		})
	}
	text := "what\tvalue\tfirst release\tlast release\n" + strings.Join(all.rows(), "\n") + "\n"
	if err := os.WriteFile(offersFile, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func (o offers) rows() (rows []string) {
	for i, first := range kafkaReleases {
		for name, value := range o[first] {
			has := func(at int) bool { return at >= 0 && at < len(kafkaReleases) && o[kafkaReleases[at]][name] == value }
			if has(i - 1) {
				continue
			}
			last := i
			for has(last + 1) {
				last++
			}
			rows = append(rows, strings.Join([]string{name, value, first, kafkaReleases[last]}, "\t"))
		}
	}
	slices.Sort(rows)
	return rows
}

func readOffers(t *testing.T) offers {
	t.Helper()
	text, err := os.ReadFile(offersFile)
	if err != nil {
		t.Fatal(err)
	}
	all := offers{}
	for _, version := range kafkaReleases {
		all[version] = map[string]string{}
	}
	for _, row := range strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")[1:] {
		fields := strings.Split(row, "\t")
		if len(fields) != 4 || all[fields[2]] == nil || all[fields[3]] == nil {
			t.Fatalf("%s has the malformed row %q", offersFile, row)
		}
		first, last := slices.Index(kafkaReleases, fields[2]), slices.Index(kafkaReleases, fields[3])
		for _, version := range kafkaReleases[first : last+1] {
			all[version][fields[0]] = fields[1]
		}
	}
	return all
}
