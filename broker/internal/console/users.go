package console

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kadm"
)

// scramIterations is the default of kafka-configs.
const scramIterations = 4096

var scramMechanisms = map[string]kadm.ScramMechanism{"SCRAM-SHA-256": kadm.ScramSha256, "SCRAM-SHA-512": kadm.ScramSha512}

type credentialName struct {
	User      string `json:"user"`
	Mechanism string `json:"mechanism" doc:"SCRAM-SHA-256 or SCRAM-SHA-512."`
}

type credential struct {
	credentialName
	Iterations int32 `json:"iterations"`
}

func (c *call) listUsers(empty) (credentials []credential, err error) {
	users, err := c.admin.DescribeUserSCRAMs(c)
	for _, u := range users.Sorted() {
		for _, info := range u.CredInfos {
			credentials = append(credentials, credential{credentialName{u.User, info.Mechanism.String()}, info.Iterations})
		}
	}
	return credentials, err
}

type passwordChange struct {
	credentialName
	Password string `json:"password"`
}

func (c *call) setUser(q passwordChange) (empty, error) {
	mechanism, known := scramMechanisms[q.Mechanism]
	if !known || q.Password == "" {
		return empty{}, badRequest("a user needs a password and the mechanism SCRAM-SHA-256 or SCRAM-SHA-512")
	}
	results, err := c.admin.AlterUserSCRAMs(c, nil, []kadm.UpsertSCRAM{{
		User: q.User, Mechanism: mechanism, Iterations: scramIterations, Password: q.Password,
	}})
	return empty{}, cmp.Or(err, explain(results[q.User].Err, results[q.User].ErrMessage))
}

func (c *call) deleteUser(q credentialName) (empty, error) {
	results, err := c.admin.AlterUserSCRAMs(c, []kadm.DeleteSCRAM{{User: q.User, Mechanism: scramMechanisms[q.Mechanism]}}, nil)
	return empty{}, cmp.Or(err, explain(results[q.User].Err, results[q.User].ErrMessage))
}
