package api

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/api/pipeline"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/queuewire"
	"sluice/replication/metadata"
)

// authorizeDeadLetters checks a change of a group's dead-letter topic. The brokers write the letters
// without ACLs, so anybody with a group could otherwise write to another queue's topic.
func (h *Handlers) authorizeDeadLetters(c *pipeline.Context, r *alteredResource) *metadata.Error {
	if r.Type != metadata.GroupResource {
		return nil
	}
	image := h.Controller.Image()
	for _, e := range r.edits {
		if e.name != queuewire.DeadLetterTopic || e.value == nil || *e.value == image.Configs(r.ConfigResource)[e.name] {
			continue
		}
		// The group's configs are parsed without the spaces and control characters around a value.
		topic := strings.TrimFunc(*e.value, func(c rune) bool { return c <= ' ' })
		if h.isOpenToDeadLetters(image, topic, r.Name) || c.May(acl.AlterConfigs, acl.Topic, topic) {
			continue
		}
		_, exists := image.Topic(topic)
		mayCreate := !exists && (c.May(acl.Create, acl.Topic, topic) || c.MayCluster(acl.Create))
		if mayCreate || c.Authorize(acl.Write, acl.Topic, topic) {
			continue
		}
		return &metadata.Error{Code: kerr.TopicAuthorizationFailed.Code, Message: fmt.Sprintf(
			"Topic %s belongs to another queue, or does not exist yet. You need WRITE on it, or its config %s must list this group.",
			topic, queuewire.DeadLetterSources)}
	}
	return nil
}

// isOpenToDeadLetters reports whether a group may name a topic without any right on it.
func (h *Handlers) isOpenToDeadLetters(image *metadata.Image, topic, group string) bool {
	if _, exists := image.Topic(topic); exists {
		// A topic without an owner takes the letters of every group once it enables them, as in Kafka.
		configs := image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: topic})
		return slices.Contains([]string{"", group}, configs[queuewire.Owner]) || h.Config().NamesDeadLetterSource(configs, group)
	}
	// Nobody can consent for a missing topic, which another queue may create later. With automatic
	// creation, however, the operator has given all unused names with the prefix to every group.
	policy := h.Config().Share()
	rest, prefixed := strings.CutPrefix(topic, policy.DeadLetterPrefix)
	return topic == "" || prefixed && (rest == group || policy.DeadLetterAutoCreate)
}
