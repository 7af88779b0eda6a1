package diff

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/auth/acl"
)

// nthACL shares neither its resource nor its principal with another request.
func nthACL(r *Run, n int) acl.Binding {
	return acl.Binding{
		Type: acl.Topic, Pattern: acl.Literal, Name: nth(r, n), Principal: "User:" + nth(r, n),
		Host: "10.0.0.0/8", Operation: acl.Read, Permission: acl.Allow,
	}
}

func createACLs(bindings ...acl.Binding) *kmsg.CreateACLsRequest {
	request := &kmsg.CreateACLsRequest{}
	for _, b := range bindings {
		request.Creations = append(request.Creations, b.Creation())
	}
	return request
}

// addACLs creates ACLs and waits until both brokers have applied them.
func (r *Run) addACLs(bindings ...acl.Binding) {
	ask[*kmsg.CreateACLsResponse](r, "create ACLs", 3, same(createACLs(bindings...)))
	askSettled[*kmsg.DescribeACLsResponse](r, "describe ACLs", 3, same(bindings[len(bindings)-1].Filter().DescribeRequest()))
}

func describeNthACL(r *Run, step string, version int16, n int) {
	filter := acl.Everything()
	filter.Name = new(nth(r, n))
	askSettled[*kmsg.DescribeACLsResponse](r, step+", then described", version, same(filter.DescribeRequest()))
}

// aclSubjects run without an authorizer in TestSameAnswers, and with one in TestSameAnswers_ACLs.
var aclSubjects = []subject{
	{
		key:     kmsg.DescribeACLs,
		prepare: func(r *Run) { r.addACLs(nthACL(r, 0)) },
		valid:   func(r *Run, _ *side, _ int16, _ int) kmsg.Request { return nthACL(r, 0).Filter().DescribeRequest() },
	},
	{
		key:   kmsg.CreateACLs,
		valid: func(r *Run, _ *side, _ int16, n int) kmsg.Request { return createACLs(nthACL(r, n)) },
		after: describeNthACL,
	},
	{
		key:  kmsg.DeleteACLs,
		each: func(r *Run, _ int16, n int) { r.addACLs(nthACL(r, n)) },
		valid: func(r *Run, _ *side, _ int16, n int) kmsg.Request {
			return &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{nthACL(r, n).Filter().DeleteFilter()}}
		},
		after: describeNthACL,
	},
}
