package main

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"sluice/broker"
	"sluice/broker/brokertest"
	"sluice/cmd/sluice/internal/standin/kafkatool"
)

const scaleScript = "testdata/scale/script"

// A scaleStep is a line of scaleScript, which describes the fields.
type scaleStep struct {
	line     int
	text     string // without the marks
	verb     string // the first word
	unjudged bool   // "-"
	mayFail  bool   // "!"
	perItem  bool   // "| each"
}

func readScaleScript(t *testing.T) (steps []scaleStep) {
	content, err := os.ReadFile(scaleScript)
	if err != nil {
		t.Fatal(err)
	}
	for i, text := range strings.Split(string(content), "\n") {
		if text == "" || text[0] == '#' {
			continue
		}
		s := scaleStep{line: i + 1}
		text, s.unjudged = strings.CutPrefix(text, "- ")
		text, s.mayFail = strings.CutPrefix(text, "! ")
		s.text, _, s.perItem = strings.Cut(text, " | each: ")
		s.verb, _, _ = strings.Cut(s.text, " ")
		steps = append(steps, s)
	}
	return steps
}

func (s scaleStep) isRoute() bool {
	return slices.Contains([]string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete}, s.verb)
}

// covers returns the commands, routes or jobs that the step accounts for.
func (s scaleStep) covers(root *cobra.Command) []string {
	words := strings.Fields(s.text)
	switch {
	case s.verb == "exempt":
		names, _, _ := strings.Cut(strings.TrimPrefix(s.text, "exempt "), ": ")
		return strings.Split(names, ", ")
	case s.unjudged:
		return nil
	case s.verb == "job":
		return []string{s.text}
	case s.verb == "start":
		return []string{"serve"}
	case s.isRoute():
		path, _, _ := strings.Cut(words[1], "?")
		return []string{s.verb + " " + path}
	}
	if cmd, _, err := root.Find(words); err == nil && cmd != root {
		return []string{strings.TrimPrefix(cmd.CommandPath(), "sluice ")}
	}
	return []string{s.verb}
}

func commandPaths(cmd *cobra.Command) (paths []string) {
	for _, child := range cmd.Commands() {
		paths = append(paths, commandPaths(child)...)
	}
	if paths == nil {
		paths = []string{strings.TrimPrefix(cmd.CommandPath(), "sluice ")}
	}
	return paths
}

func kafkaToolNames(t *testing.T) []string {
	var advice strings.Builder
	kafkatool.Run(t.Context(), []string{"sluice", "kafka-unknown"}, kafkatool.Process{Out: io.Discard, Err: &advice})
	_, list, found := strings.Cut(advice.String(), "it has ")
	if !found {
		t.Fatalf("no list of tools in %q", &advice)
	}
	return regexp.MustCompile(`[a-z-]+`).FindAllString(list, -1)
}

func consoleRoutes(t *testing.T) (routes []string) {
	c := brokertest.Start(t, 1, broker.Config{Admin: "127.0.0.1:0"})
	text, err := call(t.Context(), c.HTTP(), http.MethodGet, "http://"+c.Nodes[0].AdminAddress()+"/api/v1/openapi.json", "")
	var api struct{ Paths map[string]map[string]any }
	c.Must(err)
	c.Must(json.Unmarshal([]byte(text), &api))
	for path, methods := range api.Paths {
		for method := range methods {
			if strings.HasPrefix(path, "/api/v1/console/") { // each of the others is what a command calls
				routes = append(routes, strings.ToUpper(method)+" "+strings.TrimPrefix(path, "/api/v1"))
			}
		}
	}
	return routes
}

// A new command, route or background service needs a line in the script, so that TestScale runs it.
func TestScaleScript_IsComplete(t *testing.T) {
	t.Parallel()
	root := newRootCommand()
	var covered []string
	for _, s := range readScaleScript(t) {
		covered = append(covered, s.covers(root)...)
	}
	for _, name := range slices.Concat(commandPaths(root), kafkaToolNames(t), consoleRoutes(t)) {
		if !slices.ContainsFunc(covered, func(c string) bool { return c == name || strings.HasPrefix(name, c+" ") }) {
			t.Errorf("%s has no line for %q", scaleScript, name)
		}
	}

	jobs := slices.DeleteFunc(covered, func(name string) bool { return !strings.HasPrefix(name, "job ") })
	if services := countServices(t); services != len(jobs) {
		t.Errorf("a node has %d services, and %s has %d jobs", services, scaleScript, len(jobs))
	}
}

// countServices reads the source of the node and the add-ons, because a running node knows only the
// services that are on.
func countServices(t *testing.T) (services int) {
	for _, pattern := range []string{"broker/node/services.go", "addon/*/addon.go", "addon/*/*/addon.go"} {
		files, _ := filepath.Glob("../../" + pattern) // the patterns are valid
		for _, file := range files {
			source, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			services += strings.Count(string(source), "Step: ")
		}
	}
	return services
}
