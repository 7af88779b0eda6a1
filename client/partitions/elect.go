package partitions

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/internal/progress"
)

// Election is the result of a leader election in one partition.
type Election struct {
	Topic     string
	Partition int32
	Err       error  // nil if a leader was elected; ELECTION_NOT_NEEDED if it had the right one
	Message   string // the broker's explanation of Err, if it gave one
}

// Elect runs a preferred or an unclean election in the partitions, or in all if there are none, and
// returns the sorted results. For all partitions, a broker omits those that need no election.
// After an error, the results are those of the elections that have been held.
func Elect(ctx context.Context, cl kmsg.Requestor, partitions kadm.TopicsSet, unclean bool) (results []Election, _ error) {
	if len(partitions) == 0 {
		return electAll(ctx, cl, unclean)
	}
	for chunk := range client.Chunks(partitions) {
		elected, err := sendElection(ctx, cl, electionRequest(chunk, unclean))
		results = append(results, elected...)
		if err != nil {
			return results, err
		}
		progress.Made(ctx)
	}
	return results, nil
}

// electAll names the partitions only if one request cannot elect them all.
func electAll(ctx context.Context, cl kmsg.Requestor, unclean bool) ([]Election, error) {
	results, err := sendElection(ctx, cl, electionRequest(nil, unclean))
	if !errors.Is(err, kerr.PolicyViolation) {
		return results, err
	}
	metadata, listErr := kmsg.NewPtrMetadataRequest().RequestWith(ctx, cl)
	if listErr != nil {
		return nil, client.Failed("list the partitions", listErr, "")
	}
	all := kadm.TopicsSet{}
	for _, t := range metadata.Topics {
		for _, p := range t.Partitions {
			all.Add(client.Text(t.Topic), p.Partition)
		}
	}
	if len(all) == 0 {
		return nil, err
	}
	results, err = Elect(ctx, cl, all, unclean)
	if err == nil {
		// The list lacks the topics that the user may not describe, and this request covers them.
		var rest []Election
		rest, err = sendElection(ctx, cl, electionRequest(nil, unclean))
		results = append(results, slices.DeleteFunc(rest, func(e Election) bool { return all.Lookup(e.Topic, e.Partition) })...)
	}
	needless := func(e Election) bool { return errors.Is(e.Err, kerr.ElectionNotNeeded) }
	return sortElections(slices.DeleteFunc(results, needless)), err
}

func electionRequest(partitions kadm.TopicsSet, unclean bool) *kmsg.ElectLeadersRequest {
	request := kmsg.NewPtrElectLeadersRequest()
	if unclean {
		request.ElectionType = 1
	}
	for _, t := range partitions.Sorted() {
		request.Topics = append(request.Topics, kmsg.ElectLeadersRequestTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	return request
}

func sendElection(ctx context.Context, cl kmsg.Requestor, request *kmsg.ElectLeadersRequest) ([]Election, error) {
	const attempt = "elect leaders"
	response, err := request.RequestWith(ctx, cl)
	if err != nil {
		return nil, client.Failed(attempt, err, "")
	}
	var results []Election
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			results = append(results, Election{t.Topic, p.Partition, kerr.ErrorForCode(p.ErrorCode), client.Text(p.ErrorMessage)})
		}
	}
	return sortElections(results), client.Refused(attempt, response.ErrorCode, nil)
}

func sortElections(results []Election) []Election {
	slices.SortFunc(results, func(a, b Election) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return results
}
