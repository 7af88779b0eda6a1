package schema

// Tags, such as PII, mark the records and fields of a schema. They are part of its text.

import (
	"fmt"
	"slices"
	"strings"
)

// The types of an Entity.
const (
	RecordEntity = "sr_record"
	FieldEntity  = "sr_field"
)

// Entity names a record or a field, as the registry's API does.
type Entity struct {
	Path string `json:"entityPath"`
	Type string `json:"entityType"`
}

// EntityTags are some tags of one entity.
type EntityTags struct {
	Entity Entity   `json:"schemaEntity"`
	Tags   []string `json:"tags"`
}

// Tagger is implemented by a Schema whose text can have tags.
type Tagger interface {
	// TagSites returns the entities of the canonical text, without those of its imports.
	TagSites() (*Sites, error)
}

// A Site is an entity in one copy of a schema's text.
type Site struct {
	EntityTags
	Alias Entity // another name that requests may use, or the zero value
	// Set replaces the tags in the copy.
	Set func(tags []string)
}

// Sites are the entities of one copy of a schema's text.
type Sites struct {
	// Text returns the copy, with the changes of each Site.Set.
	Text func() string

	list  []Site
	bytes int // of the paths that were added; once it exceeds MaxSourceBytes, list lacks some
}

// Add adds a site. It reports false if the paths have become too long, and the caller should stop.
func (s *Sites) Add(site Site) bool {
	s.bytes += len(site.Entity.Path)
	if s.bytes > MaxSourceBytes {
		return false
	}
	s.list = append(s.list, site)
	return true
}

func sitesOf(s Schema) (*Sites, error) {
	tagger, ok := s.(Tagger)
	if !ok {
		return nil, fmt.Errorf("a schema of type %s has no tags", s.Type())
	}
	sites, err := tagger.TagSites()
	if err == nil && sites.bytes > MaxSourceBytes {
		return nil, Exceeded("the paths of the schema's fields have more than %d bytes", MaxSourceBytes)
	}
	return sites, err
}

// TagsOf returns the entities that have tags, in the order of the text.
func TagsOf(s Schema) (tagged []EntityTags, _ error) {
	sites, err := sitesOf(s)
	if err != nil {
		return nil, err
	}
	for _, site := range sites.list {
		if len(site.Tags) > 0 {
			tagged = append(tagged, site.EntityTags)
		}
	}
	return tagged, nil
}

// Retag returns a schema's text with some tags added, and then some removed. Each entity must exist.
func Retag(s Schema, add, remove []EntityTags) (string, error) {
	sites, err := sitesOf(s)
	if err != nil {
		return "", err
	}
	index := indexSites(sites.list)
	added, removed := map[*Site][]string{}, map[*Site][]string{}
	if err := index.collect(added, add); err != nil {
		return "", err
	}
	if err := index.collect(removed, remove); err != nil {
		return "", err
	}
	for i := range sites.list {
		if site := &sites.list[i]; len(added[site])+len(removed[site]) > 0 {
			site.Set(distinctExcept(slices.Concat(site.Tags, added[site]), removed[site]))
		}
	}
	return sites.Text(), nil
}

type siteIndex struct{ byName, byAlias map[Entity][]*Site }

func indexSites(sites []Site) siteIndex {
	index := siteIndex{map[Entity][]*Site{}, map[Entity][]*Site{}}
	for i := range sites {
		site := &sites[i]
		index.byName[site.Entity] = append(index.byName[site.Entity], site)
		if site.Alias != (Entity{}) {
			index.byAlias[site.Alias] = append(index.byAlias[site.Alias], site)
		}
	}
	return index
}

// collect adds the tags of each change to those of its site.
func (x siteIndex) collect(into map[*Site][]string, changes []EntityTags) error {
	for _, change := range changes {
		entity := Entity{strings.TrimPrefix(change.Entity.Path, "."), strings.ToLower(change.Entity.Type)}
		found := x.byName[entity]
		if found == nil {
			found = x.byAlias[entity]
		}
		switch {
		case entity.Type != RecordEntity && entity.Type != FieldEntity:
			return fmt.Errorf("the entity type %q is neither %s nor %s", Abbreviate(entity.Type), RecordEntity, FieldEntity)
		case len(found) == 0:
			return fmt.Errorf("the schema has no %s with the path %q", entity.Type, Abbreviate(entity.Path))
		case len(found) > 1: // a tag on the wrong one would leave the intended field unprotected
			return fmt.Errorf("the path %q fits several parts of the schema", Abbreviate(entity.Path))
		}
		into[found[0]] = append(into[found[0]], change.Tags...)
	}
	return nil
}

// distinctExcept keeps the order of tags.
func distinctExcept(tags, unwanted []string) (kept []string) {
	skip := map[string]bool{}
	for _, tag := range unwanted {
		skip[tag] = true
	}
	for _, tag := range tags {
		if !skip[tag] {
			kept = append(kept, tag)
		}
		skip[tag] = true
	}
	return kept
}
