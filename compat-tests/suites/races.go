package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// races has the cause of each test that races with its own client, by one word of the test's name.
type races map[string]string

var raceRow = regexp.MustCompile("(?m)^\\| [^|`]+ `([\\w.=]+)` \\| (.+) \\|$")

// readRaces reads the table of races in the README of compat-tests.
func readRaces(here string) (races, error) {
	readme, err := os.ReadFile(filepath.Join(here, "../README.md"))
	_, section, _ := strings.Cut(string(readme), "\n## Races in upstream tests\n")
	all := races{}
	for _, row := range raceRow.FindAllStringSubmatch(section, -1) {
		all[row[1]] = row[2]
	}
	return all, err
}

// of returns the cause of a test's race, or "".
func (r races) of(test string) string {
	for word := range strings.FieldsSeq(test) {
		if cause, known := r[word]; known {
			return cause
		}
	}
	return ""
}
