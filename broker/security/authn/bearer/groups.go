package bearer

import (
	"errors"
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
	// Microsoft Entra ID replaces a long list with one of these two.
	elsewhere, _ := claims["_claim_names"].(map[string]any)
	if elsewhere[claim] != nil || claim == "groups" && claims["hasgroups"] != nil && claims[claim] == nil {
		return nil, errors.New("the provider has left the groups out, as it does if there are too many")
	}
	value, err := valueOf(claims, claim)
	if err != nil || value == nil {
		return nil, err
	}
	list, isList := value.([]any)
	if !isList {
		list = []any{value}
	}
	names := make([]string, len(list))
	for i, element := range list {
		name, isText := element.(string)
		if !isText {
			return nil, errNotNames
		}
		names[i] = name
	}
	return acl.NewGroups(names...)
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
	return nil, nil
}
