package metadata

// AccessVersion is a comparable token. Images with equal tokens have the same ACLs and broker
// registrations.
type AccessVersion struct{ acls, brokers any }

// AccessVersion returns the image's token. A change of a tree always replaces its root.
func (i *Image) AccessVersion() AccessVersion {
	return AccessVersion{acls: i.security.acls.root, brokers: i.brokers.root}
}
