package acl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/acl"
)

// batchSize keeps a request below the controller's limit of 10,000 records.
const batchSize = 5_000

// Describe returns the ACLs that match a filter, sorted.
func Describe(ctx context.Context, c *connect.Client, filter acl.Filter) ([]acl.Binding, error) {
	response, err := filter.DescribeRequest().RequestWith(ctx, c.Client)
	if err != nil {
		return nil, c.Explain(err)
	}
	return acl.FromDescribed(response.Resources), refusal(c, "list ACLs", response.ErrorCode, response.ErrorMessage)
}

// Matching is Describe for the union of several filters.
func Matching(ctx context.Context, c *connect.Client, filters []acl.Filter) (all []acl.Binding, err error) {
	for _, filter := range filters {
		bindings, err := Describe(ctx, c, filter)
		if err != nil {
			return nil, err
		}
		all = append(all, bindings...)
	}
	slices.SortFunc(all, acl.Binding.Compare)
	return slices.Compact(all), nil
}

// Create adds ACLs. It returns those that the cluster accepted, and the first refusal.
func Create(ctx context.Context, c *connect.Client, bindings []acl.Binding) (created []acl.Binding, refused error) {
	for batch := range slices.Chunk(bindings, batchSize) {
		var request kmsg.CreateACLsRequest
		for _, b := range batch {
			request.Creations = append(request.Creations, b.Creation())
		}
		response, err := request.RequestWith(ctx, c.Client)
		if err != nil {
			return created, c.Explain(err)
		}
		if len(response.Results) != len(batch) {
			return created, fmt.Errorf("the broker returned %d results for %d ACLs", len(response.Results), len(batch))
		}
		for i, r := range response.Results {
			if r.ErrorCode == 0 {
				created = append(created, batch[i])
			}
			refused = cmp.Or(refused, refusal(c, "add an ACL", r.ErrorCode, r.ErrorMessage))
		}
	}
	return created, refused
}

// Delete removes the ACLs that match any filter. It returns them, and the first refusal.
func Delete(ctx context.Context, c *connect.Client, filters []acl.Filter) (deleted []acl.Binding, refused error) {
	for batch := range slices.Chunk(filters, batchSize) {
		var request kmsg.DeleteACLsRequest
		for _, f := range batch {
			request.Filters = append(request.Filters, f.DeleteFilter())
		}
		response, err := request.RequestWith(ctx, c.Client)
		if err != nil {
			return deleted, c.Explain(err)
		}
		for _, r := range response.Results {
			refused = cmp.Or(refused, refusal(c, "remove ACLs", r.ErrorCode, r.ErrorMessage))
			for _, m := range r.MatchingACLs {
				if m.ErrorCode == 0 {
					deleted = append(deleted, acl.FromDeleted(m))
				}
				refused = cmp.Or(refused, refusal(c, "remove an ACL", m.ErrorCode, m.ErrorMessage))
			}
		}
	}
	return deleted, refused
}

func refusal(c *connect.Client, attempt string, code int16, message *string) error {
	err, text := kerr.ErrorForCode(code), output.Clean(*cmp.Or(message, new("")))
	switch {
	case errors.Is(err, kerr.SecurityDisabled):
		text = "the cluster has no authorizer; set authorizer.class.name on every node"
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		text = "listing ACLs needs DESCRIBE on the cluster, and changing them needs ALTER"
	}
	return c.Refused(attempt, err, text)
}
