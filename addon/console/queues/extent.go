package queues

// A bulk action takes the positions that its dialog was based on, so that it spares whatever has
// arrived since.

import (
	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/addon/console/call"
	"sluice/client/queue"
)

type Position struct {
	call.TopicPartition
	Offset int64 `json:"offset,string"`
}

type Bounded struct {
	Before []Position `json:"before,omitempty" doc:"If given, only the records before these offsets, and none of other partitions."`
}

// Ends returns nil for no bound.
func (b Bounded) Ends() (kadm.Offsets, error) {
	if b.Before == nil {
		return nil, nil
	}
	ends := kadm.Offsets{}
	for _, p := range b.Before {
		if p.Offset < 0 {
			return nil, call.BadRequest("The end of partition %d is not known.", p.Partition)
		}
		ends.AddOffset(p.Topic, p.Partition, p.Offset, -1)
	}
	return ends, nil
}

// selection names the records of a queue's bulk action.
type selection struct {
	Bounded
	Letters []Position `json:"letters,omitempty" doc:"If given, only these dead letters."`
}

func (s selection) letters() (letters []queue.Letter) {
	for _, p := range s.Letters {
		letters = append(letters, queue.Letter{Partition: p.Partition, Offset: p.Offset})
	}
	return letters
}

type extent struct {
	Records int64      `json:"records,string"`
	Before  []Position `json:"before" doc:"For the purge or the redrive."`
}

func queueExtent(c *call.Call, q queueSide) (extent, error) {
	e, err := c.Queues().Extent(c, q.Queue, q.Dead)
	shown := extent{Records: e.Records}
	for _, end := range e.Ends.Sorted() {
		shown.Before = append(shown.Before, Position{call.TopicPartition{Topic: end.Topic, Partition: end.Partition}, end.At})
	}
	return shown, err
}
