package setup

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/recordjson"
	"sluice/addon/registry/schemas"
	"sluice/internal/strictjson"
	"sluice/internal/textfile"
)

// bytesPerRecord estimates the memory of a record apart from its text.
const bytesPerRecord = 256

func (c *checker) seeds(topic string, configs Configs, s *Seeds, attached map[schemas.Part]*schemas.Local) {
	isJSON := func(part schemas.Part) bool {
		return c.declares(part.SubjectIn(topic, configs)) || attached[part] != nil
	}
	o := recordjson.InputOptions{KeepPartition: true, KeyIsJSON: isJSON(schemas.Key), ValueIsJSON: isJSON(schemas.Value)}
	before := len(c.problems)
	for _, i := range c.items(s.Records, true) {
		if s.Records.file != "" && len(c.problems) > before { // a file in another format fails on every line
			break
		}
		if i.json[0] != '{' && s.Records.file == "" {
			c.problems.add(i.Place, "a record needs keys, such as key and value; for plain values, write values instead of records")
			continue
		}
		s.Loaded = c.appendRecord(s.Loaded, i.Place, i.json, o)
	}
	for _, i := range c.items(s.Values, false) {
		if s.Values.file != "" && !i.element { // each line is a value as it stands, JSON or not
			s.Loaded = append(s.Loaded, Record{i.Place, recordjson.Decoded{Record: &kgo.Record{Partition: -1, Value: i.json}}})
			continue
		}
		s.Loaded = c.appendRecord(s.Loaded, i.Place, slices.Concat([]byte(`{"value":`), i.json, []byte("}")), o)
	}
	c.encodeAttached(s, attached)
}

// WithInputs yields each record with the input to encode it in, and appends the warnings of that encoding.
// Each file is an input of its own, or an export would change the meaning of the list beside it.
func WithInputs(records []Record, warnings *[]string) iter.Seq2[Record, *schemas.Input] {
	return func(yield func(Record, *schemas.Input) bool) {
		var input *schemas.Input
		for i, r := range records {
			if i == 0 || r.Path != records[i-1].Path {
				input = new(schemas.Input)
			}
			input.Warn = func(text string) { *warnings = append(*warnings, r.Wrap(errors.New(text)).Error()) }
			if !yield(r, input) {
				return
			}
		}
	}
}

func (c *checker) appendRecord(to []Record, p Place, line []byte, o recordjson.InputOptions) []Record {
	r, err := recordjson.Parse(line, o)
	switch {
	case err == nil && (r.KeySchema != nil && !o.KeyIsJSON || r.ValueSchema != nil && !o.ValueIsJSON):
		c.problems.add(p, "the record was decoded with a schema, so the file must declare the topic's subject or schema file")
	case err == nil:
		return append(to, Record{p, r})
	case errors.Is(err, strictjson.ErrUnknownField):
		c.problems.add(p, "%v; a record has key, value, headers, partition and timestamp. For plain values, write values instead of records", err)
	default:
		c.problems.add(p, "%v", err)
	}
	return to
}

// items returns a list's items, or those of a file. ofRecords means that an item cannot be an array.
func (c *checker) items(v Items, ofRecords bool) (items []seedItem) {
	for _, i := range v.inline {
		items = append(items, seedItem{item: i})
	}
	if v.file != "" {
		path := v.place.Resolve(v.file)
		text, err := textfile.ReadFile(path, maxSeedBytes)
		if err == nil && len(bytes.TrimSpace(text)) == 0 {
			err = fmt.Errorf("%s is empty", path)
		}
		if err == nil {
			items, err = splitSeeds(path, text, ofRecords)
		}
		if err != nil {
			c.problems.add(v.place, "cannot read the records: %v", err)
		}
	}
	for _, i := range items {
		c.seedBytes += bytesPerRecord + len(i.json)
	}
	if len(items) > 0 && c.seedBytes > maxSeedBytes {
		c.problems.add(v.place, "the records exceed %d MiB of memory: load them with sluice produce instead", maxSeedBytes>>20)
		return nil
	}
	return items
}
