package client

// Changes of many topics or groups, in requests that a controller accepts.

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/internal/progress"
)

// changesPerBatch is well below MaxChanges, so that one request ends within a command's timeout.
const changesPerBatch = MaxChanges / 10

// TooLarge reports whether a controller, also Kafka's, has refused a request as a whole for its
// number of changes. The request has then changed nothing.
func TooLarge(err error, message string) bool {
	return errors.Is(err, kerr.PolicyViolation) && strings.Contains(strings.ToLower(message), "excessively large") ||
		errors.Is(err, kerr.InvalidRequest) && strings.HasPrefix(message, "Cannot remove more than")
}

// InBatches calls send for consecutive parts of the items, until it fails. changesEach estimates what
// an item costs. Only the controller knows for sure, because of its defaults, so a batch that is
// tooLarge is sent again in halves. A single item is not, and send must keep its refusal.
func InBatches[T any](ctx context.Context, items []T, changesEach int, send func(batch []T) (tooLarge bool, _ error)) error {
	size := max(1, changesPerBatch/max(1, changesEach))
	for len(items) > 0 {
		batch := items[:min(size, len(items))]
		tooLarge, err := send(batch)
		switch {
		case err != nil:
			return err
		case tooLarge && len(batch) > 1:
			size = len(batch) / 2
		default:
			items = items[len(batch):]
			progress.Made(ctx)
		}
	}
	return nil
}

// byName merges the results of batches. It returns an error only if it has no result. Otherwise the
// names without one get failed's, so that the caller reports both what has changed and what has not.
func byName[R any](ctx context.Context, names []string, changesEach int, send func([]string) (map[string]R, error),
	tooLarge func(R) bool, failed func(name string, err error) R,
) (map[string]R, error) {
	all := map[string]R{}
	err := InBatches(ctx, groupEqual(names), changesEach, func(batch [][]string) (bool, error) {
		results, err := send(slices.Concat(batch...))
		for _, r := range results {
			if tooLarge(r) && len(batch) > 1 {
				return true, err
			}
		}
		maps.Copy(all, results)
		if err != nil && len(results) > 0 { // one coordinator has failed, and the others can take the next batch
			failRest(all, slices.Concat(batch...), err, failed)
			return false, ctx.Err()
		}
		return false, err
	})
	if err == nil || len(all) == 0 {
		return all, err
	}
	failRest(all, names, err, failed)
	return all, nil
}

// failRest gives failed's result to the names that have none.
func failRest[R any](results map[string]R, names []string, err error, failed func(name string, err error) R) {
	for _, name := range names {
		if _, has := results[name]; !has {
			results[name] = failed(name, err)
		}
	}
}

// groupEqual keeps the repeats of a name in one request. In a later one, "already exists" or "does not
// exist" would replace the result of the change that the first has made.
func groupEqual(names []string) (groups [][]string) {
	index := map[string]int{}
	for _, name := range names {
		if _, seen := index[name]; !seen {
			index[name] = len(groups)
			groups = append(groups, nil)
		}
		groups[index[name]] = append(groups[index[name]], name)
	}
	return groups
}

// CreateTopics is kadm's CreateTopics, or its ValidateCreateTopics, for any number of topics.
func CreateTopics(ctx context.Context, admin *kadm.Client, validateOnly bool, partitions int32, replicas int16,
	configs map[string]*string, topics ...string,
) (kadm.CreateTopicResponses, error) {
	type result = kadm.CreateTopicResponse
	create := admin.CreateTopics
	if validateOnly {
		create = admin.ValidateCreateTopics
	}
	return byName(ctx, topics, 1+max(1, int(partitions))+len(configs),
		func(batch []string) (map[string]result, error) {
			return create(ctx, partitions, replicas, configs, batch...)
		},
		func(r result) bool { return TooLarge(r.Err, r.ErrMessage) },
		func(name string, err error) result { return result{Topic: name, Err: err} })
}

// DeleteTopics is kadm's for any number of topics.
func DeleteTopics(ctx context.Context, admin *kadm.Client, topics ...string) (kadm.DeleteTopicResponses, error) {
	type result = kadm.DeleteTopicResponse
	return byName(ctx, topics, 1,
		func(batch []string) (map[string]result, error) { return admin.DeleteTopics(ctx, batch...) },
		func(r result) bool { return TooLarge(r.Err, r.ErrMessage) },
		func(name string, err error) result { return result{Topic: name, Err: err} })
}

// DeleteGroups is kadm's for any number of groups. Those of a coordinator that fails get its error.
func DeleteGroups(ctx context.Context, admin *kadm.Client, groups ...string) (kadm.DeleteGroupResponses, error) {
	type result = kadm.DeleteGroupResponse
	return byName(ctx, groups, 1,
		func(batch []string) (map[string]result, error) { return admin.DeleteGroups(ctx, batch...) },
		func(result) bool { return false },
		func(name string, err error) result { return result{Group: name, Err: err} })
}

// AlterTopicConfigs is kadm's for any number of topics.
func AlterTopicConfigs(ctx context.Context, admin *kadm.Client, changes []kadm.AlterConfig, topics ...string) (all kadm.AlterConfigsResponses, _ error) {
	err := InBatches(ctx, topics, len(changes), func(batch []string) (bool, error) {
		results, err := admin.AlterTopicConfigs(ctx, changes, batch...)
		if len(batch) > 1 && len(results) > 0 && TooLarge(results[0].Err, results[0].ErrMessage) {
			return true, err
		}
		all = append(all, results...)
		return false, err
	})
	return all, err
}
