package schemas

// The metadata and rules with which another registry stores the same version.

import "encoding/json"

// PortableMetadata returns a version's metadata without the property that repeats its number, which differs
// in another registry. It returns nil if nothing else is left.
func PortableMetadata(metadata json.RawMessage) json.RawMessage {
	var parts map[string]any
	if json.Unmarshal(metadata, &parts) != nil {
		return nil
	}
	properties, _ := parts["properties"].(map[string]any)
	delete(properties, "confluent:version")
	if len(properties) == 0 {
		delete(parts, "properties")
	}
	if len(parts) == 0 {
		return nil
	}
	portable, _ := json.Marshal(parts) // it was JSON
	return portable
}

// Stated says what any version of a subject has. The zero value is that of a subject with only schemas.
type Stated struct{ metadata, rules bool }

// Add takes one version into account.
func (s *Stated) Add(metadata, rules json.RawMessage) {
	s.metadata = s.metadata || PortableMetadata(metadata) != nil
	s.rules = s.rules || !isAbsent(rules)
}

// Complete returns one of the versions with empty metadata or rules where only others have some. If it left
// them out, a registration would inherit the latest version's, and a look-up would find a version with rules.
func (s Stated) Complete(d Definition) Definition {
	if s.metadata && isAbsent(d.Metadata) {
		d.Metadata = []byte("{}")
	}
	if s.rules && isAbsent(d.Rules) {
		d.Rules = []byte("{}")
	}
	return d
}

func isAbsent(document json.RawMessage) bool { return len(document) == 0 || string(document) == "null" }
