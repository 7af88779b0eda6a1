package provision

// The export of some topics.

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	"sluice/addon/registry/schemas"
	"sluice/addon/setup"
)

// ExportTopics is Export for the topics and queues whose names match a pattern of path.Match, and for
// those that they need. Each pattern must match one.
func (c Cluster) ExportTopics(ctx context.Context, patterns []string) (f *setup.File, omitted []error, _ error) {
	e := &export{Cluster: c, File: &setup.File{}}
	if err := e.topics(ctx); err != nil {
		return nil, nil, err
	}
	names := namesIn(e.File)
	selected := map[string]bool{}
	for _, pattern := range patterns {
		matched := false
		for _, name := range names {
			if matches, _ := path.Match(pattern, name); matches { // a malformed pattern matches nothing
				selected[name] = true
				matched = true
			}
		}
		if !matched {
			return nil, nil, fmt.Errorf("no topic or queue that an export can have matches %q", pattern)
		}
	}
	for before := 0; len(selected) > before; {
		before = len(selected)
		for _, q := range e.Queues {
			if selected[q.Name] {
				selected[q.Topic] = true
				selected[q.DeadLetterQueue] = true
				selected[cmp.Or(q.DeadLetterTopic, "dlq."+q.Name)] = true
			}
		}
	}
	e.Topics = slices.DeleteFunc(e.Topics, func(t setup.Topic) bool { return !selected[t.Name] })
	e.Queues = slices.DeleteFunc(e.Queues, func(q setup.Queue) bool { return !selected[q.Name] })
	return e.File, e.omitted, nil
}

func namesIn(f *setup.File) (names []string) {
	for _, t := range f.Topics {
		names = append(names, t.Name)
	}
	for _, q := range f.Queues {
		names = append(names, q.Name)
	}
	return names
}

// KeepSubjectsOfTopics removes from a file the registry's own settings, and all subjects but TOPIC-key and
// TOPIC-value of its topics, in any context, and those that they import or stand for.
func KeepSubjectsOfTopics(f *setup.File) {
	ofTopics := map[string]bool{}
	for _, name := range namesIn(f) {
		ofTopics[schemas.Key.Subject(name)] = true
		ofTopics[schemas.Value.Subject(name)] = true
	}
	needed := map[string]bool{}
	kept := func(subject string) bool {
		return needed[subject] || ofTopics[strings.TrimPrefix(subject, schemas.ContextOf(subject))]
	}
	for before := -1; len(needed) > before; {
		before = len(needed)
		for _, s := range f.Registry {
			var config struct{ Alias string }
			if kept(s.Subject) && json.Unmarshal([]byte(s.Config), &config) == nil && config.Alias != "" {
				needed[schemas.Imported(s.Subject, config.Alias)] = true
			}
		}
		for _, s := range slices.Backward(f.Schemas) {
			for _, r := range s.References {
				if kept(s.Subject) {
					needed[schemas.Imported(s.Subject, r.Subject)] = true
				}
			}
		}
	}
	f.Schemas = slices.DeleteFunc(f.Schemas, func(s setup.Schema) bool { return !kept(s.Subject) })
	f.Registry = slices.DeleteFunc(f.Registry, func(s setup.Scope) bool { return !kept(s.Subject) })
}
