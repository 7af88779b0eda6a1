package catalog

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"sluice/internal/schema"
)

// Limits on the explanation of an incompatibility.
const (
	maxDifferences     = 100
	maxQuotedTextBytes = 10 << 10
)

var errUnparsable = errors.New("the stored version cannot be parsed")

// Level is a compatibility level.
type Level string

// DefaultLevel applies where no config has one.
const DefaultLevel Level = "BACKWARD"

// A demand is what a level asks of a new version.
type demand struct {
	readsOld   bool // it can read data of the earlier version
	readByOld  bool // the earlier version can read its data
	transitive bool // that holds for all earlier versions, not only for the latest
}

var levels = map[Level]demand{
	"NONE":                {},
	"BACKWARD":            {readsOld: true},
	"BACKWARD_TRANSITIVE": {readsOld: true, transitive: true},
	"FORWARD":             {readByOld: true},
	"FORWARD_TRANSITIVE":  {readByOld: true, transitive: true},
	"FULL":                {readsOld: true, readByOld: true},
	"FULL_TRANSITIVE":     {readsOld: true, readByOld: true, transitive: true},
}

// Check returns why a schema is incompatible with earlier versions of a subject, given in ascending
// order. The subject's level decides which of them count.
func (c *Catalog) Check(parse Parser, subject string, p Proposal, earlier []*Version) ([]string, error) {
	n, err := c.prepare(parse, subject, p, false)
	if err != nil {
		return nil, err
	}
	n.Metadata = c.inherit(subject, n.Metadata)
	return c.compare(parse, subject, n, earlier)
}

// CheckAgainst is Check for the one version that a client has named. Where the level needs a comparison
// and that version cannot be parsed, there is no verdict.
func (c *Catalog) CheckAgainst(parse Parser, subject string, p Proposal, named *Version) ([]string, error) {
	messages, err := c.Check(parse, subject, p, []*Version{named})
	if err == nil && messages == nil && levels[c.EffectiveConfig(subject).Level] != (demand{}) {
		_, err = c.Parse(parse, named)
	}
	return messages, err
}

// compare explains the conflict with the latest version that has one. Tools parse the messages, so
// they have the shape of Confluent's. It passes over a version that only another registry can parse,
// which would otherwise block its subject for good.
func (c *Catalog) compare(parse Parser, subject string, n *candidate, earlier []*Version) ([]string, error) {
	config := c.EffectiveConfig(subject)
	d, known := levels[config.Level]
	if !known {
		return nil, Errorf(InvalidConfig, "The stored compatibility level %q is unknown. Set another.", config.Level)
	}
	if !d.readsOld && !d.readByOld {
		return nil, nil
	}
	for _, old := range slices.Backward(earlier) {
		if config.Group != "" && old.Metadata.property(config.Group) != n.Metadata.property(config.Group) {
			continue
		}
		messages, err := c.compareWith(parse, n, old, d, config.Policy == lenientPolicy)
		if errors.Is(err, errUnparsable) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if len(messages) > 0 {
			return append(messages, fmt.Sprintf("{validateFields: 'false', compatibility: '%s'}", config.Level)), nil
		}
		if !d.transitive {
			break
		}
	}
	return nil, nil
}

func (c *Catalog) compareWith(parse Parser, n *candidate, old *Version, d demand, lenient bool) (messages []string, err error) {
	if old.Type != n.Type {
		return []string{"Incompatible because of different schema type"}, nil
	}
	stored, err := c.Parse(parse, old)
	if isInvalid(err) {
		return nil, errUnparsable
	}
	if err != nil {
		return nil, err
	}
	var forward, backward []schema.Difference
	if d.readByOld {
		forward, err = stored.Reads(n.parsed, schema.Rules{Lenient: lenient, ReaderIsOld: true})
	}
	if d.readsOld && err == nil {
		backward, err = n.parsed.Reads(stored, schema.Rules{Lenient: lenient})
	}
	if err != nil {
		return nil, Errorf(InvalidSchema, "Invalid schema: cannot compare it with version %d: %v", old.Number, err)
	}
	differences := slices.Concat(forward, backward)
	if len(differences) == 0 {
		return nil, nil
	}
	for _, difference := range differences[:min(len(differences), maxDifferences)] {
		messages = append(messages, describe(n.Type, difference))
	}
	return append(messages, fmt.Sprintf("{oldSchemaVersion: %d}", old.Number), quoteOld(old.text.String())), nil
}

func describe(t schema.Type, d schema.Difference) string {
	if t == schema.Avro {
		return fmt.Sprintf("{errorType:'%s', description:'%s', additionalInfo:'%s'}", d.Kind, d.Description, d.Info)
	}
	return fmt.Sprintf(`{errorType:"%s", description:"%s"}`, d.Kind, d.Description)
}

func quoteOld(text string) string {
	if len(text) <= maxQuotedTextBytes {
		return "{oldSchema: '" + text + "'}"
	}
	return "{oldSchema: <truncated> '" + strings.ToValidUTF8(text[:maxQuotedTextBytes], "") + "...'}"
}
