package console

import (
	"sluice/internal/auth/scram"
	"sluice/internal/client/access"
)

type credentialName struct {
	User      string `json:"user"`
	Mechanism string `json:"mechanism" doc:"SCRAM-SHA-256 or SCRAM-SHA-512."`
}

type credential struct {
	credentialName
	Iterations int32 `json:"iterations"`
}

func (c *call) listUsers(empty) (credentials []credential, err error) {
	all, err := access.ListCredentials(c, c.client)
	for _, u := range all {
		credentials = append(credentials, credential{credentialName{u.User, u.Mechanism.String()}, u.Iterations})
	}
	return credentials, refusal(err)
}

type userList struct {
	paged
	Users []credential `json:"users"`
}

func (c *call) pageUsers(q paging) (list userList, _ error) {
	all, err := c.listUsers(empty{})
	list.Users, list.paged = userListing().cut(q, all)
	return list, err
}

type passwordChange struct {
	credentialName
	Password string `json:"password"`
}

func (c *call) setUser(q passwordChange) (empty, error) {
	mechanism, known := access.Mechanism(q.Mechanism)
	if !known || q.Password == "" {
		return empty{}, badRequest("a user needs a password and the mechanism SCRAM-SHA-256 or SCRAM-SHA-512")
	}
	wanted := access.Credential{User: q.User, Mechanism: mechanism, Iterations: scram.MinIterations}
	return empty{}, refusal(access.SetCredential(c, c.client, wanted, q.Password))
}

func (c *call) deleteUser(q credentialName) (empty, error) {
	mechanism, _ := access.Mechanism(q.Mechanism) // the broker refuses an unknown one
	return empty{}, refusal(access.DeleteCredential(c, c.client, q.User, mechanism))
}
