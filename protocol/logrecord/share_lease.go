package logrecord

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ShareLease is a saved lock on one record. Apache Kafka saves no locks, and ignores the tagged field
// that holds them in the state records and in the state RPCs.
type ShareLease struct {
	Offset     int64
	Deliveries int16 // including this one
	Holder     int64
	UntilMs    int64 // Unix time
}

// ShareLeaseBytes is the encoded size of a ShareLease.
const ShareLeaseBytes = 26

// shareLeasesTag is "SLL", far above the tags that Kafka assigns.
const shareLeasesTag = 0x534c4c

func taggedLeases(leases *[]ShareLease) tagged {
	return tagged{tag: shareLeasesTag, name: "Leases", set: len(*leases) > 0, code: func(c *coder) { codeLeases(c, leases) }}
}

func codeLeases(c *coder, leases *[]ShareLease) {
	codeList(c, leases, false, ShareLeaseBytes, func(l *ShareLease) {
		c.int64(&l.Offset)
		c.int16(&l.Deliveries)
		c.int64(&l.Holder)
		c.int64(&l.UntilMs)
	})
}

// PutShareLeases adds leases, if there are any, to a partition of a state RPC.
func PutShareLeases(tags *kmsg.Tags, leases []ShareLease) {
	if len(leases) == 0 {
		return
	}
	c := coder{writing: true}
	codeLeases(&c, &leases)
	tags.Set(shareLeasesTag, c.dst)
}

// GetShareLeases is the inverse of PutShareLeases. It returns nil for a malformed field.
func GetShareLeases(tags *kmsg.Tags) (leases []ShareLease) {
	tags.Each(func(tag uint32, value []byte) {
		if tag != shareLeasesTag {
			return
		}
		c := coder{r: kbin.Reader{Src: value}}
		codeLeases(&c, &leases)
		if c.complete() != nil {
			leases = nil
		}
	})
	return leases
}
