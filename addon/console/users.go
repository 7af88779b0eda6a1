package console

import (
	"net/http"

	"sluice/broker/web"
	"sluice/client/access"
	"sluice/internal/auth/scram"
)

type credentialName struct {
	User      string `json:"user"`
	Mechanism string `json:"mechanism" doc:"SCRAM-SHA-256 or SCRAM-SHA-512. A change without it applies to all that the user has."`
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
	if q.Password == "" {
		return empty{}, badRequest("a user needs a password")
	}
	if err := access.CheckName(access.UserName, q.User); err != nil {
		if existing, _ := access.ListCredentials(c, c.client, q.User); len(existing) == 0 {
			return empty{}, badRequest("%w", err)
		}
	}
	chosen, err := c.credentialsOf(q.credentialName)
	if err != nil {
		return empty{}, err
	}
	return empty{}, refusal(access.SetPassword(c, c.client, chosen, q.Password))
}

type userQuery struct {
	User string `query:"user" json:"-"`
}

type userEffect struct {
	Warning string `json:"warning,omitempty" doc:"Set if the brokers log in as this user."`
}

func (c *call) previewUserChange(q userQuery) (userEffect, error) {
	return userEffect{access.NodeLoginWarning(c, c.client, q.User)}, nil
}

func (c *call) deleteUser(q credentialName) (empty, error) {
	chosen, err := c.credentialsOf(q)
	if err != nil {
		return empty{}, err
	}
	return empty{}, refusal(access.DeleteCredentials(c, c.client, chosen))
}

// credentialsOf returns the named credential, which need not exist, or all of an existing user.
func (c *call) credentialsOf(q credentialName) ([]access.Credential, error) {
	if q.Mechanism == "" {
		all, err := access.ListCredentials(c, c.client, q.User)
		if err == nil && len(all) == 0 {
			return nil, web.Errorf(http.StatusNotFound, "the user %s does not exist; a new one needs a mechanism", q.User)
		}
		return all, refusal(err)
	}
	mechanism, known := access.Mechanism(q.Mechanism)
	if !known {
		return nil, badRequest("the mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512")
	}
	return []access.Credential{{User: q.User, Mechanism: mechanism, Iterations: scram.MinIterations}}, nil
}
