package api

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest/apitest"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/queuewire"
	"sluice/replication/metadata"
)

func TestCreateTopics_WithConfigsChangesAllOrNothing(t *testing.T) {
	type with = queuewire.WithConfigs
	type request = kmsg.CreateTopicsRequest
	// want has the error codes, the echo, and the numbers of new topics and of the group's configs.
	for name, c := range map[string]struct {
		change func(*request, *with)
		want   string
	}{
		"all":                  {func(*request, *with) {}, "[0 0] true 2 1"},
		"a validation":         {func(r *request, _ *with) { r.ValidateOnly = true }, "[0 0] true 0 0"},
		"an invalid topic":     {func(r *request, _ *with) { r.Topics[1].NumPartitions = 0 }, "[55 37] false 0 0"},
		"a denied topic":       {func(r *request, _ *with) { r.Topics[1].Topic = "z" }, "[55 29] false 0 0"},
		"a denied group":       {func(_ *request, w *with) { w.Group = []byte("other") }, "[30 30] false 0 0"},
		"denied dead letters":  {func(_ *request, w *with) { w.Configs[queuewire.DeadLetterTopic] = []byte("dlq.z") }, "[29 29] false 0 0"},
		"an invalid config":    {func(_ *request, w *with) { w.Configs[queuewire.DelayMs] = []byte("soon") }, "[40 40] false 0 0"},
		"another value before": {func(_ *request, w *with) { w.Expect = w.Configs }, "[95 95] false 0 0"},
		"a long name":          {func(_ *request, w *with) { w.Group = make([]byte, 1<<15) }, "[42 42] false 0 0"},
		"many configs": {func(_ *request, w *with) {
			for i := range queuewire.MaxConfigs {
				w.Configs[fmt.Sprint(i)] = nil
			}
		}, "[42 42] false 0 0"},
	} {
		h := securedHandlers(t, acl.AlterConfigs.On(acl.Group, "q"), acl.Create.On(acl.Topic, "x"), acl.Create.On(acl.Topic, "y"))
		before := h.Controller.Image().TopicCount()
		r := apitest.CreateTopics(apitest.TopicRequest("x", 1, 1), apitest.TopicRequest("y", 1, 1))
		w := with{Topics: 2, Group: []byte("q"), Configs: map[string][]byte{queuewire.Enable: []byte("true")}}
		c.change(r, &w)
		queuewire.Put(&r.UnknownTags, w)
		response := apitest.Ask[*kmsg.CreateTopicsResponse](apitest.ServeOn(t, h, "PLAINTEXT")(), r)
		image := h.Controller.Image()
		got := fmt.Sprint([]int16{response.Topics[0].ErrorCode, response.Topics[1].ErrorCode},
			queuewire.Get[queuewire.ConfigsIncluded](&response.UnknownTags) != nil, image.TopicCount()-before,
			len(image.Configs(metadata.ConfigResource{Type: metadata.GroupResource, Name: string(w.Group)})))
		if got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
