package catalog

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"sluice/addon/registry/schema"
	"sluice/internal/shell"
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
	found, err := c.compare(parse, c.EffectiveConfig(subject), n, earlier)
	return found.messages, err
}

// A conflict is why a schema cannot follow a subject's versions. The zero value is none.
type conflict struct {
	messages []string // tools parse them, so they have the shape of Confluent's
	first    string   // the first difference in plain words; empty if the first message has those
}

// checkEvolution refuses a schema that conflicts with the subject's versions, and names the command that admits it.
func (c *Catalog) checkEvolution(parse Parser, subject string, n *candidate) error {
	config, earlier := c.EffectiveConfig(subject), Live.apply(c.subjects.get(subject))
	found, err := c.compare(parse, config, n, earlier)
	if err != nil || len(found.messages) == 0 {
		return err
	}
	command := func(flag string) string {
		return "`sluice schema compatibility " + flag + " " + shell.Operand(subject) + "`"
	}
	refused := &Error{
		Code: Incompatible, Summary: cmp.Or(found.first, found.messages[0]),
		Message: fmt.Sprintf("Schema being registered is incompatible with an earlier schema for subject %q, details: [%s]", subject, strings.Join(found.messages, ", ")),
		Remedy:  "correct the client's schema; or, if no consumer needs the check, run " + command("--set none") + ", and restart the client",
	}
	config.Policy = lenientPolicy
	if still, err := c.compare(parse, config, n, earlier); err == nil && len(still.messages) == 0 {
		admits := "consumers decode with the writer's schema, run " + command("--policy lenient")
		refused.Message += ". If " + admits + "."
		refused.Remedy = "if " + admits + ", and restart the client"
	}
	return refused
}

// compare explains the conflict with the latest version that has one.
func (c *Catalog) compare(parse Parser, config Config, n *candidate, earlier []*Version) (conflict, error) {
	found, err := c.compareAtLevel(parse, config, n, earlier)
	if config.validatesFields() {
		found.messages = append(checkReserved(n, earlier), found.messages...)
	}
	if err != nil || len(found.messages) == 0 {
		return conflict{}, err
	}
	found.messages = append(found.messages, fmt.Sprintf("{validateFields: '%t', compatibility: '%s'}", config.validatesFields(), config.Level))
	return found, nil
}

func (c *Catalog) compareAtLevel(parse Parser, config Config, n *candidate, earlier []*Version) (conflict, error) {
	d, known := levels[config.Level]
	if !known {
		return conflict{}, Errorf(InvalidConfig, "The stored compatibility level %q is unknown. Set another.", config.Level)
	}
	if !d.readsOld && !d.readByOld {
		return conflict{}, nil
	}
	for _, old := range slices.Backward(earlier) {
		if config.Group != "" && old.Metadata.property(config.Group) != n.Metadata.property(config.Group) {
			continue
		}
		found, err := c.compareWith(parse, n, old, d, config.Policy == lenientPolicy)
		if err != nil || len(found.messages) > 0 || !d.transitive {
			return found, err
		}
	}
	return conflict{}, nil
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

func (c *Catalog) compareWith(parse Parser, n *candidate, old *Version, d demand, lenient bool) (conflict, error) {
	if old.Type != n.Type {
		return conflict{messages: []string{"Incompatible because of different schema type"}}, nil
	}
	stored, err := c.Parse(parse, old)
	if isInvalid(err) {
		// To pass over it would let any change through.
		return conflict{}, Errorf(InvalidSchema, "%v. To register without a comparison, set the subject's compatibility level to NONE, or delete that version.", err)
	}
	if err != nil {
		return conflict{}, err
	}
	var forward, backward []schema.Difference
	if d.readByOld {
		forward, err = stored.Reads(n.parsed, schema.Rules{Lenient: lenient, ReaderIsOld: true})
	}
	if d.readsOld && err == nil {
		backward, err = n.parsed.Reads(stored, schema.Rules{Lenient: lenient})
	}
	if err != nil {
		return conflict{}, Errorf(InvalidSchema, "Invalid schema: cannot compare it with version %d: %v", old.Number, err)
	}
	differences := slices.Concat(forward, backward)
	if len(differences) == 0 {
		return conflict{}, nil
	}
	var messages []string
	for _, difference := range differences[:min(len(differences), maxDifferences)] {
		messages = append(messages, describe(n.Type, difference))
	}
	messages = append(messages, fmt.Sprintf("{oldSchemaVersion: %d}", old.Number), quoteOld(old.text.String()))
	return conflict{messages, differences[0].Description}, nil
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
