package tests

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/bucket/backup"
	"sluice/internal/clock"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/logrecord"
	"sluice/replication/movelist"
)

func TestProgress_StaysWithItsCluster(t *testing.T) {
	const group, cluster = kmsg.ConfigResourceTypeGroupConfig, kmsg.ConfigResourceTypeBroker
	watched := []string{queuewire.SQSAttributes, queuewire.SQSTags, queuewire.SQSMoves, queuewire.SQSCancelMove, movelist.Config}
	want := fmt.Sprint(watched[:2])
	// stored waits for a state, and returns it with the watched configs that it has.
	stored := func(w *restoreWorld) (state backup.State, names []string) {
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
	runRestore(t, 1, func(w *restoreWorld) {
		w.apply(`queues: [{name: jobs, topic-configs: {` + tiered + `}, values: [a]}]`)
		for _, key := range watched[:4] {
			w.Set(group, "jobs", key, "{}")
		}
		w.Must(w.Admin.CreateTopic(w.Context(), 1, 1, nil, owntopic.ServiceState))
		state, names := stored(w)
		w.Equal(names, want)
		w.Equal(slices.ContainsFunc(state.Topics, func(t backup.Topic) bool { return t.Name == owntopic.ServiceState }), "false")

		// Release 0.3 has uploaded these too.
		for _, r := range []*logrecord.ConfigRecord{
			{ResourceType: int8(group), ResourceName: "jobs", Name: queuewire.SQSMoves, Value: new("[]")},
			{ResourceType: int8(group), ResourceName: "jobs", Name: queuewire.SQSCancelMove, Value: new("A")},
			{ResourceType: int8(cluster), Name: movelist.Config, Value: new("{}")},
		} {
			state.Records = append(state.Records, logrecord.AppendCluster(nil, r, r.MaxVersion()))
		}
		survey, store := w.surveyOfBucket()
		w.loseDisks(1)
		state.TakenMs = clock.System().NowMs()
		w.Must(backup.PutState(w.Context(), store, survey.Source.Generation, state))
		w.Equal(w.restore().Failures, "[]")

		describe := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: group, ResourceName: "jobs"}, {ResourceType: cluster},
		}}
		described, err := describe.RequestWith(w.Context(), w.Kafka)
		w.Must(err)
		names = nil
		for _, r := range described.Resources {
			for _, config := range r.Configs {
				if slices.Contains(watched, config.Name) && config.Source != kmsg.ConfigSourceDefaultConfig {
					names = append(names, config.Name)
				}
			}
		}
		slices.Sort(names)
		w.Equal(names, want)
	})
}
