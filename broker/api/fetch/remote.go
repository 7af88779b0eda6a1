package fetch

// A fetch never blocks on tiered storage. A partition whose records are being downloaded returns none,
// and the end of the download wakes the fetch like an append.

// awaitsRemote reports whether the fetch has no records only because they are being downloaded.
func (f *fetchCall) awaitsRemote() bool { return f.loading && f.bytes == 0 && !f.respondNow }

// extendForRemote makes such a fetch wait for remote.fetch.max.wait.ms, even if it asked for no wait. As
// in Kafka, a client cannot tell from a fetch that its records are remote.
func (f *fetchCall) extendForRemote() {
	if f.awaitsRemote() {
		f.minBytes = max(f.minBytes, 1)
		f.request.MaxWaitMillis = max(f.request.MaxWaitMillis, f.handler.Config().RemoteFetchMaxWaitMs())
	}
}
