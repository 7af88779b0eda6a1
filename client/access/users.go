package access

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client"
	"sluice/internal/auth/scram"
)

// A request may name a user only once, so each change covers one mechanism.

// Credential is what a cluster reveals about a user's password for one mechanism.
type Credential struct {
	User       string
	Mechanism  kadm.ScramMechanism
	Iterations int32
}

// Mechanism returns the mechanism with a name such as SCRAM-SHA-256, and whether there is one.
func Mechanism(name string) (kadm.ScramMechanism, bool) {
	m := scram.Named(name)
	return kadm.ScramMechanism(m), m.Valid()
}

// ListCredentials returns the credentials of the named users, or of all, sorted by user. An unknown user has
// none. If only some users cannot be described, List returns the others with the first error.
func ListCredentials(ctx context.Context, cl *kgo.Client, names ...string) ([]Credential, error) {
	described, err := kadm.NewClient(cl).DescribeUserSCRAMs(ctx, names...)
	if err != nil {
		return nil, client.Failed("list the users", err, "")
	}
	var credentials []Credential
	for _, u := range described.Sorted() {
		if !errors.Is(u.Err, kerr.ResourceNotFound) {
			err = cmp.Or(err, client.Failed("describe the user "+u.User, u.Err, u.ErrMessage))
		}
		for _, info := range u.CredInfos {
			credentials = append(credentials, Credential{u.User, info.Mechanism, info.Iterations})
		}
	}
	return credentials, err
}

// SetCredential creates or replaces a credential. The password is salted and hashed before it is sent.
func SetCredential(ctx context.Context, cl *kgo.Client, c Credential, password string) error {
	return SetPassword(ctx, cl, []Credential{c}, password)
}

// SetPassword stores a password in each credential of one user. A change of password must name all of them, or
// the old password still logs in with the others. They share a new salt, by which Logins recognizes them.
func SetPassword(ctx context.Context, cl *kgo.Client, credentials []Credential, password string) error {
	if password == "" {
		return errors.New("the password is empty")
	}
	salt := []byte(rand.Text())
	for _, c := range credentials {
		attempt := fmt.Sprintf("store the %s credential", c.Mechanism)
		salted, err := scram.Mechanism(c.Mechanism).SaltPassword(password, salt, int(c.Iterations))
		if err != nil {
			return client.Failed(attempt, err, "")
		}
		upsert := kadm.UpsertSCRAM{User: c.User, Mechanism: c.Mechanism, Iterations: c.Iterations, Salt: salt, SaltedPassword: salted}
		altered, err := kadm.NewClient(cl).AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{upsert})
		if err := client.Failed(attempt, cmp.Or(err, altered[c.User].Err), altered[c.User].ErrMessage); err != nil {
			return err
		}
	}
	return nil
}

// DeleteCredentials deletes each credential.
func DeleteCredentials(ctx context.Context, cl *kgo.Client, credentials []Credential) error {
	for _, c := range credentials {
		if err := DeleteCredential(ctx, cl, c.User, c.Mechanism); err != nil {
			return err
		}
	}
	return nil
}

// DeleteCredential deletes a credential. It fails with RESOURCE_NOT_FOUND if there is none.
func DeleteCredential(ctx context.Context, cl *kgo.Client, user string, mechanism kadm.ScramMechanism) error {
	deletion := kadm.DeleteSCRAM{User: user, Mechanism: mechanism}
	altered, err := kadm.NewClient(cl).AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{deletion}, nil)
	attempt := fmt.Sprintf("delete the %s credential", deletion.Mechanism)
	return client.Failed(attempt, cmp.Or(err, altered[user].Err), altered[user].ErrMessage)
}
