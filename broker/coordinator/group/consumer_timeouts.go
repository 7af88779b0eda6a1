package group

// writeRetryMs is the delay before the machine retries a write of its own that the log refused.
const writeRetryMs = 1_000

// timedGroup is a group whose members have memberTimeouts.
type timedGroup interface {
	timeoutTable() map[string]*memberTimeouts // by member ID
	// fence removes the member that why names and rebalances the others.
	fence(o *op, why cause)
}

func memberTimers(g timedGroup) (timers []*timer) {
	for _, id := range sortedKeys(g.timeoutTable()) {
		timers = append(timers, g.timeoutTable()[id].all()...)
	}
	return timers
}

// memberTimeouts are the timers that each remove a member from its group.
type memberTimeouts struct {
	session    timer
	revoke     timer // the member has not confirmed a revocation
	join, sync timer // a classic member has not sent JoinGroup or SyncGroup
}

func (t *memberTimeouts) all() []*timer { return []*timer{&t.session, &t.revoke, &t.join, &t.sync} }

// timeoutsOf returns a member's timers, which it creates on first use.
func (o *op) timeoutsOf(g timedGroup, id string) *memberTimeouts {
	if t := g.timeoutTable()[id]; t != nil {
		return t
	}
	fenceOn := func(t *timer, event string) {
		t.Value = func(o *op) {
			o.timers.Schedule(t, o.nowMs+writeRetryMs) // remains only if the removal is rolled back
			g.fence(o, cause{event: event, memberID: id})
		}
	}
	t := &memberTimeouts{}
	fenceOn(&t.session, sessionTimedOut)
	fenceOn(&t.revoke, revocationTimedOut)
	fenceOn(&t.join, joinTimedOut)
	fenceOn(&t.sync, syncTimedOut)
	g.timeoutTable()[id] = t
	o.onRollback(func() {
		for _, started := range t.all() {
			o.timers.Cancel(started)
		}
		delete(g.timeoutTable(), id)
	})
	return t
}

func (o *op) dropTimeouts(g timedGroup, id string) {
	timeouts := o.timeoutsOf(g, id)
	for _, t := range timeouts.all() {
		o.stopTimer(t)
	}
	delete(g.timeoutTable(), id)
	o.onRollback(func() { g.timeoutTable()[id] = timeouts })
}

// renewSession is not rolled back: the member is alive even if the log refuses its changes.
func (o *op) renewSession(g timedGroup, id string, timeoutMs int32) {
	o.timers.Schedule(&o.timeoutsOf(g, id).session, o.nowMs+int64(timeoutMs))
}

func (g *consumerGroup) resume(o *op) {
	sessionTimeoutMs := o.env.Consumer(g.id).SessionTimeoutMs
	for _, id := range sortedKeys(g.members) {
		m := g.members[id]
		if m.Classic != nil {
			o.renewSession(g, id, m.Classic.SessionTimeoutMs)
			continue
		}
		o.renewSession(g, id, sessionTimeoutMs)
		if len(m.revoking) > 0 {
			o.startTimer(&o.timeoutsOf(g, id).revoke, m.RebalanceTimeoutMs)
		}
	}
}

func (g *consumerGroup) allTimers() []*timer { return append(memberTimers(g), &g.regexRefresh.backoff) }

func (g *consumerGroup) timeoutTable() map[string]*memberTimeouts { return g.timeouts }

func (g *consumerGroup) fence(o *op, why cause) { o.fenceMembers(g, why, why.memberID) }
