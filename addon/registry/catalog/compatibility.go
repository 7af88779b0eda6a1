package catalog

import (
	"fmt"
	"slices"
	"strings"

	"sluice/addon/registry/schema"
)

// Limits on the explanation of an incompatibility.
const (
	maxDifferences     = 100
	maxQuotedTextBytes = 10 << 10
)

// reservedProperty lists, with commas, the names that a subject's fields may not have.
const reservedProperty = "confluent:reserved"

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
	p, err := c.withTags(parse, subject, p)
	if err != nil {
		return nil, err
	}
	n, err := c.prepare(parse, subject, p, false)
	if err != nil {
		return nil, err
	}
	n.adopt(c.inherit(subject, n.given))
	return c.compare(parse, subject, n, earlier)
}

// compare explains the conflict with the latest version that has one. Tools parse the messages, so
// they have the shape of Confluent's.
func (c *Catalog) compare(parse Parser, subject string, n *candidate, earlier []*Version) (messages []string, _ error) {
	config := c.EffectiveConfig(subject)
	if config.validatesFields() {
		messages = checkReserved(n, earlier)
	}
	conflicts, err := c.compareAtLevel(parse, config, n, earlier)
	messages = append(messages, conflicts...)
	if err != nil || len(messages) == 0 {
		return nil, err
	}
	return append(messages, fmt.Sprintf("{validateFields: '%t', compatibility: '%s'}", config.validatesFields(), config.Level)), nil
}

func (c *Catalog) compareAtLevel(parse Parser, config Config, n *candidate, earlier []*Version) ([]string, error) {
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
		if err != nil || len(messages) > 0 || !d.transitive {
			return messages, err
		}
	}
	return nil, nil
}

// checkReserved returns the fields that have a reserved name, and the names that are no longer reserved.
func checkReserved(n *candidate, earlier []*Version) (messages []string) {
	reserved := reservedNames(n.Metadata)
	if len(earlier) > 0 {
		for _, name := range reservedNames(earlier[len(earlier)-1].Metadata) {
			if _, kept := slices.BinarySearch(reserved, name); !kept {
				messages = append(messages, fmt.Sprintf("The name %s is reserved in the old schema's metadata, but not in the new schema's.", name))
			}
		}
	}
	for _, name := range reserved {
		if checker, ok := n.parsed.(schema.FieldChecker); ok && checker.HasField(name) {
			messages = append(messages, fmt.Sprintf("The new schema has a field with the reserved name %s.", name))
		}
	}
	return messages[:min(len(messages), maxDifferences)]
}

func reservedNames(m *Annotations) (names []string) {
	for name := range strings.SplitSeq(m.property(reservedProperty), ",") {
		if name := strings.TrimSpace(name); name != "" {
			names = append(names, name)
		}
	}
	return sortedSet(names)
}

func (c *Catalog) compareWith(parse Parser, n *candidate, old *Version, d demand, lenient bool) (messages []string, err error) {
	if old.Type != n.Type {
		return []string{"Incompatible because of different schema type"}, nil
	}
	stored, err := c.Parse(parse, old)
	if isInvalid(err) {
		// To pass over it would let any change through.
		return nil, Errorf(InvalidSchema, "%v. To register without a comparison, set the subject's compatibility level to NONE, or delete that version.", err)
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
