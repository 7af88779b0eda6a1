package metrics

import (
	"strconv"
	"time"
	"unicode/utf8"
)

// State holds the sources that are read at scrape time. Each may be nil, and may be called
// concurrently.
type State struct {
	Ready       func() error // nil while a produce would succeed
	Directories func(yield func(Directory) bool)
	Partitions  func(yield func(Partition) bool) // those with a replica on this broker
	Groups      func(yield func(Group) bool)     // those this broker coordinates
	Lags        func(yield func(Lag) bool)       // committed offsets of those groups
	Quorum      func() Quorum
	Disks       func() Disks
	Cleaner     func() Cleaner
	Scrubber    func() Scrubber
	Share       func() Share
	Tiered      func() Tiered
	Balancer    func() *Balancer // nil while balancing is off
	Replication func() Replication
	Services    func(yield func(Service) bool) // the background services that this node runs
	Mirrors     func(yield func(Mirror) bool)
	Findings    func() *Findings // nil unless this broker has evaluated them
	// Refusals yields the recent refusals with their counts.
	Refusals func(yield func(Refusal, int64) bool)
	// Certificates yields the stores of the listeners that use TLS.
	Certificates func(yield func(CertificateStore) bool)
	// TransactionalIDs counts the IDs that this broker coordinates, by transaction state.
	TransactionalIDs func(yield func(state string, ids int) bool)
	// Rebalances counts the rebalances since the start, by group type.
	Rebalances func(yield func(groupType string, n int64) bool)
	// Loads yields each coordinator's load statistics.
	Loads func(yield func(coordinator string, l Loads) bool)
}

// Service is the state of a background service.
type Service struct {
	Name      string
	FailingMs int64 // 0 if its last step succeeded
}

// Loads summarizes a coordinator's partition loads since the start.
type Loads struct {
	Partitions     int64
	Total, Slowest time.Duration
}

// Directory is one log directory.
type Directory struct {
	Path          string
	Offline, Full bool
	FreeBytes     int64 // -1 where unknown
}

// Partition is one replica on this broker.
type Partition struct {
	Topic           string
	Partition       int32
	SizeBytes       int64
	LogStartOffset  int64
	LogEndOffset    int64 // exclusive
	HighWatermark   int64 // exclusive
	LastStable      int64 // last stable offset, exclusive; leader only
	LateTransaction bool  // has a hanging transaction; leader only
	Leader          bool
	UnderReplicated bool // known to the leader only
	UnderMinISR     bool // the ISR is smaller than min.insync.replicas
}

// Replication summarizes this broker's leaders and followers.
type Replication struct {
	ISRShrinks, ISRExpands, ISRFailures                     int64 // since the start
	FailedPartitions                                        int64 // not fetched any more
	MaxLag                                                  int64 // records
	IncompleteReplicas                                      int64 // known to lack records
	CommittedTruncations                                    int64 // below the high watermark, since the start
	Producers                                               int64 // once for each replica that remembers one
	ProducersForgotten, ProducerSearches, UnverifiedBatches int64 // since the start
}

// Cleaner is the progress of log compaction.
type Cleaner struct {
	DirtiestRatio           float64        // 0 to 1
	LastRunMs               int64          // since 1970
	Uncleanable             map[string]int // partitions by log directory
	Logs                    int64          // compactions since the start
	ReadBytes, WrittenBytes int64
	RemovedRecords          int64
}

// Group is one group.
type Group struct {
	Group, State string
	Members      int
	Type         string
}

// Lag is how far a group is behind in one partition.
type Lag struct {
	Group, Topic string
	Partition    int32
	Records      int64
	Unknown      bool // the high watermark is unavailable, so Records is meaningless
	Committed    int64
	// AgeMs is the age of the oldest record that the group has not committed, or 0 if there is none.
	// It is meaningless without HasAge.
	AgeMs  int64
	HasAge bool
	// StuckMs is the time since the offset last moved, or 0 if the group has no members.
	StuckMs int64
}

// stallMs is how long a group must leave records unread to count as stalled.
const stallMs = 5 * 60_000

