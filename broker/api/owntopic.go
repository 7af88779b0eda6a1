package api

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/internal/contract/owntopic"
	"sluice/replication/metadata"
)

// adminClient is the client id with which Kafka's own tools may write to internal topics.
const adminClient = "__admin_client"

// checkOwnTopic decides on a Produce to one of the cluster's own topics.
func (p *produceCall) checkOwnTopic(name string) error {
	c, topic := p.context, owntopic.Find(name)
	switch {
	case topic.Sealed:
		return &messageError{kerr.InvalidTopicException, "Only the brokers write to the topic " + name + "."}
	case c.ClientID == adminClient:
		return nil
	case topic.Coordinated:
		return kerr.InvalidTopicException
	case c.origin&ownOrigins != 0 && !c.forUser, topic.TakesWritesFrom(c.ClientID):
		return nil
	}
	if err := owntopic.Check(name, p.handlers.topicOverrides(name), "take a client's records"); err != nil {
		return &messageError{kerr.InvalidTopicException, err.Error()}
	}
	return nil
}

func (h *Handlers) topicOverrides(name string) map[string]string {
	return h.Controller.Image().Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: name})
}
