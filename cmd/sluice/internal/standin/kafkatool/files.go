package kafkatool

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/internal/strictjson"
	"sluice/internal/textfile"
)

// maxFileBytes limits a JSON, CSV or payload file. It leaves room for a million partitions.
const maxFileBytes = 256 << 20

// jsonLimits keep a decoded file about as small as its text may be.
var jsonLimits = strictjson.Limits{Depth: 32, Length: 1_000_000, Values: 10_000_000}

// jsonFile has the fields of every JSON file of the tools. Like Kafka's, they ignore other fields.
type jsonFile[P any] struct {
	Version    *int `json:"version"`
	Partitions []P  `json:"partitions"`
	Topics     []P  `json:"topics"`
}

func readJSON[P any](name string) (file jsonFile[P], _ error) {
	text, err := textfile.ReadFile(name, maxFileBytes)
	if err != nil {
		return file, err
	}
	if err := jsonLimits.Check(text); err != nil {
		return file, fmt.Errorf("%s: %w", name, err)
	}
	err = strictjson.UnmarshalForeign(text, &file)
	if syntax, ok := errors.AsType[*strictjson.SyntaxError](err); ok {
		return file, fmt.Errorf("%s is not valid JSON: line %d: %w", name, syntax.Line, syntax.Err)
	}
	if mismatch, ok := errors.AsType[*strictjson.TypeError](err); ok {
		return file, fmt.Errorf("%s: %s cannot be this %s; --help shows the format", name, cmp.Or(mismatch.Field, "the file"), mismatch.Got)
	}
	if err != nil {
		return file, fmt.Errorf("%s is not valid JSON: %w", name, err)
	}
	if file.Version != nil && *file.Version != 1 {
		return file, fmt.Errorf(`%s: "version" must be 1`, name)
	}
	return file, nil
}

// partitionEntry is a partition in a JSON file. Pointers distinguish a missing value from 0.
type partitionEntry struct {
	Topic     string `json:"topic"`
	Partition *int32 `json:"partition"`
	Offset    *int64 `json:"offset"`
}

// readPartitions returns the entries of "partitions", which are distinct and have both fields.
func readPartitions(name string) ([]partitionEntry, error) {
	file, err := readJSON[partitionEntry](name)
	if err != nil {
		return nil, err
	}
	if file.Partitions == nil {
		return nil, fmt.Errorf(`%s: "partitions" is missing`, name)
	}
	seen := kadm.TopicsSet{}
	for i, p := range file.Partitions {
		switch {
		case p.Topic == "" || p.Partition == nil:
			return nil, fmt.Errorf(`%s: entry %d needs "topic" and "partition"`, name, i+1)
		case seen.Lookup(p.Topic, *p.Partition):
			return nil, fmt.Errorf("%s has %s twice", name, partitionName(p.Topic, *p.Partition))
		}
		seen.Add(p.Topic, *p.Partition)
	}
	return file.Partitions, nil
}

// offsetTable holds an offset by topic and partition.
type offsetTable = map[string]map[int32]int64

func setOffset(table offsetTable, topic string, partition int32, offset int64) {
	if table[topic] == nil {
		table[topic] = map[int32]int64{}
	}
	table[topic][partition] = offset
}

// parseOffsetsCSV parses the output of --export into a table for each group. Rows without a group
// belong to onlyGroup, and are an error if that is empty.
func parseOffsetsCSV(text []byte, onlyGroup string) (map[string]offsetTable, error) {
	if !bytes.Contains(text, []byte("\n")) { // old spreadsheets end lines with CR
		text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	rows := csv.NewReader(bytes.NewReader(text))
	if at := bytes.IndexAny(text, ";\t"); at >= 0 && !bytes.Contains(text, []byte(",")) { // a spreadsheet's separator
		rows.Comma = rune(text[at])
	}
	rows.FieldsPerRecord = -1
	rows.TrimLeadingSpace = true
	tables := map[string]offsetTable{}
	for {
		row, err := rows.Read()
		if errors.Is(err, io.EOF) {
			return tables, nil
		}
		if err != nil {
			return nil, err
		}
		for len(row) > 0 && strings.TrimSpace(row[len(row)-1]) == "" {
			row = row[:len(row)-1]
		}
		if len(row) == 0 {
			continue
		}
		if len(row) == 3 && onlyGroup != "" {
			row = slices.Insert(row, 0, onlyGroup)
		}
		if err := addOffsetRow(tables, row); err != nil {
			line, _ := rows.FieldPos(0)
			return nil, fmt.Errorf("line %d: %w", line, err)
		}
	}
}

func addOffsetRow(tables map[string]offsetTable, row []string) error {
	if len(row) != 4 {
		return errors.New("want GROUP,TOPIC,PARTITION,OFFSET, or with one --group TOPIC,PARTITION,OFFSET, separated by commas")
	}
	group, topic := strings.TrimSpace(row[0]), strings.TrimSpace(row[1])
	partition, partitionErr := strconv.ParseUint(strings.TrimSpace(row[2]), 10, 31)
	offset, offsetErr := strconv.ParseInt(strings.TrimSpace(row[3]), 10, 64)
	if partitionErr != nil || offsetErr != nil {
		return fmt.Errorf("the partition %q and the offset %q must be integers; the file has no header", row[2], row[3])
	}
	if earlier, ok := tables[group][topic][int32(partition)]; ok && earlier != offset {
		return fmt.Errorf("%s has another offset in an earlier line", partitionName(topic, int32(partition)))
	}
	if tables[group] == nil {
		tables[group] = offsetTable{}
	}
	setOffset(tables[group], topic, int32(partition), offset)
	return nil
}
