package memory

// How a cache gives memory back when other shares grow.

// OnPressure names the function that brings a cache back within its pool's limit, which falls as other
// shares grow. It runs on a goroutine of its own, because the share that grows may hold any lock.
func (p *Pool) OnPressure(shrink func()) {
	if p != nil {
		p.shrink.Store(&shrink)
	}
}

// shrinkIfDue starts the function of OnPressure if the pool is over its limit, unless it is running.
func (p *Pool) shrinkIfDue() {
	shrink := p.shrink.Load()
	if shrink == nil || p.Used() <= p.Limit() {
		return
	}
	if running := p.shrinking.Swap(true); running {
		return
	}
	go func() {
		defer p.shrinking.Store(false)
		(*shrink)()
	}()
}
