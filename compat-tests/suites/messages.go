package main

import (
	"regexp"
	"strings"
)

const maxMessageBytes = 500

// messages has what each test has said about its failure, on one line. The output of a run lasts only
// until the next one, and a flaky test may not fail again for months.
type messages map[string]string

var colorOrControl = regexp.MustCompile(`\x1b\[[0-9;]*m|\p{Cc}`)

func oneLine(text string) string {
	return strings.Join(strings.Fields(colorOrControl.ReplaceAllString(text, " ")), " ")
}

// add appends to a message that begins with the cause, and keeps its start.
func (m messages) add(test, text string) {
	text = oneLine(m[test] + " " + text)
	m[test] = strings.ToValidUTF8(text[:min(len(text), maxMessageBytes)], "")
}

// addOutput appends to a log that ends with the cause, and keeps its end.
func (m messages) addOutput(test, text string) {
	text = oneLine(m[test] + " " + text)
	m[test] = strings.ToValidUTF8(text[max(0, len(text)-maxMessageBytes):], "")
}

// hide shortens the paths in a directory of this machine, because results are committed.
func (m messages) hide(dir string) {
	for test, text := range m {
		m[test] = strings.ReplaceAll(text, dir+"/", "")
	}
}

// messageLine returns the indented line that follows a failed or flaky test, or "".
func (r *result) messageLine(test string) string {
	hasFailed := r.tests[test] == failed || r.tests[test] == flaky
	if !hasFailed || r.messages[test] == "" {
		return ""
	}
	return "\t" + r.messages[test] + "\n"
}
