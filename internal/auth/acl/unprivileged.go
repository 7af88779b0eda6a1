package acl

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Unprivileged has the principal of each controller that is not in super.users of the active
// controller. It travels as JSON in a tagged field of the DescribeQuorum response, which reaches a
// client through any broker.
type Unprivileged map[int32]string

const unprivilegedTag = 0x510c2

// AddTo puts u in a response, unless it is empty.
func (u Unprivileged) AddTo(response *kmsg.DescribeQuorumResponse) {
	if len(u) > 0 {
		encoded, _ := json.Marshal(u) // plain data always encodes
		response.UnknownTags.Set(unprivilegedTag, encoded)
	}
}

// UnprivilegedIn returns what AddTo has put in a response, or nil.
func UnprivilegedIn(response *kmsg.DescribeQuorumResponse) (u Unprivileged) {
	response.UnknownTags.Each(func(tag uint32, encoded []byte) {
		if tag == unprivilegedTag && json.Unmarshal(encoded, &u) != nil {
			u = nil
		}
	})
	return u
}