func (l Lag) stalled() bool {
	behind := !l.Unknown && l.Records > 1 // a single offset may be a commit marker
	// After a quiet period, the offset is old although the first new record has only just arrived.
	justArrived := l.HasAge && l.AgeMs < stallMs
	return behind && l.StuckMs >= stallMs && !justArrived
}

// SetState replaces the sources that scrapes read.
func (b *Broker) SetState(s State) { b.state.Store(&s) }

// collect writes all metrics of the table. It flushes after each subject, so that the page holds
// the series of only one at a time.
func (b *Broker) collect(emit *page) {
	emit.send(buildInfo, 1, b.version)
	b.collectTopics(emit)
	emit.flush()
	b.listeners.Range(func(key, counts any) bool {
		l, name := counts.(*listener), key.(string)
		emit.send(connections, float64(l.open.Load()), name)
		emit.send(connectionsOpened, float64(l.opened.Load()), name)
		emit.send(connectionsRefused, float64(l.refused.Load()), name)
		return true
	})
	b.collectRequests(emit)
	b.collectQuotas(emit)
	b.collectMemory(emit)
	b.collectHTTP(emit)
	b.collectSyncs(emit)
	if state := b.state.Load(); state != nil {
		state.collect(emit)
	}
	emit.collectSummed()
	emit.flush()
}

func (b *Broker) collectTopics(emit *page) {
	b.deleted.Lock()
	defer b.deleted.Unlock()
	for name, recorder := range b.topics.Range {
		recorder.(*Topic).collect(emit, name.(string))
	}
	// Without them the sums would fall, which Prometheus takes for a restart.
	if emit.isSummed(topicBytesIn) {
		b.deleted.collect(emit, "")
	}
}

func (t *Topic) collect(emit *page, name string) {
	for row, counter := range t.counters {
		emit.send(row, float64(counter.Load()), name)
	}
}

