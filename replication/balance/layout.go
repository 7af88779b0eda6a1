package balance

import (
	"cmp"
	"slices"

	"sluice/protocol/topicpartition"
)

// layout is the assignment that a plan has reached, with the sums that its steps compare. It starts
// as the cluster will be once the moves in progress are complete.
type layout struct {
	brokers      []*broker    // by ID, including those that are not registered
	partitions   []*partition // by topic and index
	pendingBytes int64        // what the moves in progress have yet to copy
}

type broker struct {
	Broker
	registered bool
	disks      []*disk
	holds      holdings // kept by partition.place, like the following three
	bytes      int64
	replicas   counts
	leaders    counts // preferred ones
	incoming   int    // the weight of the copies to this broker that are in progress or planned
	// planned counts the copies that this plan adds, and plannedBytes is their size.
	planned      int
	plannedBytes int64
}

// holdings are partitions in the order of their arrival, which breaks ties between moves. A removal
// takes constant time, or draining a broker would be quadratic.
type holdings struct {
	arrived []*partition       // nil where one has left
	index   map[*partition]int // in arrived
}

func (h *holdings) add(p *partition) {
	if h.index == nil {
		h.index = map[*partition]int{}
	}
	h.index[p] = len(h.arrived)
	h.arrived = append(h.arrived, p)
}

func (h *holdings) remove(p *partition) {
	h.arrived[h.index[p]] = nil
	delete(h.index, p)
}

func (h *holdings) all(yield func(*partition) bool) {
	for _, p := range h.arrived {
		if p != nil && !yield(p) {
			return
		}
	}
}

// counts counts by topic and in total.
type counts struct {
	ofTopic map[string]int
	all     int
}

func (c *counts) add(topic string, n int) {
	if c.ofTopic == nil {
		c.ofTopic = map[string]int{}
	}
	c.ofTopic[topic] += n
	c.all += n
}

// gaps returns how many more c has than other, of the topic and in total. Moving one from c to other
// evens them out if the gap is above 1.
func (c *counts) gaps(other *counts, topic string) (ofTopic, all int) {
	return c.ofTopic[topic] - other.ofTopic[topic], c.all - other.all
}

type disk struct {
	Disk
	logs int // includes those that are yet to arrive, and those that leave only after their copy
	// usedBytes includes what is yet to arrive, and also leavingBytes: that space is free only later.
	usedBytes, leavingBytes int64
}

// percent returns a share of the disk in bytes.
func (d *disk) percent(n int) int64 { return int64(float64(d.TotalBytes) * float64(n) / 100) }

// fits reports whether the disk stays within a usage if it gets more bytes. One of unknown size does.
// Even at 100%, some space must remain for the records that are being produced.
func (d *disk) fits(bytes int64, percent int) bool {
	reserveBytes := min(d.percent(2), 1<<30)
	return d.TotalBytes <= 0 || d.usedBytes+bytes <= min(d.percent(percent), d.TotalBytes-reserveBytes)
}

type partition struct {
	Partition
	replicas []*broker // preferred leader first
	disks    []*disk   // of each of replicas; nil where unknown
	bytes    int64     // of the largest replica
	busy     bool      // a copy is in progress, or one between disks is planned
	move     *Move     // set by the first step that changes the partition
}

func (p *partition) ids() []int32 {
	ids := make([]int32, len(p.replicas))
	for i, b := range p.replicas {
		ids[i] = b.ID
	}
	return ids
}

// rackChange returns by how much the replicas that share a rack with another become more if to takes
// the place at, which may be the one after the last.
func (p *partition) rackChange(at int, to *broker) int {
	shares := func(b *broker) int {
		for i, other := range p.replicas {
			if i != at && b.Rack != "" && other.Rack == b.Rack {
				return 1
			}
		}
		return 0
	}
	if at == len(p.replicas) {
		return shares(to)
	}
	return shares(to) - shares(p.replicas[at])
}

