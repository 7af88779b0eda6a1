package metadata

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/auth/scram"
	"sluice/protocol/logrecord"
	"sluice/replication/internal/btree"
)

// ScramCredential returns a user's credential for one mechanism, or nil. It must not be modified.
func (i *Image) ScramCredential(user string, mechanism int8) *logrecord.UserScramCredentialRecord {
	credential, _ := btree.Get(i.security.scram, scramKey(user, mechanism))
	return credential
}

// scramChange is the outcome for one user. The record counts only if err is nil.
type scramChange struct {
	record logrecord.ClusterRecord
	err    *Error
}

// AlterUserScramCredentials creates, replaces and deletes SCRAM credentials (KIP-554). As in Kafka,
// a request may name each user once, even for different mechanisms. Unlike in Kafka, a user's
// delegation tokens go with its last credential, or their holders could still act as that user.
func AlterUserScramCredentials(req *kmsg.AlterUserSCRAMCredentialsRequest) Op {
	return func(m *Machine, _ int64) (Result, error) {
		var users []string
		changes := map[string]scramChange{}
		add := func(user string, change scramChange) {
			if earlier, repeated := changes[user]; !repeated {
				users, changes[user] = append(users, user), change
			} else if earlier.err == nil {
				changes[user] = scramChange{err: reject(kerr.DuplicateResource, "A user credential cannot be altered twice in the same request")}
			}
		}
		for _, d := range req.Deletions {
			add(d.Name, m.deleteScram(d))
		}
		for _, u := range req.Upsertions {
			add(u.Name, m.upsertScram(u))
		}
		resp := req.ResponseKind().(*kmsg.AlterUserSCRAMCredentialsResponse)
		result := Result{Response: resp}
		for _, user := range users {
			out := kmsg.AlterUserSCRAMCredentialsResponseResult{User: user}
			if change := changes[user]; change.err != nil {
				out.ErrorCode, out.ErrorMessage = change.err.Code, change.err.message()
			} else {
				result.Records = append(result.Records, change.record)
			}
			resp.Results = append(resp.Results, out)
		}
		// The tokens come first, so that a deletion that is cut short can be repeated.
		tokens := m.removeTokensOf(m.deletedUsers(result.Records))
		result.Records, result.Splittable = append(tokens, result.Records...), len(tokens) > 0
		return result, nil
	}
}

// deletedUsers returns the principals whose last credential the records remove. Each user has at
// most one record.
func (m *Machine) deletedUsers(records []logrecord.ClusterRecord) map[string]bool {
	deleted := map[string]bool{}
	for _, record := range records {
		r, removes := record.(*logrecord.RemoveUserScramCredentialRecord)
		if !removes {
			continue
		}
		other := scram.SHA256
		if scram.Mechanism(r.Mechanism) == other {
			other = scram.SHA512
		}
		if _, remains := btree.Get(m.next.security.scram, scramKey(r.Name, int8(other))); !remains {
			deleted["User:"+r.Name] = true
		}
	}
	return deleted
}

func (m *Machine) checkScram(user string, mechanism int8) *Error {
	switch {
	case m.MetadataVersion() < LevelScram:
		return reject(kerr.UnsupportedVersion, "The current metadata.version does not support SCRAM")
	case user == "":
		return reject(kerr.UnacceptableCredential, "Username must not be empty")
	case !scram.Mechanism(mechanism).Valid():
		return reject(kerr.UnsupportedSaslMechanism, "Unknown SCRAM mechanism")
	}
	return nil
}

func (m *Machine) deleteScram(d kmsg.AlterUserSCRAMCredentialsRequestDeletion) scramChange {
	if err := m.checkScram(d.Name, d.Mechanism); err != nil {
		return scramChange{err: err}
	}
	if _, found := btree.Get(m.next.security.scram, scramKey(d.Name, d.Mechanism)); !found {
		return scramChange{err: reject(kerr.ResourceNotFound, "Attempt to delete a user credential that does not exist")}
	}
	return scramChange{record: &logrecord.RemoveUserScramCredentialRecord{Name: d.Name, Mechanism: d.Mechanism}}
}

func (m *Machine) upsertScram(u kmsg.AlterUserSCRAMCredentialsRequestUpsertion) scramChange {
	switch err := m.checkScram(u.Name, u.Mechanism); {
	case err != nil:
		return scramChange{err: err}
	case u.Iterations < scram.MinIterations:
		return scramChange{err: reject(kerr.UnacceptableCredential, "Too few iterations")}
	case u.Iterations > scram.MaxIterations:
		return scramChange{err: reject(kerr.UnacceptableCredential, "Too many iterations")}
	case len(u.SaltedPassword) == 0: // Kafka's HMAC throws on an empty key
		return scramChange{err: &Error{Code: kerr.UnknownServerError.Code}}
	}
	// The salt aliases the request's frame buffer.
	r := &logrecord.UserScramCredentialRecord{Name: u.Name, Mechanism: u.Mechanism, Salt: bytes.Clone(u.Salt), Iterations: u.Iterations}
	r.StoredKey, r.ServerKey = scram.Mechanism(u.Mechanism).Keys(u.SaltedPassword)
	return scramChange{record: r}
}
