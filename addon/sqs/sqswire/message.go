// Package sqswire holds what SQS clients send and receive: messages, receipt handles, signatures and
// errors. It has no state.
//
// A message's body is a Kafka record's value, the message group its key, and each attribute a header,
// so that either kind of client can read what the other has written.
package sqswire

import (
	"crypto/md5"
	"encoding/binary"
	"encoding/hex"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// The limits of SQS.
const (
	MaxBytes        = 1 << 20 // of a message, and of a batch
	MaxDelaySeconds = 900
	maxAttributes   = 10
	maxNameBytes    = 256  // of an attribute's name, and of its type
	maxIDBytes      = 128  // of a message group or deduplication ID
	maxTraceBytes   = 4096 // of TraceHeader, which does not count towards a message's size
)

// TraceHeader is the only system attribute that a sender may set.
const TraceHeader = "AWSTraceHeader"

// Outgoing is a message as SendMessage takes it.
type Outgoing struct {
	MessageBody             string
	DelaySeconds            *int64
	MessageAttributes       Attributes
	MessageSystemAttributes Attributes
	MessageGroupID          *string `json:"MessageGroupId"`
	MessageDeduplicationID  *string `json:"MessageDeduplicationId"`
}

// Attributes are a message's attributes by name.
type Attributes map[string]Attribute

// Attribute is a typed value. DataType is String, Number or Binary, and may go on with a dot and a label.
type Attribute struct {
	DataType    string
	StringValue string `json:",omitempty"`
	BinaryValue []byte `json:",omitempty"`
}

func (a Attribute) baseType() string {
	base, _, _ := strings.Cut(a.DataType, ".")
	return base
}

func (a Attribute) value() []byte {
	if a.baseType() == "Binary" {
		return a.BinaryValue
	}
	return []byte(a.StringValue)
}

// Size returns the bytes that count towards the limits.
func (m *Outgoing) Size() int {
	size := len(m.MessageBody)
	for name, a := range m.MessageAttributes {
		size += len(name) + len(a.DataType) + len(a.StringValue) + len(a.BinaryValue)
	}
	return size
}

// DropEmptyIDs lets an empty group or deduplication ID stand for none.
func (m *Outgoing) DropEmptyIDs() {
	for _, id := range []**string{&m.MessageGroupID, &m.MessageDeduplicationID} {
		if *id != nil && **id == "" {
			*id = nil
		}
	}
}

// Check applies the rules that hold on every queue.
func (m *Outgoing) Check() error {
	switch {
	case m.MessageBody == "":
		return Missing("MessageBody")
	case !isText(m.MessageBody):
		return InvalidMessageContents.Errorf("Invalid characters found. Valid unicode characters are #x9 | #xA | #xD | #x20 to #xD7FF | #xE000 to #xFFFD | #x10000 to #x10FFFF")
	case m.DelaySeconds != nil && (*m.DelaySeconds < 0 || *m.DelaySeconds > MaxDelaySeconds):
		return Invalid("DelaySeconds", *m.DelaySeconds, "DelaySeconds must be >= 0 and <= 900.")
	case m.MessageGroupID != nil && !IsID(*m.MessageGroupID):
		return invalidID("MessageGroupId", *m.MessageGroupID)
	case m.MessageDeduplicationID != nil && !IsID(*m.MessageDeduplicationID):
		return invalidID("MessageDeduplicationId", *m.MessageDeduplicationID)
	case len(m.MessageAttributes) > maxAttributes:
		return InvalidParameterValue.Errorf("Number of message attributes [%d] exceeds the allowed maximum [%d].", len(m.MessageAttributes), maxAttributes)
	}
	for name, a := range m.MessageAttributes {
		if !isName(name) {
			return InvalidParameterValue.Errorf("The message attribute name '%s' is invalid. Attribute name can contain A-Z, a-z, 0-9, underscore (_), hyphen (-), and period (.) characters.", name)
		}
		if err := a.check(name); err != nil {
			return err
		}
	}
	for name, a := range m.MessageSystemAttributes {
		if name != TraceHeader || a.DataType != "String" || len(a.StringValue) > maxTraceBytes {
			return InvalidParameterValue.Errorf("The only message system attribute is %s, a String of at most %d bytes.", TraceHeader, maxTraceBytes)
		}
		if err := a.check(name); err != nil {
			return err
		}
	}
	return nil
}

// Trace sets TraceHeader from the header of a request, unless the sender has set it or it is not valid.
func (m *Outgoing) Trace(header string) {
	if len(m.MessageSystemAttributes) == 0 && header != "" && len(header) <= maxTraceBytes && isText(header) {
		m.MessageSystemAttributes = Attributes{TraceHeader: {DataType: "String", StringValue: header}}
	}
}

func invalidID(parameter, value string) error {
	return Invalid(parameter, value, parameter+" can only include alphanumeric and punctuation characters. 1 to 128 in length.")
}

var number = regexp.MustCompile(`^[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?$`)

func (a Attribute) check(name string) error {
	base := a.baseType()
	switch {
	case base != "String" && base != "Number" && base != "Binary", len(a.DataType) > maxNameBytes, !isText(a.DataType):
		return InvalidParameterValue.Errorf("The message attribute '%s' has an invalid message attribute type, the set of supported type prefixes is Binary, Number, and String.", name)
	case len(a.value()) == 0:
		return InvalidParameterValue.Errorf("Message (user) attribute '%s' must contain a non-empty value of type '%s'.", name, base)
	case base == "Number" && !number.MatchString(a.StringValue):
		return InvalidParameterValue.Errorf("Can't cast the value of message (user) attribute '%s' to a number.", name)
	case !isText(a.StringValue):
		return InvalidParameterValue.Errorf("Message (user) attribute '%s' contains characters that a message may not contain.", name)
	}
	return nil
}

// isText reports whether s is UTF-8 and has only the characters of XML 1.0.
func isText(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool {
		return r < ' ' && r != '\t' && r != '\n' && r != '\r' || r == 0xFFFE || r == 0xFFFF
	})
}

