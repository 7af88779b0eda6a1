package api

// AlterClientQuotas (key 49): sets and removes the quotas of users, client ids and addresses
// (KIP-546).
//
// Versions 0–1: 1 is flexible.
//
// Differences from Apache Kafka: entries are in request order.

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/security/quota"
	"sluice/replication/metadata"
)

func (h *Handlers) alterClientQuotas(c *pipeline.Context, request *kmsg.AlterClientQuotasRequest) pipeline.Reply {
	var hosts []string
	for _, entry := range request.Entries {
		for _, part := range entry.Entity {
			if part.Type == metadata.QuotaIP && part.Name != nil {
				hosts = append(hosts, *part.Name)
			}
		}
	}
	return c.Async(func() kmsg.Response {
		valid := map[string]bool{}
		for host := range quota.Resolve(c, hosts) { // here, because the controller must not wait for DNS
			valid[host] = true
		}
		response, err := h.do(c, defaultTimeoutMs, metadata.AlterClientQuotas(request, valid))
		if err != nil {
			return c.Failed(request, err)
		}
		return response
	})
}

// alterClientQuotasFailed uses the error code's own text as the message, as Kafka does.
func alterClientQuotasFailed(request kmsg.Request, code int16, _ *string) kmsg.Response {
	message := metadata.ErrorText(cmp.Or(kerr.TypedErrorForCode(code), kerr.UnknownServerError))
	response := kmsg.NewPtrAlterClientQuotasResponse()
	for _, entry := range request.(*kmsg.AlterClientQuotasRequest).Entries {
		out := kmsg.AlterClientQuotasResponseEntry{ErrorCode: code, ErrorMessage: &message}
		for _, part := range entry.Entity {
			out.Entity = append(out.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: part.Type, Name: part.Name})
		}
		response.Entries = append(response.Entries, out)
	}
	return response
}
