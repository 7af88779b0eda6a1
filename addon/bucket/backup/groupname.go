package backup

// A group's name may be any bytes, and encoding/json replaces those that are not UTF-8. Such a name is
// therefore stored a second time, in a field that earlier releases skip.

import (
	"cmp"
	"encoding/json"
	"unicode/utf8"
)

type (
	// These have the fields without the methods.
	groupFields     Group
	lostGroupFields LostGroup

	storedGroup struct {
		groupFields
		ExactName []byte `json:"nameBase64,omitempty"`
	}
	storedLostGroup struct {
		lostGroupFields
		ExactName []byte `json:"nameBase64,omitempty"`
	}
)

func unlessUTF8(name string) []byte {
	if utf8.ValidString(name) {
		return nil
	}
	return []byte(name)
}

// MarshalJSON implements json.Marshaler.
func (g Group) MarshalJSON() ([]byte, error) {
	return json.Marshal(storedGroup{groupFields(g), unlessUTF8(g.Name)})
}

// UnmarshalJSON implements json.Unmarshaler.
func (g *Group) UnmarshalJSON(text []byte) error {
	var stored storedGroup
	err := json.Unmarshal(text, &stored)
	stored.Name = cmp.Or(string(stored.ExactName), stored.Name)
	*g = Group(stored.groupFields)
	return err
}

// MarshalJSON implements json.Marshaler.
func (g LostGroup) MarshalJSON() ([]byte, error) {
	return json.Marshal(storedLostGroup{lostGroupFields(g), unlessUTF8(g.Name)})
}

// UnmarshalJSON implements json.Unmarshaler.
func (g *LostGroup) UnmarshalJSON(text []byte) error {
	var stored storedLostGroup
	err := json.Unmarshal(text, &stored)
	stored.Name = cmp.Or(string(stored.ExactName), stored.Name)
	*g = LostGroup(stored.lostGroupFields)
	return err
}
