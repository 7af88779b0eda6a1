package hocon

import (
	"errors"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// maxIncludes limits the includes of a document and of the files that it includes. It also ends a cycle.
const maxIncludes = 50

// includes is the state that all files of a document share.
type includes struct {
	read     func(path string) ([]byte, error)
	count    int
	bytes    int     // of the included files
	warnings []Error // with the lines of the file that is being parsed
}

var (
	// includeTarget matches what follows the word include, with NUL in place of the quoted name.
	includeTarget = regexp.MustCompile(`^(required\()?(?:(file|url|classpath)\()?\x00\)*$`)
	// javaDefaults matches the names that Java finds among a program's own resources.
	javaDefaults = regexp.MustCompile(`^(application|reference)(\.conf)?$`)
	hasScheme    = regexp.MustCompile(`^(https?|ftp|jar|file):`)
)

// include reads an include, and adds the definitions of its file to an object.
func (p *parser) include(object *node) error {
	line := p.take().line
	var form strings.Builder
	var name string
	p.skip(space, newline)
	for p.at(word, quoted, space) {
		if t := p.take(); t.kind == quoted {
			name = t.text
			form.WriteByte(0)
		} else {
			form.WriteString(strings.TrimSpace(t.text))
		}
	}
	parts := includeTarget.FindStringSubmatch(form.String())
	if parts == nil {
		return errorAt(line, `an include needs one name in quotes, as in include "other.conf"`)
	}
	required, kind := parts[1] != "", parts[2]
	builtIn := kind != "file" && javaDefaults.MatchString(name)
	switch {
	case kind == "url", hasScheme.MatchString(name):
		return errorAt(line, "the include of the URL %.200q is not supported: save its text in a file", name)
	case builtIn: // a file of this name is likely to be the one that has the include
		return nil
	case kind == "classpath":
		p.includes.warn(line, "the include of %.200q from Java's class path has no effect", name)
		return nil
	case kind == "" && !filepath.IsAbs(name):
		name = filepath.Join(filepath.Dir(p.file), name)
	}
	found := false
	for _, path := range candidates(name) {
		err := p.includeFile(object, path, line)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		found = found || err == nil
	}
	switch {
	case !found && required:
		return errorAt(line, "the required file %.200s does not exist", name)
	case !found:
		p.includes.warn(line, "the included file %.200s does not exist, so the include has no effect", name)
	}
	return nil
}

func (in *includes) warn(line int, format string, args ...any) {
	in.warnings = append(in.warnings, *newError(line, format, args...))
}

// candidates returns the files that a name stands for, with the one that takes precedence last.
func candidates(name string) []string {
	if slices.Contains([]string{".conf", ".json", ".properties"}, filepath.Ext(name)) {
		return []string{name}
	}
	return []string{name + ".json", name + ".conf"}
}

// includeFile returns fs.ErrNotExist or an *Error. Whatever the file holds gets the line of the include.
func (p *parser) includeFile(object *node, path string, line int) error {
	in := p.includes
	text, err := in.read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return err
	}
	in.count++
	in.bytes += len(text)
	switch {
	case err != nil:
		return errorAt(line, "cannot read the included file: %v", err)
	case filepath.Ext(path) == ".properties":
		return errorAt(line, "the include of the Java properties %.200s is not supported: write them as HOCON", path)
	case in.count > maxIncludes || in.bytes > MaxBytes:
		return errorAt(line, "the includes form a cycle, or are more than %d files or %d bytes", maxIncludes, MaxBytes)
	}
	earlier := len(in.warnings)
	root, err := parse(string(text), path, in)
	if inner, placed := errors.AsType[*Error](err); placed && in.count > maxIncludes {
		return errorAt(line, "%s", inner.Message) // without the fifty places of a cycle
	} else if err != nil {
		return errorAt(line, "in %.200s, %v", path, err)
	}
	for i := earlier; i < len(in.warnings); i++ {
		in.warnings[i] = *newError(line, "in %.200s, %v", path, &in.warnings[i])
	}
	root.mountAt(p.keys, line)
	for key, definitions := range root.fields {
		object.fields[key] = append(object.fields[key], definitions...)
	}
	return nil
}

// mountAt moves an included node to the path and the line of its include.
func (n *node) mountAt(keys []string, line int) {
	n.line = line
	if n.path != nil {
		n.mount = slices.Concat(keys, n.mount)
	}
	for _, part := range n.parts {
		part.mountAt(keys, line)
	}
	for _, definitions := range n.fields {
		for _, definition := range definitions {
			definition.mountAt(keys, line)
		}
	}
}
