package kerberos

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"

	"sluice/internal/textfile"
)

const (
	maxConfigBytes = 1 << 20
	maxFiles       = 256 // read for one configuration; this also ends a cycle of includes
	maxNesting     = 16  // of braces
)

// A profile is the relations of files in MIT's profile format, in the order of the files.
type profile struct {
	relations []relation
	files     int // read so far
}

// A relation is one NAME = VALUE.
type relation struct {
	section string
	group   string // the names of the enclosing braces, joined by spaces; empty outside any
	name    string
	value   string
}

// values returns every value of a setting.
func (p *profile) values(section, group, name string) (values []string) {
	for _, r := range p.relations {
		if r.section == section && r.group == group && strings.EqualFold(r.name, name) {
			values = append(values, r.value)
		}
	}
	return values
}

// libdefault returns a setting of [libdefaults], or "". As in MIT's library, the first value wins.
func (p *profile) libdefault(name string) string {
	if values := p.values("libdefaults", "", name); len(values) > 0 {
		return values[0]
	}
	return ""
}

func (p *profile) readFile(path string) error {
	p.files++
	if p.files > maxFiles {
		return fmt.Errorf("more than %d files are included", maxFiles)
	}
	text, err := textfile.ReadFile(path, maxConfigBytes)
	if err != nil {
		return err
	}
	return p.parse(path, string(text))
}

// includedName matches the files that includedir reads, which leaves out editors' backups.
var includedName = lazyPattern(`^(?:[\w-]+|[^.].*\.conf)$`)

func (p *profile) readDirectory(path string) error {
	entries, err := os.ReadDir(path)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if entry.IsDir() || !includedName().MatchString(entry.Name()) {
			continue
		}
		if err := p.readFile(filepath.Join(path, entry.Name())); err != nil {
			return err
		}
	}
	return nil
}

// An includeError already names its file, so the files that include it add nothing.
type includeError struct{ error }

func (p *profile) parse(path, text string) error {
	at := position{profile: p, dir: filepath.Dir(path)}
	for i, line := range strings.Split(strings.ReplaceAll(text, "\r", "\n"), "\n") {
		err := at.consume(strings.TrimSpace(comment().ReplaceAllString(line, "")))
		if errors.As(err, new(includeError)) {
			return err
		}
		if err != nil {
			return includeError{fmt.Errorf("%s, line %d: %w", path, i+1, err)}
		}
	}
	if len(at.groups) > 0 {
		return includeError{fmt.Errorf("%s: the braces of %.64q are not closed", path, at.groups[0])}
	}
	return nil
}

var (
	comment   = lazyPattern(`(?:^|\s)[#;].*`)
	directive = lazyPattern(`^(include|includedir)\s+([^=\s].*)$`)
	header    = lazyPattern(`^\[\s*([^\]]*?)\s*\]\*?$`)
)

// position is where the parser is within one file.
type position struct {
	profile *profile
	dir     string   // of the file
	section string   // empty before the first header
	groups  []string // the open braces, outermost first
	bare    string   // the name of the previous line if it had no value, because a brace may follow
}

func (at *position) consume(line string) error {
	if line == "" {
		return nil
	}
	bare := at.bare
	at.bare = ""
	if m := directive().FindStringSubmatch(line); m != nil {
		return at.include(m[1], m[2])
	}
	if m := header().FindStringSubmatch(line); m != nil && len(at.groups) == 0 {
		at.section = strings.ToLower(m[1])
		return nil
	}
	name, value, isRelation := strings.Cut(line, "=")
	name, value = strings.TrimRight(name, "* \t"), strings.TrimSpace(value)
	switch {
	case at.section == "" && !isRelation: // MIT's library skips any text before the first section
	case at.section == "":
		return errors.New("a setting needs a section, such as [libdefaults]")
	case line == "{" && bare != "":
		return at.open(bare)
	case name == "}" && len(at.groups) > 0:
		at.groups = at.groups[:len(at.groups)-1]
	case !isRelation:
		return errors.New("want NAME = VALUE, NAME = { or, after that, }")
	case value == "{":
		return at.open(name)
	case value == "":
		at.bare = name
	case value[0] == '{':
		return errors.New("an opening brace must end its line")
	default:
		r := relation{at.section, strings.Join(at.groups, " "), name, strings.Trim(value, `"`)}
		at.profile.relations = append(at.profile.relations, r)
	}
	return nil
}

func (at *position) open(group string) error {
	if len(at.groups) == maxNesting {
		return fmt.Errorf("braces are nested more than %d deep", maxNesting)
	}
	at.groups = append(at.groups, group)
	return nil
}

func (at *position) include(kind, path string) error {
	if !filepath.IsAbs(path) {
		path = filepath.Join(at.dir, path)
	}
	if kind == "includedir" {
		return at.profile.readDirectory(path)
	}
	return at.profile.readFile(path)
}

// lazyPattern compiles a pattern at its first use, so that a process without Kerberos starts no later.
func lazyPattern(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}
