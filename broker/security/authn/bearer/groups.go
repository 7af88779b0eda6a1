package bearer

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"sluice/internal/auth/acl"
)

var errNotNames = errors.New("want a string or a list of strings")

// groupsIn returns the groups in a token's claim. Providers omit the claim for a user without groups.
// Whatever else hides groups is an error, because their user would escape every DENY for them.
func groupsIn(claims map[string]any, claim string) (*acl.Groups, error) {
	if claim == "" {
		return nil, nil
	}
	value, err := valueOf(claims, claim)
	if err != nil {
		return nil, err
	}
	// Microsoft Entra ID replaces a long list with one of these two. It can send groups under another name.
	elsewhere, _ := claims["_claim_names"].(map[string]any)
	if elsewhere[claim] != nil || value == nil && (elsewhere["groups"] != nil || claims["hasgroups"] != nil) {
		return nil, errors.New("the provider has left the groups out, as it does if there are too many")
	}
	names, err := namesIn(value, claim)
	if err != nil {
		return nil, err
	}
	groups, err := acl.NewGroups(names...)
	hasParts := slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, acl.Doubtful("")) })
	if err != nil && hasParts && len(names) > acl.MaxGroups {
		return nil, fmt.Errorf("%w; each run of the parts of a name that looks like a list counts as a group", err)
	}
	return groups, err
}

func namesIn(value any, claim string) (names []string, _ error) {
	switch value := value.(type) {
	case nil:
		return nil, nil
	case string:
		if claim == "scope" || claim == "scp" { // RFC 8693, section 4.2
			return strings.Fields(value), nil
		}
		// Splitting would give the one group "Sales, EMEA" the rights of Sales.
		if looksJoined(value) {
			return nil, joinedError(value)
		}
		return withParts(value, spaces)
	case []any:
		for _, element := range value {
			name, isText := element.(string)
			if !isText {
				return nil, errNotNames
			}
			if inBrackets(name) && strings.Contains(name, ",") { // a list that was turned into text, and then put into another
				return nil, joinedError(name)
			}
			if !looksJoined(name) {
				names = append(names, name)
				continue
			}
			parts, err := withParts(name, listSeparators)
			if err != nil {
				return nil, err
			}
			names = append(names, parts...)
		}
		return names, nil
	}
	return nil, errNotNames
}

var (
	spaces         = regexp.MustCompile(` +`)
	listSeparators = regexp.MustCompile(`\s*[,;|\n\t]\s*| +/`) // the last begins a path
)

// maxParts keeps the runs of one text's parts within acl.MaxGroups.
const maxParts = 40

// withParts is for a text that may be one group, such as "Domain Users", or several. It has the rights of the one,
// and the DENY of each run of its parts, any of which could be a group.
func withParts(text string, separators *regexp.Regexp) ([]string, error) {
	gaps := separators.FindAllStringIndex(text, maxParts)
	if len(gaps) == maxParts {
		return nil, joinedError(text)
	}
	for _, gap := range gaps {
		if text[gap[1]-1] == '/' { // it belongs to the path
			gap[1]--
		}
	}
	gaps = slices.Concat([][]int{{0, 0}}, gaps, [][]int{{len(text), len(text)}})
	names := []string{text}
	for i, before := range gaps {
		for _, after := range gaps[i+1:] {
			if run := text[before[1]:after[0]]; run != text {
				names = append(names, acl.Doubtful(run))
			}
		}
	}
	return names, nil
}

// secondDN finds where a distinguished name follows the last part of another.
var secondDN = regexp.MustCompile(`(?i)\b(dc|o|c)=[^,]*[, ] *(cn|ou|uid)=`)

func looksJoined(text string) bool {
	first, _, hasComma := strings.Cut(text, ",")
	isDN := strings.Contains(first, "=") && !secondDN.MatchString(text)
	twoPaths := strings.HasPrefix(text, "/") && strings.Contains(text, " /")
	return hasComma && !isDN || twoPaths || strings.ContainsAny(text, ";|\n\t") || inBrackets(text)
}

func inBrackets(text string) bool {
	return strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]")
}

func joinedError(text string) error {
	return fmt.Errorf("%.100q looks like several groups in one string: have the provider send a JSON array", text)
}

// valueOf returns a claim, or nil. Dots lead into objects, as in realm_access.roles, unless they are
// part of a name, as in https://example.com/groups.
func valueOf(object map[string]any, path string) (any, error) {
	if value, found := object[path]; found {
		return value, nil
	}
	for end := strings.LastIndexByte(path, '.'); end > 0; end = strings.LastIndexByte(path[:end], '.') {
		switch inner := object[path[:end]].(type) {
		case nil:
		case map[string]any:
			return valueOf(inner, path[end+1:])
		default:
			return nil, errors.New(path[:end] + " is not an object")
		}
	}
	for name := range object {
		if strings.EqualFold(name, path) {
			return nil, fmt.Errorf("the token spells it %q", name)
		}
	}
	return nil, nil
}
