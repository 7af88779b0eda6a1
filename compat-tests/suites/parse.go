package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// maxLine is the longest line that a suite may print: a test that prints a record.
const maxLine = 64 << 20

func scan(r io.Reader, line func(string)) error {
	s := bufio.NewScanner(r)
	s.Buffer(nil, maxLine)
	for s.Scan() {
		line(s.Text())
	}
	return s.Err()
}

// goTests reads the events of test2json. A test that has begun and not ended has failed. The names of subtests count, each by itself.
func goTests(r io.Reader, _ string, why messages) (map[string]string, error) {
	tests := map[string]string{}
	err := scan(r, func(line string) {
		var e struct{ Action, Test, Output string }
		if json.Unmarshal([]byte(line), &e) != nil || e.Test == "" {
			return
		}
		switch e.Action {
		case "output":
			why.addOutput(e.Test, e.Output)
		case "run":
			tests[e.Test] = failed
		case passed, failed, skipped:
			tests[e.Test] = e.Action
		}
	})
	return tests, err
}

// junit reads every XML report that the suite left. A test is called by its class, as pytest writes it, or by the suites around it, as node does.
func junit(_ io.Reader, dir string, why messages) (map[string]string, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.xml"))
	if err != nil || len(files) == 0 {
		return nil, errors.Join(err, errors.New("no report was written"))
	}
	tests := map[string]string{}
	for _, file := range files {
		if err := readJUnit(file, tests, why); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
	}
	return tests, nil
}

// junitProblem is a failure or an error of a test case.
type junitProblem struct {
	Message string `xml:"message,attr"`
	Text    string `xml:",chardata"`
}

func readJUnit(file string, tests map[string]string, why messages) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	var around []string
	for d := xml.NewDecoder(f); ; {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		switch t := token.(type) {
		case xml.EndElement:
			if t.Name.Local == "testsuite" {
				around = around[:len(around)-1]
			}
		case xml.StartElement:
			switch t.Name.Local {
			case "testsuite":
				around = append(around, attribute(t, "name"))
			case "testcase":
				var c struct {
					Failure *junitProblem `xml:"failure"`
					Error   *junitProblem `xml:"error"`
					Skipped *struct{}     `xml:"skipped"`
				}
				if err := d.DecodeElement(&c, &t); err != nil {
					return err
				}
				class := attribute(t, "classname")
				if class == "test" {
					class = strings.Join(around, " ")
				}
				name := strings.Join(strings.Fields(class+" "+attribute(t, "name")), " ")
				outcome := passed
				switch problem := cmp.Or(c.Failure, c.Error); {
				case problem != nil:
					why.add(name, cmp.Or(problem.Message, problem.Text))
					outcome = failed
				case c.Skipped != nil:
					outcome = skipped
				}
				tests[name] = outcome
			}
		}
	}
}

func attribute(e xml.StartElement, name string) string {
	for _, a := range e.Attr {
		if a.Name.Local == name {
			return a.Value
		}
	}
	return ""
}

var (
	cargoBinary = regexp.MustCompile(`^\s+Running (?:unittests )?\S*?([^/\s]+)\.rs `)
	cargoPanic  = regexp.MustCompile(`^thread '(\S+)'.* panicked at (.*)`)
	cargoTest   = regexp.MustCompile(`^test (\S+)(?: - should panic)? \.\.\. .*?(ok|FAILED|ignored)$`)
)

// cargoTests reads what cargo test prints. A test whose program prints in the middle of the line has its outcome at the end of a later one.
func cargoTests(r io.Reader, _ string, why messages) (map[string]string, error) {
	tests, binary := map[string]string{}, ""
	outcomes := map[string]string{"ok": passed, "FAILED": failed, "ignored": skipped}
	panicked := "" // the test whose message continues until an empty line
	err := scan(r, func(line string) {
		if m := cargoBinary.FindStringSubmatch(line); m != nil {
			binary = m[1]
		} else if m := cargoTest.FindStringSubmatch(line); m != nil {
			tests[binary+" "+m[1]] = outcomes[m[2]]
		} else if m := cargoPanic.FindStringSubmatch(line); m != nil {
			panicked = binary + " " + m[1]
			why.add(panicked, m[2])
		} else if line == "" {
			panicked = ""
		} else if panicked != "" {
			why.add(panicked, line)
		}
	})
	return tests, err
}

// lines reads "ok NAME" and "not ok NAME", which the suites of ours in shell print; what follows # is the message.
func lines(r io.Reader, _ string, why messages) (map[string]string, error) {
	tests := map[string]string{}
	err := scan(r, func(line string) {
		name, outcome := strings.CutPrefix(line, "ok ")
		if outcome {
			tests[name] = passed
		} else if name, outcome = strings.CutPrefix(line, "not ok "); outcome {
			name, message, _ := strings.Cut(name, " #")
			why.add(name, message)
			tests[name] = failed
		}
	})
	return tests, err
}

var librdkafkaTest = regexp.MustCompile(`=== (?:Running test|Test) (\S+) (PASSED|FAILED|SKIPPED|===)`)

// librdkafkaFailure matches the line before a failure's message.
var librdkafkaFailure = regexp.MustCompile(`### Test "([^" ]+).*" failed at (\S+)`)

// librdkafkaTests reads what librdkafka's test-runner prints where each test begins and ends. A test that has begun and not ended has failed.
func librdkafkaTests(r io.Reader, _ string, why messages) (map[string]string, error) {
	tests := map[string]string{}
	outcomes := map[string]string{"PASSED": passed, "SKIPPED": skipped}
	var failure []string // the match of the previous line
	err := scan(r, func(line string) {
		if failure != nil {
			why.add(failure[1], failure[2]+" "+line)
		}
		failure = librdkafkaFailure.FindStringSubmatch(line)
		if m := librdkafkaTest.FindStringSubmatch(line); m != nil {
			tests[m[1]] = failed
			if outcome, ok := outcomes[m[2]]; ok {
				tests[m[1]] = outcome
			}
		}
	})
	return tests, err
}
