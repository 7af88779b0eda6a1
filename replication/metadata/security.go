package metadata

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"sluice/internal/auth/acl"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/internal/btree"
)

// security holds the ACLs, SCRAM credentials, client quotas and delegation tokens.
type security struct {
	acls   btree.Map[uuidKey, *logrecord.AccessControlEntryRecord]
	scram  btree.Map[string, *logrecord.UserScramCredentialRecord]
	quotas btree.Map[string, *ClientQuota]
	tokens btree.Map[string, *logrecord.DelegationTokenRecord]

	aclIndex acl.Index // derived from acls
}

// A ClientQuota is all quotas of one entity.
type ClientQuota struct {
	Entity []logrecord.QuotaEntity // sorted by type
	Values map[string]float64
}

// AccessControlEntries yields all entries by id, ascending. They must not be modified.
func (i *Image) AccessControlEntries() iter.Seq[*logrecord.AccessControlEntryRecord] {
	return btree.Values(i.security.acls)
}

// ScramCredentials yields all SCRAM credentials by user and mechanism, ascending. They must not be
// modified.
func (i *Image) ScramCredentials() iter.Seq[*logrecord.UserScramCredentialRecord] {
	return btree.Values(i.security.scram)
}

// ClientQuotas yields the quotas of all entities. They must not be modified.
func (i *Image) ClientQuotas() iter.Seq[*ClientQuota] { return btree.Values(i.security.quotas) }

// DelegationTokens yields all tokens by id, ascending. They must not be modified.
func (i *Image) DelegationTokens() iter.Seq[*logrecord.DelegationTokenRecord] {
	return btree.Values(i.security.tokens)
}

// uuidKey converts an id to a tree key.
type uuidKey string

func keyOf(id uuid.UUID) uuidKey { return uuidKey(id[:]) }

func (k uuidKey) id() (id uuid.UUID) {
	copy(id[:], k)
	return id
}

func scramKey(user string, mechanism int8) string { return user + "\x00" + string(rune('0'+mechanism)) }

// quotaKey identifies an entity whatever the order of its parts.
func quotaKey(entity []logrecord.QuotaEntity) string {
	var b strings.Builder
	for _, e := range entity {
		name := "default"
		if e.EntityName != nil {
			name = fmt.Sprintf("%q", *e.EntityName)
		}
		fmt.Fprintf(&b, "%q=%s;", e.EntityType, name)
	}
	return b.String()
}

func (m *Machine) replayScram(r *logrecord.UserScramCredentialRecord) error {
	btree.Put(&m.next.security.scram, m.edit, scramKey(r.Name, r.Mechanism), r)
	m.touched.security = true
	return nil
}

func (m *Machine) replayRemoveScram(r *logrecord.RemoveUserScramCredentialRecord) error {
	if !btree.Remove(&m.next.security.scram, m.edit, scramKey(r.Name, r.Mechanism)) {
		return fmt.Errorf("user %q has no SCRAM credential of mechanism %d", r.Name, r.Mechanism)
	}
	m.touched.security = true
	return nil
}

func (m *Machine) replayToken(r *logrecord.DelegationTokenRecord) error {
	btree.Put(&m.next.security.tokens, m.edit, r.TokenID, r)
	m.touched.security = true
	return nil
}

func (m *Machine) replayRemoveToken(r *logrecord.RemoveDelegationTokenRecord) error {
	btree.Remove(&m.next.security.tokens, m.edit, r.TokenID)
	m.touched.security = true
	return nil
}

func (m *Machine) replayQuota(r *logrecord.ClientQuotaRecord) error {
	entity := slices.Clone(r.Entity)
	slices.SortFunc(entity, func(a, b logrecord.QuotaEntity) int { return cmp.Compare(a.EntityType, b.EntityType) })
	key := quotaKey(entity)
	next := &ClientQuota{Entity: entity, Values: map[string]float64{}}
	if before, found := btree.Get(m.next.security.quotas, key); found {
		maps.Copy(next.Values, before.Values)
	}
	if r.Remove {
		delete(next.Values, r.QuotaKey)
	} else {
		next.Values[r.QuotaKey] = r.Value
	}
	if len(next.Values) == 0 {
		btree.Remove(&m.next.security.quotas, m.edit, key)
	} else {
		btree.Put(&m.next.security.quotas, m.edit, key, next)
	}
	m.touched.security = true
	return nil
}
