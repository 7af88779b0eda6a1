package group

// The memory of an empty group, of each of its topics and of each offset, without their texts.
const (
	GroupBytes  = 1024
	TopicBytes  = 192
	OffsetBytes = 64
)

// Bytes estimates the memory of the groups and their offsets. MemberBytes has that of the members.
func (m *Machine) Bytes() int64 { return int64(len(m.groups))*GroupBytes + m.offsets.bytes }

// bytes is 0 for nil.
func (c *committedOffset) bytes() int64 {
	if c == nil {
		return 0
	}
	return OffsetBytes + int64(len(c.metadata))
}
