package schemas

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
)

// SameRules reports whether a registry stores two rule sets alike: it fills in defaults, and sorts tags.
func SameRules(a, b json.RawMessage) bool {
	x, y := completeRules(a), completeRules(b)
	return x != nil && reflect.DeepEqual(x, y)
}

// completeRules returns nil unless the text is a JSON object.
func completeRules(text json.RawMessage) (set map[string]any) {
	if json.Unmarshal(text, &set) != nil {
		return nil
	}
	for _, field := range set {
		rules, _ := field.([]any)
		for i := range rules {
			stated, ok := rules[i].(map[string]any)
			if !ok {
				continue
			}
			rule := map[string]any{"kind": "TRANSFORM", "mode": "WRITEREAD", "disabled": false}
			maps.Copy(rule, stated)
			tags, _ := rule["tags"].([]any)
			slices.SortFunc(tags, func(a, b any) int { return cmp.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
			rules[i] = rule
		}
	}
	return set
}
