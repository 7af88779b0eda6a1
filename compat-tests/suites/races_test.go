package main

import "testing"

func TestReportExplainsEveryTestThatDoesNotPass(t *testing.T) {
	d, err := readReportData(".")
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range d.Unpassed {
		if row.Reason == "" {
			t.Errorf("%s: %s (%s) has no reason; if it races with its client, add it to compat-tests/README.md", row.Suite, row.Test, row.Outcome)
		}
	}
}
