package sqs

import "sync"

// changes holds the queues that this node is changing. Only other nodes can conflict with such a change.
type changes struct {
	mu    sync.Mutex
	ended map[string]chan struct{} // by queue; closed and removed when its change ends
}

// begin starts a change, or returns a channel that closes when the one in progress ends.
func (c *changes) begin(queue string) (busy <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ended := c.ended[queue]; ended != nil {
		return ended
	}
	if c.ended == nil {
		c.ended = map[string]chan struct{}{}
	}
	c.ended[queue] = make(chan struct{})
	return nil
}

func (c *changes) end(queue string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.ended[queue])
	delete(c.ended, queue)
}

// exclusively runs a change to a queue, while this node runs no other to that queue.
func (c *call) exclusively(queue string, change func() error) error {
	for {
		busy := c.changing.begin(queue)
		if busy == nil {
			break
		}
		select {
		case <-busy:
		case <-c.ctx.Done():
			return c.ctx.Err()
		}
	}
	defer c.changing.end(queue)
	return change()
}
