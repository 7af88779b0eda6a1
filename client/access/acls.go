// Package access administers who may use a cluster, for what and how much: SCRAM credentials
// (KIP-554), ACLs and client quotas (KIP-546). It has no state.
package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/internal/auth/acl"
	"sluice/internal/progress"
)

// batchSize keeps a request below the controller's limit of 10,000 records.
const batchSize = 5_000

// DescribeACLs returns the ACLs that match a filter, sorted.
func DescribeACLs(ctx context.Context, cl kmsg.Requestor, filter acl.Filter) ([]acl.Binding, error) {
	response, err := filter.DescribeRequest().RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	return acl.FromDescribed(response.Resources), client.Refused("list ACLs", response.ErrorCode, response.ErrorMessage)
}

// MatchingACLs is Describe for the union of several filters.
func MatchingACLs(ctx context.Context, cl kmsg.Requestor, filters []acl.Filter) (all []acl.Binding, err error) {
	for _, filter := range filters {
		bindings, err := DescribeACLs(ctx, cl, filter)
		if err != nil {
			return nil, err
		}
		all = append(all, bindings...)
		progress.Made(ctx)
	}
	slices.SortFunc(all, acl.Binding.Compare)
	return slices.Compact(all), nil
}

// CreateACLs adds ACLs. It returns those that the cluster accepted, and the first refusal.
func CreateACLs(ctx context.Context, cl kmsg.Requestor, bindings []acl.Binding) (created []acl.Binding, refused error) {
	for batch := range slices.Chunk(bindings, batchSize) {
		var request kmsg.CreateACLsRequest
		for _, b := range batch {
			request.Creations = append(request.Creations, b.Creation())
		}
		response, err := request.RequestWith(ctx, cl)
		if err != nil {
			return created, err
		}
		if len(response.Results) != len(batch) {
			return created, fmt.Errorf("the broker returned %d results for %d ACLs", len(response.Results), len(batch))
		}
		for i, r := range response.Results {
			if r.ErrorCode == 0 {
				created = append(created, batch[i])
			}
			refused = cmp.Or(refused, client.Refused("add an ACL", r.ErrorCode, r.ErrorMessage))
		}
		progress.Made(ctx)
	}
	return created, refused
}

// DeleteACLs removes the ACLs that match any filter. It returns them, and the first refusal.
func DeleteACLs(ctx context.Context, cl kmsg.Requestor, filters []acl.Filter) ([]acl.Binding, error) {
	deleted, err := sendDeletions(ctx, cl, filters)
	if refusal, ok := errors.AsType[*client.Error](err); !ok || !client.TooLarge(refusal.Err, refusal.Message) {
		return deleted, err
	}
	// A filter with wildcards matches more than one request may remove, so name each ACL.
	left, err := MatchingACLs(ctx, cl, filters)
	if err != nil {
		return deleted, err
	}
	exact := make([]acl.Filter, len(left))
	for i, b := range left {
		exact[i] = b.Filter()
	}
	rest, err := sendDeletions(ctx, cl, exact)
	return append(deleted, rest...), err
}

func sendDeletions(ctx context.Context, cl kmsg.Requestor, filters []acl.Filter) (deleted []acl.Binding, refused error) {
	for batch := range slices.Chunk(filters, batchSize) {
		var request kmsg.DeleteACLsRequest
		for _, f := range batch {
			request.Filters = append(request.Filters, f.DeleteFilter())
		}
		response, err := request.RequestWith(ctx, cl)
		if err != nil {
			return deleted, err
		}
		for _, r := range response.Results {
			refused = cmp.Or(refused, client.Refused("remove ACLs", r.ErrorCode, r.ErrorMessage))
			for _, m := range r.MatchingACLs {
				if m.ErrorCode == 0 {
					deleted = append(deleted, acl.FromDeleted(m))
				}
				refused = cmp.Or(refused, client.Refused("remove an ACL", m.ErrorCode, m.ErrorMessage))
			}
		}
		progress.Made(ctx)
	}
	return deleted, refused
}
