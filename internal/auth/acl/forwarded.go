package acl

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const policyTag = 0x510c3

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