// IsID reports whether a text can be the ID of a message group, a duplicate or a receive attempt.
func IsID(s string) bool {
	return s != "" && len(s) <= maxIDBytes && !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' })
}

var attributeName = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*$`)

func isName(s string) bool {
	lower := strings.ToLower(s)
	return len(s) <= maxNameBytes && attributeName.MatchString(s) && !strings.HasPrefix(lower, "aws.") && !strings.HasPrefix(lower, "amazon.")
}

// BodyMD5 returns the digest by which SDKs check a body.
func BodyMD5(body string) string {
	sum := md5.Sum([]byte(body))
	return hex.EncodeToString(sum[:])
}

// MD5 returns the digest by which SDKs check attributes, or "" if there are none.
func (attributes Attributes) MD5() string {
	if len(attributes) == 0 {
		return ""
	}
	const textValue, binaryValue = 1, 2
	h := md5.New()
	field := func(b []byte) {
		h.Write(binary.BigEndian.AppendUint32(nil, uint32(len(b))))
		h.Write(b)
	}
	for _, name := range slices.Sorted(maps.Keys(attributes)) {
		a := attributes[name]
		field([]byte(name))
		field([]byte(a.DataType))
		if a.baseType() == "Binary" {
			h.Write([]byte{binaryValue})
		} else {
			h.Write([]byte{textValue})
		}
		field(a.value())
	}
	return hex.EncodeToString(h.Sum(nil))
}

// Select returns the attributes that a receiver asks for: by name, by PREFIX.*, or all by All or .*.
func (attributes Attributes) Select(patterns []string) Attributes {
	selected := Attributes{}
	for name, a := range attributes {
		wanted := slices.ContainsFunc(patterns, func(pattern string) bool {
			prefix, isPrefix := strings.CutSuffix(pattern, ".*")
			return pattern == name || pattern == "All" || pattern == "*" || isPrefix && strings.HasPrefix(name, prefix)
		})
		if wanted {
			selected[name] = a
		}
	}
	return selected
}
