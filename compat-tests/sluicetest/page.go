package sluicetest

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

var pageBlock = regexp.MustCompile("(?s)```(sh|text)\n(.*?)```")

// Page holds a tutorial's commands (sh blocks) and their output (text blocks). A block's name is
// its section's heading and its position among those blocks, such as "Set up 2".
type Page struct {
	blocks map[string]string
	// used has the names that Block has been asked for.
	used map[string]bool
}

// ReadPage reads the Markdown file at path.
func ReadPage(t testing.TB, path string) *Page {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	p := &Page{blocks: map[string]string{}, used: map[string]bool{}}
	for section := range strings.SplitSeq(string(text), "\n## ") {
		heading, _, _ := strings.Cut(section, "\n")
		for i, match := range pageBlock.FindAllStringSubmatch(section, -1) {
			p.blocks[fmt.Sprint(heading, " ", i+1)] = match[2]
		}
	}
	return p
}

// Block returns the content of a block.
func (p *Page) Block(t testing.TB, name string) string {
	t.Helper()
	if p.blocks[name] == "" {
		t.Fatalf("the page has no block %q", name)
	}
	p.used[name] = true
	return p.blocks[name]
}

// WantOutput fails unless the output contains the named block.
func (p *Page) WantOutput(t testing.TB, name, output string) {
	t.Helper()
	want := strings.TrimSpace(p.Block(t, name))
	if !strings.Contains(output, want) {
		t.Fatalf("block %q promises:\n%s\nThe output is:\n%s", name, want, output)
	}
}

// Omit exempts blocks from WantAllUsed. It fails if the page lacks one.
func (p *Page) Omit(t testing.TB, names ...string) {
	t.Helper()
	for _, name := range names {
		p.Block(t, name)
	}
}

// WantAllUsed fails for each block that the test has not followed.
func (p *Page) WantAllUsed(t testing.TB) {
	t.Helper()
	for name := range p.blocks {
		if !p.used[name] {
			t.Errorf("no step follows block %q", name)
		}
	}
}
