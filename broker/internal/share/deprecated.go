package share

// Attend is Preload. The name was released, because api.Deps exposes a Leader.
//
// Deprecated: Use Preload.
func (l *Leader) Attend(groupID string, id ID) error { return l.Preload(groupID, id) }
