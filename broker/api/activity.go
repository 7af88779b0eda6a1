package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
)

// watchProduce reports to an open live view which client sends to which partition. It omits the
// brokers' own writes, such as dead letters.
func watchProduce(c *Context, in inbound) (Reply, bool) {
	request, isProduce := in.request.(*kmsg.ProduceRequest)
	if !isProduce || !c.handlers.Activity.Watched() || c.claimsInternal() {
		return Reply{}, false
	}
	image := c.handlers.Controller.Image()
	for i := range request.Topics {
		t := &request.Topics[i]
		topic, exists := image.Topic(t.Topic)
		if t.Topic == "" {
			topic, exists = image.TopicByID(t.TopicID)
		}
		if !exists {
			continue
		}
		for _, p := range t.Partitions {
			records := int32(1) // the old message formats have no count
			if batch, _, err := record.Split(p.Records); err == nil && batch.Magic() == 2 {
				records = batch.Count()
			}
			c.handlers.Activity.Produced(c.ClientID, topic.Name, p.Partition, records)
		}
	}
	return Reply{}, false
}

// watchThrottle tells an open live view which clients are throttled.
func watchThrottle(c *Context, reply Reply, _ replyPath) Reply {
	if c.handlers.Activity.Watched() {
		if ms := reply.throttleMs(); ms > 0 {
			c.handlers.Activity.Throttled(c.ClientID, ms)
		}
	}
	return reply
}
