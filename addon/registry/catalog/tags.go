package catalog

import (
	"cmp"
	"encoding/json"
	"slices"

	"sluice/addon/registry/schema"
)

// withTags returns a proposal whose text has the tags that it asks for.
func (c *Catalog) withTags(parse Parser, subject string, p Proposal) (Proposal, error) {
	add := p.TagsToAdd
	if latest := c.latest(subject, Live); p.PropagateTags && latest != nil {
		inherited, err := c.Tags(parse, latest)
		if err != nil {
			return p, err
		}
		add = slices.Concat(inherited, add)
	}
	if len(add)+len(p.TagsToRemove) == 0 {
		return p, nil
	}
	n, err := c.prepare(parse, subject, p, true)
	if err != nil {
		return p, err
	}
	p.Text, err = schema.Retag(n.parsed, add, p.TagsToRemove)
	if err != nil {
		return p, Errorf(InvalidSchema, "Invalid schema tags: %v", err)
	}
	// An older version may have the resulting text. Finding it would leave the latest with its old tags.
	if p.Version == 0 && len(p.TagsToAdd)+len(p.TagsToRemove) > 0 {
		p.Version = Latest
	}
	return p, nil
}

// Tags returns the entities that have tags in a version's text.
func (c *Catalog) Tags(parse Parser, v *Version) ([]schema.EntityTags, error) {
	parsed, err := c.Parse(parse, v)
	if err != nil {
		return nil, err
	}
	tags, err := schema.TagsOf(parsed)
	if err != nil {
		return nil, Errorf(InvalidSchema, "Cannot list the tags of version %d: %v", v.Number, err)
	}
	return tags, nil
}

// TagChange asks for a new version with the text of a stored one, and other tags, metadata or rules.
type TagChange struct {
	NewVersion    int32               `json:"newVersion"`
	TagsToAdd     []schema.EntityTags `json:"tagsToAdd"`
	TagsToRemove  []schema.EntityTags `json:"tagsToRemove"`
	Metadata      *Annotations        `json:"metadata"`
	RuleSet       json.RawMessage     `json:"ruleSet"`
	RulesToMerge  json.RawMessage     `json:"rulesToMerge"`
	RulesToRemove []string            `json:"rulesToRemove"`
}

// Propose returns the registration that applies a change to a live version. The rules to merge and to
// remove are relative to the subject's latest version.
func (c *Catalog) Propose(v *Version, change TagChange) (Proposal, error) {
	p := Proposal{Definition: *v.Whole(), Version: cmp.Or(change.NewVersion, Latest), TagsToAdd: change.TagsToAdd, TagsToRemove: change.TagsToRemove}
	p.Metadata = merge(cmp.Or(change.Metadata, v.Metadata))
	if p.Metadata != nil {
		delete(p.Metadata.Properties, versionProperty)
	}
	p.RuleSet = change.RuleSet
	merged, err := parseRules(change.RulesToMerge)
	if err != nil || merged == nil && change.RulesToRemove == nil {
		return p, err
	}
	if p.rules() != nil {
		return p, Errorf(InvalidRules, "Invalid rule set: give either ruleSet, or rulesToMerge and rulesToRemove")
	}
	p.RuleSet = encode(mergeRules(c.latest(v.Subject, Live).rules(), merged).without(change.RulesToRemove))
	return p, nil
}
