package topics

import (
	"slices"

	"sluice/addon/console/call"
	"sluice/addon/console/groups"
	"sluice/addon/console/queues"
)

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

func topicDependents(c *call.Call, q call.TopicName) (d dependents, err error) {
	if _, err := c.TopicMetadata(q.Topic); err != nil {
		return d, err
	}
	c.Patient = true // the user is about to rely on the list
	queues, err := queues.ListQueues(c, call.Paging{})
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
	list := groups.ReadersOf(c, q.Topic)
	for _, g := range list.Groups {
		if !slices.Contains(d.Queues, g.Name) && !slices.Contains(d.DeadLetters, g.RedriveOf) {
			d.Groups = append(d.Groups, dependentGroup{g.Name, g.Members, g.Lag})
		}
	}
	d.Unreachable = call.Union(queues.Unreachable, list.Unreachable)
	return d, nil
}
