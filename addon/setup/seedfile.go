package setup

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"sluice/internal/textfile"
)

// maxSeedItems ends the splitting of a file. One more item than this exceeds maxSeedBytes.
const maxSeedItems = maxSeedBytes / bytesPerRecord

// A seedItem is a record or a value, from a list or from a file.
type seedItem struct {
	item
	element bool // of a JSON array in a file, and so read like the item of a list
}

// splitSeeds returns a file's lines that are not blank. If its first line begins JSON that goes on in the
// next, it returns the documents instead, or the elements of its only array.
func splitSeeds(path string, text []byte, ofRecords bool) (items []seedItem, err error) {
	first := bytes.TrimSpace(text)
	if end := bytes.IndexAny(first, "\r\n"); end >= 0 {
		first = first[:end]
	} else if !ofRecords && first[0] == '[' && strings.EqualFold(filepath.Ext(path), ".json") && json.Valid(first) {
		return nil, fmt.Errorf("%s has an array on one line: indent it for a record of each element, or rename the file to .jsonl for one record", path)
	}
	isArray := first[0] == '['
	var document json.RawMessage
	continues := (isArray || first[0] == '{') && errors.Is(json.NewDecoder(bytes.NewReader(first)).Decode(&document), io.ErrUnexpectedEOF)
	if continues || isArray && ofRecords {
		items, err = splitJSON(path, text, isArray && json.Valid(text))
		// A line such as {"id": may be a value that is malformed on purpose, but a bracket alone is not.
		if err == nil || len(bytes.TrimSpace(first)) == 1 {
			return items, err
		}
	}
	if _, err := io.Copy(io.Discard, textfile.RefuseOnlyCR(bytes.NewReader(text))); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	items = nil
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if trimmed := string(bytes.TrimSpace(line)); len(items) == 1 && (trimmed == "[" || trimmed == "{") && !json.Valid(first) {
			return nil, fmt.Errorf("%s has JSON on several lines after other text, such as a comment: remove that", path)
		}
		if len(bytes.TrimSpace(line)) > 0 && len(items) <= maxSeedItems {
			items = append(items, seedItem{item: item{Place{path, number}, bytes.TrimSuffix(line, []byte("\n"))}})
		}
	}
	return items, nil
}

func splitJSON(path string, text []byte, inArray bool) (items []seedItem, _ error) {
	documents := json.NewDecoder(bytes.NewReader(text))
	if inArray {
		_, _ = documents.Token() // the text is valid, and begins with a bracket
	}
	line, counted := 1, 0 // line is that of text[counted]
	for len(items) <= maxSeedItems && (!inArray || documents.More()) {
		var document json.RawMessage
		err := documents.Decode(&document)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("%s has JSON on several lines, which is not valid: %w", path, err)
		}
		start := int(documents.InputOffset()) - len(document)
		line += bytes.Count(text[counted:start], []byte("\n"))
		counted = start
		var compact bytes.Buffer
		_ = json.Compact(&compact, document) // it is valid
		items = append(items, seedItem{item{Place{path, line}, compact.Bytes()}, inArray})
	}
	return items, nil
}
