package api

// AlterUserScramCredentials (key 51): creates, replaces and deletes SCRAM credentials (KIP-554).
//
// Version 0. Open connections stay authenticated until their session expires.

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/replication/metadata"
)

func (h *Handlers) alterUserScramCredentials(c *pipeline.Context, request *kmsg.AlterUserSCRAMCredentialsRequest) pipeline.Reply {
	for i := range request.Upsertions { // after a timeout, the operation can outlive the frame buffer
		u := &request.Upsertions[i]
		u.Salt, u.SaltedPassword = slices.Clone(u.Salt), slices.Clone(u.SaltedPassword)
	}
	return h.change(c, request, defaultTimeoutMs, metadata.AlterUserScramCredentials(request))
}

func alterUserScramCredentialsFailed(untyped kmsg.Request, code int16, message *string) kmsg.Response {
	request := untyped.(*kmsg.AlterUserSCRAMCredentialsRequest)
	users := map[string]bool{}
	for _, d := range request.Deletions {
		users[d.Name] = true
	}
	for _, u := range request.Upsertions {
		users[u.Name] = true
	}
	response := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
	for _, user := range slices.Sorted(maps.Keys(users)) {
		response.Results = append(response.Results, kmsg.AlterUserSCRAMCredentialsResponseResult{User: user, ErrorCode: code, ErrorMessage: message})
	}
	return response
}
