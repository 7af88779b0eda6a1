package main

import (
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

// add counts one test. reason is its category in the list of expected failures, if it is there.
// The audit only removes passes: a test that does not pass against Sluice is always counted.
func (t *tally) add(outcome, reason string, f finding) {
	switch {
	case outcome == passed && f == needsBroker:
		t.Pass++
	case outcome == passed && f == brokerless:
		t.Brokerless++
	case outcome == passed:
		t.Unaudited++
	case reason == waiting.Decided:
		t.Deliberate++
	case reason != "":
		t.Expected++
	case outcome == flaky:
		t.Flaky++
	case outcome == skipped:
		t.NotRun++
	default:
		t.Fail++
	}
}

// reportData is the input of report.md.tmpl.
type reportData struct {
	Upstream, Own suiteGroup
	Suites        []*suiteRow
	Features      []featureRow
	// Expected counts the expected failures by the API that they need.
	Expected   map[string]int
	Deliberate []waiting.Entry
	Audits     []auditRow
	NotRun     []string
}

type suiteGroup struct {
	tally
	Suites []*suiteRow
}

type suiteRow struct {
	tally
	Name, Client, Version, Source, Revision string
	// NoBaseline counts the tests that have never passed against Kafka.
	NoBaseline              int
	FailedTests, FlakyTests []string
}

type featureRow struct {
	Name          string
	Upstream, Own tally
}

type auditRow struct {
	Suites  []string
	Method  string
	Timeout time.Duration
}

// writeReport writes docs/reference/compatibility.md.
func writeReport(here string) error {
	page, err := reportPage(here)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(here, "..", "..", "docs", "reference", "compatibility.md"), []byte(page), 0o644)
}

func reportPage(here string) (string, error) {
	entries, err := waiting.List()
	if err != nil {
		return "", err
	}
	d := newReportData()
	for i := range table {
		switch k, err := readKept(here, &table[i]); {
		case errors.Is(err, os.ErrNotExist):
			d.NotRun = append(d.NotRun, table[i].name)
		case err != nil:
			return "", err
		default:
			d.addSuite(&table[i], k, entries)
			d.addAudit(&table[i], k)
		}
	}
	d.Deliberate = slices.DeleteFunc(entries, func(e waiting.Entry) bool { return e.For != waiting.Decided })
	return d.render()
}

func (d *reportData) render() (string, error) {
	t, err := template.New("page").Funcs(template.FuncMap{"join": strings.Join}).Parse(reportTemplate)
	if err != nil {
		return "", err
	}
	var page strings.Builder
	err = t.Execute(&page, d)
	return page.String(), err
}

func newReportData() *reportData {
	d := &reportData{Expected: map[string]int{}}
	for _, f := range features {
		d.Features = append(d.Features, featureRow{Name: f.name})
	}
	return d
}

func (d *reportData) addSuite(s *suite, k kept, entries []waiting.Entry) {
	v := judge(k.ours, k.kafka, entries)
	row := &suiteRow{
		Name: s.name, Client: s.client, Version: s.version, Source: s.source, Revision: k.ours.commit,
		NoBaseline: len(v.better) + len(v.open), FlakyTests: v.unsteady,
		FailedTests: slices.DeleteFunc(v.broken, func(test string) bool { return k.ours.outcome(test) == skipped }),
	}
	group := &d.Upstream
	if s.own {
		group = &d.Own
	}
	d.Suites, group.Suites = append(d.Suites, row), append(group.Suites, row)

	reasons := map[string]string{}
	for reason, tests := range v.waits {
		for _, test := range tests {
			reasons[test] = reason
		}
		if reason != waiting.Decided {
			d.Expected[reason] += len(tests)
		}
	}
	for _, test := range slices.Sorted(maps.Keys(k.kafka.tests)) {
		if !k.kafka.hasPassed(test) {
			continue
		}
		feature := &d.Features[featureOf(test)]
		ofFeature := &feature.Upstream
		if s.own {
			ofFeature = &feature.Own
		}
		for _, t := range []*tally{&row.tally, &group.tally, ofFeature} {
			t.add(k.ours.outcome(test), reasons[test], k.finding(test))
		}
	}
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
