package console

import (
	"net/http"
	"slices"

	"sluice/broker/web"
	"sluice/protocol/ext/owntopic"
)

// refuseManaged keeps the console from changing the records or partitions of an internal topic, even
// an unprotected one: a slip would lose every group, queue or schema.
func refuseManaged(topic string) error {
	if owntopic.Is(topic) {
		return web.Errorf(http.StatusForbidden, "The brokers keep their own state in %s, so the console does not change it.", topic)
	}
	return nil
}

// dependents is what uses a topic, as far as the user may see.
type dependents struct {
	Groups      []dependentGroup `json:"groups"`
	Queues      []string         `json:"queues" doc:"That take their records from the topic."`
	DeadLetters []string         `json:"dead_letters" doc:"The queues that write their dead letters to it."`
	Unreachable []int32          `json:"unreachable"`
}

type dependentGroup struct {
	Name    string `json:"name"`
	Members int    `json:"members"`
	Lag     int64  `json:"lag,string" doc:"In the topic."`
}

func (c *call) topicDependents(q topicName) (d dependents, err error) {
	if _, err := c.topicMetadata(q.Topic); err != nil {
		return d, err
	}
	c.patient = true // the user is about to rely on the list
	queues, err := c.listQueues(paging{})
	if err != nil {
		return d, err
	}
	for _, queue := range queues.Queues {
		if slices.Contains(queue.Topics, q.Topic) {
			d.Queues = append(d.Queues, queue.Name)
		}
		if queue.DeadLetterTopic == q.Topic {
			d.DeadLetters = append(d.DeadLetters, queue.Name)
		}
	}
	list := c.readersOf(q.Topic)
	for _, g := range list.Groups {
		if !slices.Contains(d.Queues, g.Name) && !slices.Contains(d.DeadLetters, g.RedriveOf) {
			d.Groups = append(d.Groups, dependentGroup{g.Name, g.Members, g.Lag})
		}
	}
	d.Unreachable = union(queues.Unreachable, list.Unreachable)
	return d, nil
}
