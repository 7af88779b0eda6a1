package acl

import (
	"bytes"
	"encoding/json"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	policyTag = 0x510c3 // in an Envelope
	groupsTag = 0x510c4 // in its principal
)

// groupsPrefix precedes a principal that has groups. A node that knows no groups would skip their tag,
// and so allow what a DENY for one of them forbids. This makes it refuse the request instead: Kafka
// for the unknown version, and release 0.10 for the null type.
const groupsPrefix = "\x51\x0c\x00"

// EncodePrincipal returns the principal of an Envelope. Without groups, it is in Kafka's format.
func EncodePrincipal(p kmsg.DefaultPrincipalData, groups *Groups) []byte {
	if groups == nil {
		return p.AppendTo(nil)
	}
	p.UnknownTags.Set(groupsTag, []byte(groups.joined))
	return p.AppendTo([]byte(groupsPrefix))
}

// DecodePrincipal is the reverse of EncodePrincipal. The groups do not alias encoded.
func DecodePrincipal(encoded []byte) (p kmsg.DefaultPrincipalData, groups *Groups, err error) {
	encoded, hasGroups := bytes.CutPrefix(encoded, []byte(groupsPrefix))
	if err = p.ReadFrom(encoded); err != nil || !hasGroups {
		return p, nil, err
	}
	p.UnknownTags.Each(func(tag uint32, joined []byte) {
		if tag == groupsTag {
			groups, err = parseGroups(string(joined))
		}
	})
	if err == nil && groups == nil {
		err = errors.New("the principal has lost its groups")
	}
	return p, groups, err
}

// AddTo puts a broker's policy in a request that it forwards, as JSON in a tagged field.
func (p Policy) AddTo(envelope *kmsg.EnvelopeRequest) {
	encoded, _ := json.Marshal(p) // plain data always encodes
	envelope.UnknownTags.Set(policyTag, encoded)
}

// PolicyIn returns what AddTo has put in a request. One that cannot be read allows only what ACLs do.
func PolicyIn(envelope *kmsg.EnvelopeRequest) (p Policy, found bool) {
	envelope.UnknownTags.Each(func(tag uint32, encoded []byte) {
		if tag != policyTag {
			return
		}
		found = true
		if json.Unmarshal(encoded, &p) != nil {
			p = Policy{}
		}
	})
	return p, found
}
