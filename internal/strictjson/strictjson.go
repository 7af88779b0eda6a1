// Package strictjson decodes JSON that a user wrote. It rejects trailing data and text that is not Unicode,
// in Sluice's own formats also unknown and repeated fields, and describes a mistake in JSON's terms instead
// of Go's. Limits bounds a document before it is decoded.
package strictjson

import (
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
)

// Names match in any letter case, but "keep-clients" is not "keep_clients".
var strict = json.JoinOptions(json.RejectUnknownMembers(true), json.MatchCaseInsensitiveNames(true), jsonv1.MatchCaseSensitiveDelimiter(true))

// The first version's rules suit the clients of other programs: null leaves a default, and Base64 may
// have line breaks. But it would store U+FFFD in place of what is not Unicode.
var foreign = json.JoinOptions(jsonv1.DefaultOptionsV1(), jsontext.AllowInvalidUTF8(false), jsonv1.ReportErrorsWithLegacySemantics(false))

// Unmarshal decodes exactly one JSON value into v. If v has a slice or a map, the caller first
// applies Limits to data.
func Unmarshal(data []byte, v any) error { return explain(data, json.Unmarshal(data, v, strict)) }

// UnmarshalRepeated is Unmarshal for a v that keeps parts of data as text, in which names may repeat.
// Its fields must refuse a second value themselves, with jsontext.ErrDuplicateName.
func UnmarshalRepeated(data []byte, v any) error {
	return explain(data, json.Unmarshal(data, v, strict, jsontext.AllowDuplicateNames(true)))
}

// UnmarshalForeign is Unmarshal for the format of another program, such as a request of SQS. Like those
// programs, it ignores an unknown field and takes the last of a repeated one.
func UnmarshalForeign(data []byte, v any) error {
	return explain(data, json.Unmarshal(data, v, foreign))
}
