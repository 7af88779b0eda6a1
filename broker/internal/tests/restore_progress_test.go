package restore_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/internal/service/balancer/auto"
	"sluice/internal/bucket/backup"
	"sluice/internal/clock"
	"sluice/internal/owntopic"
	"sluice/internal/queue/queuewire"
	"sluice/protocol/logrecord"
)

func TestProgress_StaysWithItsCluster(t *testing.T) {
	const group, cluster = kmsg.ConfigResourceTypeGroupConfig, kmsg.ConfigResourceTypeBroker
	watched := []string{queuewire.SQSAttributes, queuewire.SQSTags, queuewire.SQSMoves, queuewire.SQSCancelMove, auto.JournalConfig}
	want := fmt.Sprint(watched[:2])
	// stored uploads a state, and returns it with the watched configs that it has.
	stored := func(w *world) (state backup.State, names []string) {
		w.settle()
		survey, _ := w.surveyOfBucket()
		for _, encoded := range survey.State.Records {
			r, _ := logrecord.ParseCluster(encoded)
			if config, ok := r.(*logrecord.ConfigRecord); ok && slices.Contains(watched, config.Name) {
				names = append(names, config.Name)
			}
		}
		return *survey.State, names
	}
	run(t, 1, func(w *world) {
		w.apply(`queues: [{name: jobs, topic-configs: {` + tiered + `}, values: [a]}]`)
		resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: group, ResourceName: "jobs"}
		for _, key := range watched[:4] {
			resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: new("{}")})
		}
		request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
		response, err := request.RequestWith(w.Context(), w.kafka)
		w.must(err)
		w.must(kerr.ErrorForCode(response.Resources[0].ErrorCode))
		w.must(w.admin.CreateTopic(w.Context(), 1, 1, nil, owntopic.ServiceState))
		state, names := stored(w)
		w.equal(names, want)
		w.equal(slices.ContainsFunc(state.Topics, func(t backup.Topic) bool { return t.Name == owntopic.ServiceState }), "false")

		// Release b3d8959f has uploaded these too.
		for _, r := range []*logrecord.ConfigRecord{
			{ResourceType: int8(group), ResourceName: "jobs", Name: queuewire.SQSMoves, Value: new("[]")},
			{ResourceType: int8(group), ResourceName: "jobs", Name: queuewire.SQSCancelMove, Value: new("A")},
			{ResourceType: int8(cluster), Name: auto.JournalConfig, Value: new("{}")},
		} {
			state.Records = append(state.Records, logrecord.AppendCluster(nil, r, r.MaxVersion()))
		}
		survey, store := w.surveyOfBucket()
		w.loseDisks(1)
		state.TakenMs = clock.System().NowMs()
		w.must(backup.PutState(w.Context(), store, survey.Source.Generation, state))
		w.equal(w.restore().Failures, "[]")

		describe := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: group, ResourceName: "jobs"}, {ResourceType: cluster},
		}}
		described, err := describe.RequestWith(w.Context(), w.kafka)
		w.must(err)
		names = nil
		for _, r := range described.Resources {
			for _, config := range r.Configs {
				if slices.Contains(watched, config.Name) && config.Source != kmsg.ConfigSourceDefaultConfig {
					names = append(names, config.Name)
				}
			}
		}
		slices.Sort(names)
		w.equal(names, want)
	})
}
