package plan

// The users, ACLs, quotas and cluster-wide configs in a repair.

import (
	"bytes"
	"fmt"

	"sluice/protocol/logrecord"
)

// SecurityChanges is what the cluster has forgotten of a state's metadata records.
type SecurityChanges struct {
	Add [][]byte
	// Revoke has the credentials and ACLs that were deleted, and that older metadata has brought back.
	Revoke []logrecord.ClusterRecord
	// Outdated names the others that have an earlier value, which a restore does not overwrite.
	Outdated []string
}

// An item is a metadata record, with what it sets.
type item struct {
	name    string
	encoded []byte
	record  logrecord.ClusterRecord
}

// items leaves out the records of a later Sluice.
func items(records [][]byte) (all []item, byName map[string]item) {
	byName = map[string]item{}
	for _, encoded := range records {
		record, _ := logrecord.ParseCluster(encoded)
		i := item{encoded: encoded, record: record}
		switch r := record.(type) {
		case *logrecord.UserScramCredentialRecord:
			i.name = fmt.Sprintf("the password of user %q (mechanism %d)", r.Name, r.Mechanism)
		case *logrecord.AccessControlEntryRecord:
			i.name = fmt.Sprintf("ACL %q", fmt.Sprint(r.Principal, "|", r.Host, "|", r.ResourceName, "|", r.ResourceType, r.PatternType, r.Operation, r.PermissionType))
			i.encoded = nil // its ID means nothing
		case *logrecord.ClientQuotaRecord:
			i.name = "the quota " + r.QuotaKey + " of" + entityName(r.Entity)
		case *logrecord.ConfigRecord:
			i.name = fmt.Sprintf("the config %s of %q (resource type %d)", r.Name, r.ResourceName, r.ResourceType)
		default:
			continue
		}
		all = append(all, i)
		byName[i.name] = i
	}
	return all, byName
}

func entityName(entity []logrecord.QuotaEntity) (name string) {
	for _, part := range entity {
		if part.EntityName == nil {
			name += " the default " + part.EntityType
		} else {
			name += fmt.Sprintf(" %s %q", part.EntityType, *part.EntityName)
		}
	}
	return name
}

// Security compares the records of the three states. What the cluster has changed itself stays.
func (m States) Security() (s SecurityChanges) {
	all, stored := items(m.Stored.Records)
	known, base := items(m.Base.Records)
	_, live := items(m.Live.Records)
	for _, i := range all {
		_, had := base[i.name]
		if _, has := live[i.name]; !has && !had {
			s.Add = append(s.Add, logrecord.AppendCluster(nil, i.record, i.record.MaxVersion()))
		}
	}
	for _, i := range known {
		now, has := live[i.name]
		if !has || !bytes.Equal(now.encoded, i.encoded) {
			continue
		}
		later, stays := stored[i.name]
		switch {
		case !stays && grantsAccess(i.record):
			s.Revoke = append(s.Revoke, i.record)
		case !stays || !bytes.Equal(later.encoded, i.encoded):
			s.Outdated = append(s.Outdated, i.name)
		}
	}
	return s
}

func grantsAccess(r logrecord.ClusterRecord) bool {
	switch r.(type) {
	case *logrecord.UserScramCredentialRecord, *logrecord.AccessControlEntryRecord:
		return true
	}
	return false
}
