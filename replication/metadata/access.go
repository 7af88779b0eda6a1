package metadata

import (
	"sluice/protocol/logrecord"
	"sluice/replication/internal/btree"
)

// AccessVersion is a comparable token. Images with equal tokens have the same ACLs and broker
// registrations.
type AccessVersion struct {
	acls    btree.Map[uuidKey, *logrecord.AccessControlEntryRecord]
	brokers btree.Map[BrokerID, *Broker]
}

// AccessVersion returns the image's token. A change of a tree always replaces its root.
func (i *Image) AccessVersion() AccessVersion {
	return AccessVersion{acls: i.security.acls, brokers: i.brokers}
}
