package group

// writeRetryMs is the delay before the machine retries a write of its own that the log refused.
const writeRetryMs = 1_000

// memberTimeouts are the timers that each remove a member from a consumer group.
type memberTimeouts struct {
	session    timer
	revoke     timer // the member has not confirmed a revocation
	join, sync timer // a classic member has not sent JoinGroup or SyncGroup
}

func (t *memberTimeouts) all() []*timer { return []*timer{&t.session, &t.revoke, &t.join, &t.sync} }

// timeoutsOf returns a member's timers, which it creates on first use.
func (o *op) timeoutsOf(g *consumerGroup, id string) *memberTimeouts {
	if t := g.timeouts[id]; t != nil {
		return t
	}
	fenceOn := func(t *timer, event string) {
		t.Value = func(o *op) {
			o.timers.Schedule(t, o.nowMs+writeRetryMs) // remains only if the removal is rolled back
			o.fenceMembers(g, cause{event: event, memberID: id}, id)
		}
	}
	t := &memberTimeouts{}
	fenceOn(&t.session, sessionTimedOut)
	fenceOn(&t.revoke, revocationTimedOut)
	fenceOn(&t.join, joinTimedOut)
	fenceOn(&t.sync, syncTimedOut)
	g.timeouts[id] = t
	o.onRollback(func() {
		for _, started := range t.all() {
			o.timers.Cancel(started)
		}
		delete(g.timeouts, id)
	})
	return t
}

func (o *op) dropTimeouts(g *consumerGroup, id string) {
	timeouts := o.timeoutsOf(g, id)
	for _, t := range timeouts.all() {
		o.stopTimer(t)
	}
	delete(g.timeouts, id)
	o.onRollback(func() { g.timeouts[id] = timeouts })
}

// renewSession is not rolled back: the member is alive even if the log refuses its changes.
func (o *op) renewSession(g *consumerGroup, id string, timeoutMs int32) {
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

func (g *consumerGroup) allTimers() []*timer {
	timers := []*timer{&g.regexRefresh.backoff}
	for _, id := range sortedKeys(g.timeouts) {
		timers = append(timers, g.timeouts[id].all()...)
	}
	return timers
}