// place puts a replica at a place, which may be the one after the last, and removes the one there.
func (p *partition) place(at int, to *broker, d *disk) {
	if at == len(p.replicas) {
		p.replicas, p.disks = append(p.replicas, nil), append(p.disks, nil)
	} else {
		p.count(at, -1)
		from := p.replicas[at]
		from.holds.remove(p)
	}
	p.replicas[at] = to
	p.disks[at] = d
	p.count(at, 1)
	to.holds.add(p)
}

func (p *partition) count(at, n int) {
	b := p.replicas[at]
	b.bytes += int64(n) * p.bytes
	b.replicas.add(p.ID.Topic, n)
	if at == 0 {
		b.leaders.add(p.ID.Topic, n)
	}
}

// prefer makes a replica the preferred leader.
func (p *partition) prefer(at int) {
	p.replicas[0].leaders.add(p.ID.Topic, -1)
	p.replicas[at].leaders.add(p.ID.Topic, 1)
	p.replicas[0], p.replicas[at] = p.replicas[at], p.replicas[0]
	p.disks[0], p.disks[at] = p.disks[at], p.disks[0]
}

// nextDisk returns the disk on which the broker will create its next replica: the open one with the
// fewest. It returns nil if there is none.
func (b *broker) nextDisk() (next *disk) {
	for _, d := range b.disks {
		if !d.Cordoned && (next == nil || d.logs < next.logs) {
			next = d
		}
	}
	return next
}

// broker returns the broker with the ID, and adds it as Gone if it is not registered.
func (l *layout) broker(id int32) *broker {
	at, found := slices.BinarySearchFunc(l.brokers, id, func(b *broker, id int32) int { return cmp.Compare(b.ID, id) })
	if !found {
		l.brokers = slices.Insert(l.brokers, at, &broker{ID: id, State: Gone})
	}
	return l.brokers[at]
}

// stored is where a broker keeps a partition.
type stored struct {
	broker *broker
	disk   *disk
	Log
}

func newLayout(c Cluster) *layout {
	l := new(layout)
	logs := map[topicpartition.Name][]stored{}
	for _, described := range c.Brokers {
		b := l.broker(described.ID)
		b.Broker, b.registered = described, true
		for _, dir := range described.Disks {
			d := &disk{Disk: dir, logs: len(dir.Logs), usedBytes: dir.TotalBytes - dir.UsableBytes, leavingBytes: dir.FreeingBytes}
			b.disks = append(b.disks, d)
			for _, log := range dir.Logs {
				logs[log.ID] = append(logs[log.ID], stored{b, d, log})
			}
		}
	}
	for _, p := range c.Partitions {
		l.partitions = append(l.partitions, &partition{Partition: p, busy: p.Reassigning()})
	}
	slices.SortFunc(l.partitions, func(a, b *partition) int { return a.ID.Compare(b.ID) })
	for _, p := range l.partitions {
		l.load(p, logs[p.ID])
	}
	return l
}

// load places a partition's replicas, and books the space that its copies in progress will take and free.
func (l *layout) load(p *partition, logs []stored) {
	for _, log := range logs {
		p.bytes = max(p.bytes, log.Bytes)
	}
	find := func(b *broker, future bool) stored {
		if at := slices.IndexFunc(logs, func(s stored) bool { return s.broker == b && s.Future == future }); at >= 0 {
			return logs[at]
		}
		return stored{}
	}
	for _, id := range p.Replicas {
		b := l.broker(id)
		current, future := find(b, false), find(b, true)
		removing := slices.Contains(p.Removing, id)
		if current.disk != nil && (removing || future.disk != nil) {
			current.disk.leavingBytes += current.Bytes
		}
		if removing {
			continue
		}
		if future.disk != nil {
			current, p.busy = future, true
		}
		if future.disk != nil || slices.Contains(p.Adding, id) {
			b.incoming += p.weight()
			l.pendingBytes += p.bytes - current.Bytes
			if next := b.nextDisk(); current.disk == nil && next != nil {
				current.disk = next
				next.logs++
			}
			if current.disk != nil {
				current.disk.usedBytes += p.bytes - current.Bytes
			}
		}
		p.place(len(p.replicas), b, current.disk)
	}
}
