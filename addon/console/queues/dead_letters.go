package queues

import (
	"sluice/addon/console/call"
	"sluice/addon/console/records"
	"sluice/addon/console/subjects"
	"sluice/client/queue"
)

type redrive struct {
	queueName
	selection
	Max int64 `json:"max,omitempty" doc:"Required without letters."`
}

func redriveAll(c *call.Call, q redrive) (queue.Progress, error) {
	if q.Letters != nil {
		return c.Queues().RedriveLetters(c, q.Queue, q.letters())
	}
	ends, err := q.Ends()
	if err != nil {
		return queue.Progress{}, err
	}
	if q.Max < 1 {
		return queue.Progress{}, call.BadRequest("max must be at least 1")
	}
	return c.Queues().Redrive(c, q.Queue, queue.RedriveOptions{Max: q.Max, Before: ends})
}

// deadLetter has pointers so that a missing parameter does not choose the first letter.
type deadLetter struct {
	queueName
	Partition *int32 `query:"partition" json:"-" doc:"Of the dead-letter topic. Required."`
	Offset    *int64 `query:"offset" json:"-" doc:"Required."`
}

func (q deadLetter) chosen() ([]queue.Letter, error) {
	if q.Partition == nil || q.Offset == nil {
		return nil, call.BadRequest("partition and offset are required")
	}
	return []queue.Letter{{Partition: *q.Partition, Offset: *q.Offset}}, nil
}

// original is a dead letter as it was before it died.
type original struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	records.RecordContent
}

func readOriginal(c *call.Call, q deadLetter) (original, error) {
	letters, err := q.chosen()
	if err != nil {
		return original{}, err
	}
	r, err := c.Queues().Original(c, q.Queue, letters[0])
	if err != nil {
		return original{}, err
	}
	return original{r.Topic, r.Partition, records.WholeRecord(subjects.Decoder(c, r.Topic).View(r)).RecordContent}, nil
}

func redriveLetter(c *call.Call, q deadLetter) (queue.Progress, error) {
	letters, err := q.chosen()
	if err != nil {
		return queue.Progress{}, err
	}
	return c.Queues().RedriveLetters(c, q.Queue, letters)
}

func purgeLetter(c *call.Call, q deadLetter) (call.Empty, error) {
	letters, err := q.chosen()
	if err != nil {
		return call.Empty{}, err
	}
	_, err = c.Queues().PurgeLetters(c, q.Queue, letters)
	return call.Empty{}, err
}
