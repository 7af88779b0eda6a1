package main

import (
	"cmp"
	_ "embed"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/template"
	"time"

	"sluice/compat-tests/suites/waiting"
)

//go:embed report.md.tmpl
var reportTemplate string

//go:embed audit.md.tmpl
var auditTemplate string

// reportPages has the template of each generated page, by the page's path from this directory.
var reportPages = map[string]string{
	"../../docs/reference/compatibility.md": reportTemplate,
	"../audit.md":                           auditTemplate,
}

// tally classifies the tests that pass against Kafka. Each test is in exactly one field.
type tally struct {
	// The tests that need a broker, by their outcome against Sluice.
	Pass, Expected, Deliberate, Flaky, NotRun, Fail int
	// The tests that are not evidence.
	Brokerless, Unaudited int
}

// Counted is the number of tests that are evidence.
func (t tally) Counted() int { return t.Pass + t.Expected + t.Deliberate + t.Flaky + t.NotRun + t.Fail }

// Total is the number of tests that pass against Kafka.
func (t tally) Total() int { return t.Counted() + t.Brokerless + t.Unaudited }

// addPass counts a test that passes against Sluice.
func (t *tally) addPass(f finding) {
	switch f {
	case needsBroker:
		t.Pass++
	case brokerless:
		t.Brokerless++
	case unaudited:
		t.Unaudited++
	}
}

// addUnpassed counts any other test, whatever the audit has found, and returns the report's name for
// its outcome. category is from the list of expected failures, or empty if the test is not there.
func (t *tally) addUnpassed(outcome, category string) string {
	switch {
	case category == waiting.Decided:
		t.Deliberate++
		return "deliberate"
	case category != "":
		t.Expected++
		return "expected failure"
	case outcome == flaky:
		t.Flaky++
		return "flaky"
	case outcome == skipped:
		t.NotRun++
		return "not run"
	default:
		t.Fail++
		return "fail"
	}
}

// reportData is the input of the templates.
type reportData struct {
	races races

	Upstream, Own suiteGroup
	Suites        []*suiteRow
	// Unpassed has one row for each counted test that is not a pass.
	Unpassed []unpassedRow
	Audits   []auditRow
	NotRun   []string
}

type suiteGroup struct {
	tally
	Suites []*suiteRow
}

type suiteRow struct {
	tally
	Name, Client, Version, Source, Revision string
	// NoBaseline counts the tests that have never passed against Kafka.
	NoBaseline int
}

type unpassedRow struct {
	Suite, Test, Outcome, Reason string
}

type auditRow struct {
	Suites  []string
	Method  string
	Timeout time.Duration
}

// writeReport writes the reportPages.
func writeReport(here string) error {
	d, err := readReportData(here)
	if err != nil {
		return err
	}
	for path, text := range reportPages {
		page, err := d.render(text)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(here, path), []byte(page), 0o644); err != nil {
			return err
		}
	}
	return nil
}

func readReportData(here string) (*reportData, error) {
	entries, err := waiting.List()
	if err != nil {
		return nil, err
	}
	races, err := readRaces(here)
	if err != nil {
		return nil, err
	}
	d := &reportData{races: races}
	for i := range table {
		switch k, err := readKept(here, &table[i]); {
		case errors.Is(err, os.ErrNotExist):
			d.NotRun = append(d.NotRun, table[i].name)
		case err != nil:
			return nil, err
		default:
			d.addSuite(&table[i], k, entries)
			d.addAudit(&table[i], k)
		}
	}
	return d, nil
}

func (d *reportData) render(text string) (string, error) {
	t, err := template.New("page").Funcs(template.FuncMap{"join": strings.Join}).Parse(text)
	if err != nil {
		return "", err
	}
	var page strings.Builder
	err = t.Execute(&page, d)
	return page.String(), err
}

func (d *reportData) addSuite(s *suite, k kept, entries []waiting.Entry) {
	v := judge(k.ours, k.kafka, entries)
	row := &suiteRow{
		Name: s.name, Client: s.client, Version: s.version, Source: s.source, Revision: k.ours.commit,
		NoBaseline: len(v.better) + len(v.open),
	}
	group := &d.Upstream
	if s.own {
		group = &d.Own
	}
	d.Suites, group.Suites = append(d.Suites, row), append(group.Suites, row)

	for _, test := range slices.Sorted(maps.Keys(k.kafka.tests)) {
		if !k.kafka.hasPassed(test) {
			continue
		}
		outcome := k.ours.outcome(test)
		if outcome == passed {
			group.addPass(k.finding(test))
			row.addPass(k.finding(test))
			continue
		}
		category, reason := expectation(entries, k.ours.suite, test)
		if outcome == flaky || outcome == failed {
			reason = cmp.Or(reason, d.races.of(test))
		}
		group.addUnpassed(outcome, category)
		shown := row.addUnpassed(outcome, category)
		d.Unpassed = append(d.Unpassed, unpassedRow{Suite: s.client, Test: test, Outcome: shown, Reason: reason})
	}
}

// expectation returns why the test is expected to fail, or empty strings if it is not.
func expectation(entries []waiting.Entry, suite, test string) (category, reason string) {
	for _, e := range entries {
		if e.Covers(suite, test) {
			return e.For, cmp.Or(e.Comment, waiting.Beyond[e.For], "The test needs "+e.For+".")
		}
	}
	return "", ""
}

// addAudit lists the suite under its audit method.
func (d *reportData) addAudit(s *suite, k kept) {
	row := auditRow{Method: s.audit.method, Timeout: s.audit.timeout}
	if k.audit == nil {
		row = auditRow{Method: "Not audited, so no pass is counted."}
	}
	i := slices.IndexFunc(d.Audits, func(a auditRow) bool { return a.Method == row.Method && a.Timeout == row.Timeout })
	if i < 0 {
		i, d.Audits = len(d.Audits), append(d.Audits, row)
	}
	d.Audits[i].Suites = append(d.Audits[i].Suites, s.name)
}
