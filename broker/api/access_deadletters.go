package api

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/internal/auth/acl"
	"sluice/internal/contract/queuewire"
	"sluice/replication/metadata"
)

// authorizeDeadLetters checks a change that sends a group's dead letters to another queue's topic. The
// brokers write them without ACLs, so anybody with a group could otherwise write to that topic. A topic
// without an owner takes the letters of every group once it enables them, as in Kafka.
func (h *Handlers) authorizeDeadLetters(c *Context, r *alteredResource) *metadata.Error {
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
		target := image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: topic})
		consents := slices.Contains([]string{"", r.Name}, target[queuewire.Owner]) || h.Config().NamesDeadLetterSource(target, r.Name)
		if consents || c.may(acl.AlterConfigs, acl.Topic, topic) || c.authorize(acl.Write, acl.Topic, topic) {
			continue
		}
		return &metadata.Error{Code: kerr.TopicAuthorizationFailed.Code, Message: fmt.Sprintf(
			"Topic %s belongs to another queue. You need WRITE on it, or its config %s must list this group.", topic, queuewire.DeadLetterSources)}
	}
	return nil
}
