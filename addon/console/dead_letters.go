package console

import "sluice/addon/queue"

type redrive struct {
	queueName
	selection
	Max int64 `json:"max,omitempty" doc:"Required without letters."`
}

func (c *call) redrive(q redrive) (queue.Progress, error) {
	if q.Letters != nil {
		return c.queues().RedriveLetters(c, q.Queue, q.letters())
	}
	ends, err := q.ends()
	if err != nil {
		return queue.Progress{}, err
	}
	if q.Max < 1 {
		return queue.Progress{}, badRequest("max must be at least 1")
	}
	return c.queues().Redrive(c, q.Queue, queue.RedriveOptions{Max: q.Max, Before: ends})
}

// deadLetter has pointers so that a missing parameter does not choose the first letter.
type deadLetter struct {
	queueName
	Partition *int32 `query:"partition" json:"-" doc:"Of the dead-letter topic. Required."`
	Offset    *int64 `query:"offset" json:"-" doc:"Required."`
}

func (q deadLetter) chosen() ([]queue.Letter, error) {
	if q.Partition == nil || q.Offset == nil {
		return nil, badRequest("partition and offset are required")
	}
	return []queue.Letter{{Partition: *q.Partition, Offset: *q.Offset}}, nil
}

// original is a dead letter as it was before it died.
type original struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	recordContent
}

func (c *call) readOriginal(q deadLetter) (original, error) {
	letters, err := q.chosen()
	if err != nil {
		return original{}, err
	}
	r, err := c.queues().Original(c, q.Queue, letters[0])
	if err != nil {
		return original{}, err
	}
	return original{r.Topic, r.Partition, wholeRecord(c.decoder(r.Topic).View(r)).recordContent}, nil
}

func (c *call) redriveLetter(q deadLetter) (queue.Progress, error) {
	letters, err := q.chosen()
	if err != nil {
		return queue.Progress{}, err
	}
	return c.queues().RedriveLetters(c, q.Queue, letters)
}

func (c *call) purgeLetter(q deadLetter) (empty, error) {
	letters, err := q.chosen()
	if err != nil {
		return empty{}, err
	}
	_, err = c.queues().PurgeLetters(c, q.Queue, letters)
	return empty{}, err
}
