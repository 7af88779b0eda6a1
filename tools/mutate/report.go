package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// readReasons returns the keys of the mutants that a package's file explains. The file holds groups of
// keys, one on a line, and each group is followed by its indented reason.
func readReasons(dir, pkg string) (map[string]bool, error) {
	path := filepath.Join(dir, pkg+".txt")
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	explained := map[string]bool{}
	waiting := "" // the last key, until its reason follows
	for line := range strings.Lines(string(text) + "\n\n") {
		key := strings.TrimSpace(line)
		switch {
		case key == "" && waiting != "":
			return nil, fmt.Errorf("%s gives no reason for %s", path, waiting)
		case key == "" || line[0] == '\t' || line[0] == ' ':
			waiting = ""
		default:
			explained[key], waiting = true, key
		}
	}
	return explained, nil
}

// report prints the unexplained survivors, the stale reasons and the counts. It returns whether there
// are only counts.
func (v *verdict) report(out io.Writer) bool {
	var killed, explained, unexplained, stale int
	for _, m := range v.selected {
		where := fmt.Sprintf("%s:%d", filepath.Join(v.dir, m.file), m.line)
		switch {
		case v.killers[m] != "" && v.reasons[m.key]:
			killed++
			stale++
			fmt.Fprintf(out, "%s: stale reason, since %s kills %s\n", where, v.killers[m], m.key)
		case v.killers[m] != "":
			killed++
		case v.reasons[m.key]:
			explained++
		default:
			unexplained++
			fmt.Fprintf(out, "%s: survived: %s\n", where, m.key)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(v.reasons)) {
		if !slices.ContainsFunc(v.mutants, func(m *mutant) bool { return m.key == key }) {
			stale++
			fmt.Fprintf(out, "%s: stale reason, since there is no mutant %s\n", v.dir, key)
		}
	}
	fmt.Fprintf(out, "%s: %d mutants, %d killed, %d explained, %d unexplained\n", v.dir, len(v.selected), killed, explained, unexplained)
	return unexplained == 0 && stale == 0
}
