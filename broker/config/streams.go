package config

// StreamsGroup is the effective configuration of one streams group (KIP-1071).
type StreamsGroup struct {
	SessionTimeoutMs        int32
	HeartbeatIntervalMs     int32
	AssignmentIntervalMs    int32
	InitialRebalanceDelayMs int32
	TaskOffsetIntervalMs    int32
	AcceptableRecoveryLag   int64
	StandbyReplicas         int
	RackAwareTags           []string
	MaxSize                 int
	KeepDescriptions        bool
}

// StreamsGroup combines a group's own configs with the broker's.
func (b *Broker) StreamsGroup(overrides map[string]string) StreamsGroup {
	unbounded := func(key string) value {
		row := groupTable.byName[key]
		if text, set := overrides[key]; set {
			if v, invalid := row.parse(text); invalid == nil {
				return v
			}
		}
		return b.inherited(row)
	}
	return StreamsGroup{
		SessionTimeoutMs:        b.groupInt32("streams.session.timeout.ms", overrides),
		HeartbeatIntervalMs:     b.groupInt32("streams.heartbeat.interval.ms", overrides),
		AssignmentIntervalMs:    b.groupInt32("streams.assignment.interval.ms", overrides),
		InitialRebalanceDelayMs: b.groupInt32("streams.initial.rebalance.delay.ms", overrides),
		TaskOffsetIntervalMs:    b.groupInt32("streams.task.offset.interval.ms", overrides),
		AcceptableRecoveryLag:   unbounded("streams.acceptable.recovery.lag").number,
		StandbyReplicas:         int(b.groupInt32("streams.num.standby.replicas", overrides)),
		RackAwareTags:           unbounded("streams.rack.aware.assignment.tags").list,
		MaxSize:                 b.values.int("group.streams.max.size"),
		KeepDescriptions:        b.values.text("group.streams.topology.description.plugin.class") != "",
	}
}
