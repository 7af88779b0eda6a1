package provision

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/registry/schemas"
	"sluice/addon/setup"
	"sluice/client/offsets"
	"sluice/protocol/ext/owntopic"
)

// ExportRegistry adds to a file every version of every subject, and the registry's settings. omitted
// names what the registry has and the file lacks.
func (c Cluster) ExportRegistry(ctx context.Context, f *setup.File) (omitted []error, _ error) {
	contents, err := c.Registry.Contents(ctx)
	if err != nil {
		return nil, err
	}
	e := &export{Cluster: c, File: f}
	for _, subject := range contents.Unreadable {
		e.lack(subject, "subject %s is left out, because the user may not read it", subject)
	}
	scopes := map[string]bool{}
	for _, v := range contents.Versions {
		f.Schemas = append(f.Schemas, entryOf(v))
		scopes[v.Subject] = true
		scopes[schemas.ContextOf(v.Subject)] = true
	}
	if listed := c.Registry.ScopesWithSettings(ctx); listed != nil {
		scopes = listed
	} else if err := e.addStoredScopes(ctx, scopes); err != nil && (len(scopes) > 0 || !errors.Is(err, kerr.UnknownTopicOrPartition)) {
		e.omit("aliases and other settings of subjects without versions are left out, because only topic %s lists them: %w", owntopic.Schemas, err)
	}
	delete(scopes, "")
	delete(scopes, schemas.GlobalScope)
	err = e.settings(ctx, slices.Sorted(maps.Keys(scopes)))
	return e.omitted, err
}

func entryOf(v schemas.Stored) setup.Schema {
	entry := setup.Schema{
		Subject: v.Subject, ID: v.ID, Version: int32(v.Version), Deleted: v.Deleted, Type: strings.ToLower(string(v.Type)), Text: setup.Document(v.Text),
	}
	if string(v.Metadata) != "null" {
		entry.Metadata = setup.Document(v.Metadata)
	}
	if string(v.RuleSet) != "null" {
		entry.Rules = setup.Document(v.RuleSet)
	}
	for _, r := range v.References {
		entry.References = append(entry.References, setup.Reference{Name: r.Name, Subject: r.Subject, Version: int32(r.Version)})
	}
	return entry
}

// addStoredScopes finds the scopes that have had settings. Confluent's API has no list of them.
func (e *export) addStoredScopes(ctx context.Context, scopes map[string]bool) error {
	ctx, cancel := context.WithTimeout(ctx, e.Timeout)
	defer cancel()
	ranges, err := offsets.Select(ctx, e.Kafka, offsets.Selection{owntopic.Schemas: {0}}, offsets.HighWatermark)
	if err != nil {
		return err
	}
	log := ranges[owntopic.Schemas][0]
	start := map[string]map[int32]kgo.Offset{owntopic.Schemas: {0: kgo.NewOffset().At(log.Start)}}
	consumer, err := kgo.NewClient(append(slices.Clone(e.Kafka.Opts()), kgo.ConsumePartitions(start))...)
	if err != nil {
		return err
	}
	defer consumer.Close()
	for next := log.Start; next < log.End; {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for r := range fetches.RecordsAll() {
			var key struct{ Keytype, Subject string }
			if json.Unmarshal(r.Key, &key) == nil && (key.Keytype == "CONFIG" || key.Keytype == "MODE") {
				scopes[key.Subject] = true
			}
			next = r.Offset + 1
		}
	}
	return nil
}

// settings leaves out what the two outermost scopes only inherit, because a registry reports that as theirs.
func (e *export) settings(ctx context.Context, inner []string) error {
	inherited := setup.Scope{Fields: schemas.Config{schemas.LevelField: []byte(`"BACKWARD"`)}, Mode: schemas.ReadWriteMode}
	for i, name := range append([]string{schemas.GlobalScope, ""}, inner...) {
		s, err := e.scope(ctx, name)
		switch refused, _ := errors.AsType[*schemas.Error](err); {
		case err == nil:
		case refused != nil && refused.Status == http.StatusForbidden:
			e.lack("", "some settings are left out: %w", err)
			continue
		case refused != nil && refused.Status/100 == 4 && name == schemas.GlobalScope: // an older registry
			continue
		default:
			return err
		}
		if i < 2 {
			maps.DeleteFunc(s.Fields, func(field string, value json.RawMessage) bool { return sameJSON(inherited.Fields[field], value) })
			maps.Copy(inherited.Fields, s.Fields)
			if s.Mode == inherited.Mode {
				s.Mode = ""
			}
			inherited.Mode = cmp.Or(s.Mode, inherited.Mode)
		}
		if err := e.addScope(s); err != nil {
			return err
		}
	}
	return nil
}

func (e *export) scope(ctx context.Context, name string) (s setup.Scope, err error) {
	s.Subject = name
	s.Fields, err = e.Cluster.Registry.Config(ctx, name)
	if err != nil {
		return s, err
	}
	s.Mode, err = e.Cluster.Registry.Mode(ctx, name)
	return s, err
}

// addScope spells out the fields of a scope that has any setting.
func (e *export) addScope(s setup.Scope) error {
	if len(s.Fields) == 0 && s.Mode == "" {
		return nil
	}
	s.Compatibility = strings.Trim(string(s.Fields[schemas.LevelField]), `"`)
	delete(s.Fields, schemas.LevelField)
	if len(s.Fields) > 0 {
		text, err := json.Marshal(s.Fields)
		if err != nil {
			return err
		}
		s.Config = setup.Document(text)
	}
	e.File.Registry = append(e.File.Registry, s)
	return nil
}
