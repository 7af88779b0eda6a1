package catalog

import (
	"cmp"
	"slices"
	"strings"
)

// Mode says which changes a scope accepts.
type Mode string

// The modes.
const (
	ReadWrite Mode = "READWRITE"
	ReadOnly  Mode = "READONLY"
	// ReadOnlyOverride, as the mode of a context or the registry, also overrides its subjects' modes.
	ReadOnlyOverride Mode = "READONLY_OVERRIDE"
	// Import accepts schemas with the IDs that they had elsewhere, and checks no compatibility.
	Import Mode = "IMPORT"
)

func (m Mode) readOnly() bool { return m == ReadOnly || m == ReadOnlyOverride }

// ParseMode accepts a mode in any case.
func ParseMode(text string) (Mode, error) {
	mode := Mode(strings.ToUpper(text))
	if mode != ReadWrite && mode != Import && !mode.readOnly() {
		return "", Errorf(InvalidMode, "Invalid mode. Valid values are READWRITE, READONLY, READONLY_OVERRIDE and IMPORT.")
	}
	return mode, nil
}

// EffectiveMode returns the mode that applies to a scope.
func (c *Catalog) EffectiveMode(scope string) (mode Mode) {
	for _, s := range scopesOf(scope) {
		own := c.modes.get(s)
		if own == ReadOnlyOverride {
			return own
		}
		mode = cmp.Or(mode, own)
	}
	return cmp.Or(mode, ReadWrite)
}

// Mode returns a scope's own mode. The registry always has one.
func (c *Catalog) Mode(scope string) (Mode, error) {
	mode, found := c.modes.lookUp(scope)
	switch {
	case found:
		return mode, nil
	case scope == "" || scope == globalScope:
		return c.EffectiveMode(scope), nil
	}
	return "", Errorf(NoSubjectMode, "Subject '%s' does not have subject-level mode configured", scope)
}

func (c *Catalog) checkWritable(scope string) error {
	if !c.EffectiveMode(scope).readOnly() {
		return nil
	}
	if scope == "" {
		return Errorf(NotPermitted, "The registry is in read-only mode")
	}
	return Errorf(NotPermitted, "Subject %s is in read-only mode", scope)
}

// SetMode sets a scope's mode. Without force, IMPORT needs a scope without live versions, and deletes
// its soft-deleted ones permanently, so that their IDs and numbers are free.
func (c *Catalog) SetMode(scope string, mode Mode, force bool) ([]Record, error) {
	if err := checkScope(scope); err != nil {
		return nil, err
	}
	if _, replaces := c.modes.lookUp(scope); !replaces { // a full registry must be able to leave READONLY
		if err := c.checkRoom(); err != nil {
			return nil, err
		}
	}
	var records []Record
	if mode == Import && c.EffectiveMode(scope) != Import && !force {
		var err error
		records, err = c.clear(scope)
		if err != nil {
			return nil, err
		}
	}
	return append(records, c.put(key{Type: modeKey, Subject: scope}, modeValue{scope, mode})...), nil
}

func (c *Catalog) clear(scope string) ([]Record, error) {
	var versions []*Version
	for subject, list := range entriesOf(&c.subjects) {
		if inScope(subject, scope) {
			versions = append(versions, list...)
		}
	}
	if slices.ContainsFunc(versions, Live.passes) {
		return nil, Errorf(NotPermitted, "Cannot import since found existing subjects")
	}
	slices.SortFunc(versions, compareVersions)
	if err := c.checkUnreferenced(versions, true); err != nil {
		return nil, err
	}
	return append(c.purge(versions), c.put(key{Type: clearSubjectKey, Subject: scope}, subjectValue{Subject: scope})...), nil
}

// DeleteMode removes a scope's mode, and returns what it was. With recursive, the subjects of a
// context lose theirs too, and the context itself need not have one.
func (c *Catalog) DeleteMode(scope string, recursive bool) (Mode, []Record, error) {
	mode, err := c.Mode(scope)
	if err != nil && !recursive {
		return "", nil, subjectNotFound(scope)
	}
	var scopes []string
	for s := range entriesOf(&c.modes) {
		if s == scope || recursive && inScope(s, scope) {
			scopes = append(scopes, s)
		}
	}
	var records []Record
	for _, s := range sortedSet(scopes) {
		records = append(records, c.remove(key{Type: modeKey, Subject: s})...)
	}
	return mode, records, nil
}
