package balance

import (
	"slices"

	"sluice/protocol/topicpartition"
)

// freeingMs is how long the files of a removed replica may remain: twice the default of
// file.delete.delay.ms.
const freeingMs = 120_000

// Memory carries from one reading of a cluster to the next what a single reading does not show: a
// disk that a replica has just left looks as full as before. Without it, replicas would go on leaving
// until the first ones' files are deleted. The zero value is ready to use.
type Memory struct {
	logs    map[diskID][]Log // at the last reading
	freeing []freed          // each for freeingMs
}

type diskID struct {
	broker int32
	path   string
}

type freed struct {
	disk           diskID
	bytes, untilMs int64
}

// Update notes the replicas that have left since the last reading, and sets FreeingBytes in c.
func (m *Memory) Update(c *Cluster, nowMs int64) {
	m.freeing = slices.DeleteFunc(m.freeing, func(f freed) bool { return f.untilMs <= nowMs })
	logs := map[diskID][]Log{}
	for _, b := range c.Brokers {
		for i := range b.Disks {
			d, id := &b.Disks[i], diskID{b.ID, b.Disks[i].Path}
			logs[id] = d.Logs
			if bytes := departedBytes(m.logs[id], d.Logs); bytes > 0 {
				m.freeing = append(m.freeing, freed{id, bytes, nowMs + freeingMs})
			}
			for _, f := range m.freeing {
				if f.disk == id {
					d.FreeingBytes += f.bytes
				}
			}
		}
	}
	m.logs = logs
}

func departedBytes(before, after []Log) (bytes int64) {
	stays := make(map[topicpartition.Name]bool, len(after))
	for _, log := range after {
		stays[log.ID] = true
	}
	for _, log := range before {
		if !stays[log.ID] {
			bytes += log.Bytes
		}
	}
	return bytes
}