func (s *State) collect(emit *page) {
	if s.Ready != nil {
		emit.send(ready, boolean(s.Ready() == nil))
	}
	if s.Disks != nil {
		disks := s.Disks()
		disks.collect(emit)
		if disks.Blocked {
			return
		}
	}
	if s.Directories != nil {
		for d := range s.Directories {
			emit.send(logDirOffline, boolean(d.Offline), label(d.Path))
			emit.send(logDirFull, boolean(d.Full), label(d.Path))
			if d.FreeBytes >= 0 {
				emit.send(logDirFree, float64(d.FreeBytes), label(d.Path))
			}
		}
	}
	if s.Partitions != nil {
		late := 0
		for p := range s.Partitions {
			partition := strconv.Itoa(int(p.Partition))
			emit.send(logSize, float64(p.SizeBytes), partition, p.Topic)
			emit.send(logStartOffset, float64(p.LogStartOffset), partition, p.Topic)
			emit.send(logEndOffset, float64(p.LogEndOffset), partition, p.Topic)
			emit.send(highWatermark, float64(p.HighWatermark), partition, p.Topic)
			emit.send(partitionIsLeader, boolean(p.Leader), partition, p.Topic)
			emit.send(partitionUnderReplicated, boolean(p.UnderReplicated), partition, p.Topic)
			emit.send(partitionUnderMinISR, boolean(p.UnderMinISR), partition, p.Topic)
			if p.Leader {
				emit.send(lastStableOffsetLag, float64(max(p.HighWatermark-p.LastStable, 0)), partition, p.Topic)
			}
			if p.LateTransaction {
				late++
			}
		}
		emit.send(lateTransactions, float64(late))
		emit.flush()
	}
	if s.Replication != nil {
		r := s.Replication()
		emit.send(incompleteReplicas, float64(r.IncompleteReplicas))
		emit.send(committedTruncations, float64(r.CommittedTruncations))
		emit.send(producers, float64(r.Producers))
		emit.send(producersForgotten, float64(r.ProducersForgotten))
		emit.send(producerSearches, float64(r.ProducerSearches))
		emit.send(unverifiedBatches, float64(r.UnverifiedBatches))
		emit.send(isrShrinks, float64(r.ISRShrinks))
		emit.send(isrExpands, float64(r.ISRExpands))
		emit.send(isrFailures, float64(r.ISRFailures))
		emit.send(fetcherFailed, float64(r.FailedPartitions))
		emit.send(fetcherMaxLag, float64(r.MaxLag))
	}
	if s.Quorum != nil {
		s.Quorum().collect(emit)
	}
	if s.Share != nil {
		s.Share().collect(emit)
		emit.flush()
	}
	if s.Scrubber != nil {
		s.Scrubber().collect(emit)
	}
	if s.Services != nil {
		for service := range s.Services {
			emit.send(serviceFailing, float64(service.FailingMs)/1000, service.Name)
		}
	}
	if s.Findings != nil {
		s.Findings().collect(emit)
	}
	if s.Refusals != nil {
		for r, count := range s.Refusals {
			emit.send(recentRefusals, float64(count), r.Kind, r.ClientID, r.Topic, r.Error, r.Setting)
		}
	}
	if s.Certificates != nil {
		for c := range s.Certificates {
			emit.send(certificateExpiry, float64(c.ExpiryMs)/1000, c.Listener, c.Store)
		}
	}
	if s.Mirrors != nil {
		for m := range s.Mirrors {
			m.collect(emit)
		}
		emit.flush()
	}
	if s.Balancer != nil {
		s.Balancer().collect(emit)
	}
	if s.Tiered != nil {
		s.Tiered().collect(emit)
		emit.flush()
	}
	if s.Cleaner != nil {
		c := s.Cleaner()
		emit.send(cleanerDirtiest, c.DirtiestRatio)
		emit.send(cleanerLastRun, float64(c.LastRunMs)/1000)
		for dir, n := range c.Uncleanable {
			emit.send(cleanerUncleanable, float64(n), label(dir))
		}
		emit.send(cleanerLogs, float64(c.Logs))
		emit.send(cleanerRead, float64(c.ReadBytes))
		emit.send(cleanerWritten, float64(c.WrittenBytes))
		emit.send(cleanerRemoved, float64(c.RemovedRecords))
	}
	if s.TransactionalIDs != nil {
		for state, ids := range s.TransactionalIDs {
			emit.send(transactionalIDs, float64(ids), state)
		}
	}
	if s.Loads != nil {
		for coordinator, l := range s.Loads {
			emit.send(coordinatorLoads, float64(l.Partitions), coordinator)
			emit.send(coordinatorLoadTime, l.Total.Seconds(), coordinator)
			emit.send(coordinatorLoadMax, l.Slowest.Seconds(), coordinator)
		}
	}
	if s.Groups != nil {
		counts := map[Group]int{}
		for g := range s.Groups {
			emit.send(groupMembers, float64(g.Members), label(g.Group), g.State)
			counts[Group{State: g.State, Type: g.Type}]++
		}
		for g, n := range counts {
			emit.send(groupCount, float64(n), g.State, g.Type)
		}
		emit.flush()
	}
	if s.Rebalances != nil {
		for groupType, n := range s.Rebalances {
			emit.send(groupRebalances, float64(n), groupType)
		}
	}
	if s.Lags != nil && emit.err == nil { // no peer is asked for a caller who has gone
		s.collectLags(emit)
	}
}

func (s *State) collectLags(emit *page) {
	withoutAge := 0
	for l := range s.Lags {
		labels := []string{label(l.Group), strconv.Itoa(int(l.Partition)), l.Topic}
		emit.send(groupCommitted, float64(l.Committed), labels...)
		if !l.Unknown {
			emit.send(groupLag, float64(max(l.Records, 0)), labels...)
		}
		if l.HasAge {
			emit.send(groupLagSeconds, float64(l.AgeMs)/1000, labels...)
		} else {
			withoutAge++
		}
		if l.stalled() {
			emit.send(groupStalled, 1, labels...)
		}
	}
	emit.send(groupLagUnknown, float64(withoutAge))
}

// label escapes a client-supplied name that is not valid UTF-8, which Prometheus requires.
func label(name string) string {
	if utf8.ValidString(name) {
		return name
	}
	return strconv.QuoteToASCII(name)
}

func boolean(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
