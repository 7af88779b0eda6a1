package api

// DescribeUserScramCredentials (key 50): lists users' SCRAM mechanisms and iteration counts
// (KIP-554).
//
// Version 0. A null or empty list selects all users.

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/internal/auth/scram"
)

func (h *Handlers) describeUserScramCredentials(_ *pipeline.Context, request *kmsg.DescribeUserSCRAMCredentialsRequest) pipeline.Reply {
	image := h.Controller.Image()
	mentions := map[string]int{}
	for _, user := range request.Users {
		mentions[user.Name]++
	}
	if len(request.Users) == 0 {
		for credential := range image.ScramCredentials() {
			mentions[credential.Name] = 1
		}
	}
	response := &kmsg.DescribeUserSCRAMCredentialsResponse{ErrorMessage: new("")}
	for _, user := range slices.Sorted(maps.Keys(mentions)) {
		result := kmsg.DescribeUserSCRAMCredentialsResponseResult{User: user, ErrorMessage: new("")}
		for _, mechanism := range []scram.Mechanism{scram.SHA256, scram.SHA512} {
			if credential := image.ScramCredential(user, int8(mechanism)); credential != nil {
				result.CredentialInfos = append(result.CredentialInfos, kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo{
					Mechanism: credential.Mechanism, Iterations: credential.Iterations,
				})
			}
		}
		switch {
		case mentions[user] > 1:
			result.ErrorCode, result.CredentialInfos = kerr.DuplicateResource.Code, nil
			result.ErrorMessage = new("Cannot describe SCRAM credentials for the same user twice in a single request: " + user)
		case result.CredentialInfos == nil:
			result.ErrorCode = kerr.ResourceNotFound.Code
			result.ErrorMessage = new("Attempt to describe a user credential that does not exist: " + user)
		}
		response.Results = append(response.Results, result)
	}
	return pipeline.Respond(response)
}

// describeUserScramCredentialsDenied repeats the error for each user, unnamed, as Kafka does.
func describeUserScramCredentialsDenied(request kmsg.Request, code int16, _ *string) kmsg.Response {
	users := len(request.(*kmsg.DescribeUserSCRAMCredentialsRequest).Users)
	return &kmsg.DescribeUserSCRAMCredentialsResponse{
		ErrorCode: code, Results: slices.Repeat([]kmsg.DescribeUserSCRAMCredentialsResponseResult{{ErrorCode: code}}, users),
	}
}
