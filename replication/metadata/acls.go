package metadata

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/auth/acl"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/internal/btree"
)

// ACLIndex returns the ACLs, indexed for access checks.
func (i *Image) ACLIndex() *acl.Index { return &i.security.aclIndex }

// ACLs returns the ACLs that match a filter.
func (i *Image) ACLs(filter acl.Filter) (matches []acl.Binding) {
	for r := range i.AccessControlEntries() {
		if b := ACLOf(r); filter.Matches(b) {
			matches = append(matches, b)
		}
	}
	return matches
}

// ACL returns the ACL with an ID.
func (i *Image) ACL(id uuid.UUID) (acl.Binding, bool) {
	if r, found := btree.Get(i.security.acls, keyOf(id)); found {
		return ACLOf(r), true
	}
	return acl.Binding{}, false
}

// ACLOf returns the ACL that a record stores.
func ACLOf(r *logrecord.AccessControlEntryRecord) acl.Binding {
	return acl.Binding{
		Type: acl.ResourceType(r.ResourceType), Pattern: acl.PatternType(r.PatternType), Name: r.ResourceName,
		Principal: r.Principal, Host: r.Host, Operation: acl.Operation(r.Operation), Permission: acl.Permission(r.PermissionType),
	}
}

func (m *Machine) replayACL(r *logrecord.AccessControlEntryRecord) error {
	s := &m.next.security
	if _, found := btree.Get(s.acls, keyOf(r.ID)); found {
		return fmt.Errorf("duplicate ACL id %s", r.ID)
	}
	btree.Put(&s.acls, m.edit, keyOf(r.ID), r)
	s.aclIndex = s.aclIndex.With(ACLOf(r))
	m.touched.acls[r.ID] = struct{}{}
	return nil
}

func (m *Machine) replayRemoveACL(r *logrecord.RemoveAccessControlEntryRecord) error {
	s := &m.next.security
	entry, found := btree.Get(s.acls, keyOf(r.ID))
	if !found {
		return fmt.Errorf("no access control entry has id %s", r.ID)
	}
	btree.Remove(&s.acls, m.edit, keyOf(r.ID))
	s.aclIndex = s.aclIndex.Without(ACLOf(entry))
	m.touched.acls[r.ID] = struct{}{}
	return nil
}

// CreateACLs adds the valid ACLs of a request atomically. Creating an existing ACL succeeds.
func CreateACLs(req *kmsg.CreateACLsRequest) Op {
	return func(m *Machine, _ int64) (Result, error) {
		resp := req.ResponseKind().(*kmsg.CreateACLsResponse)
		resp.Results = make([]kmsg.CreateACLsResponseResult, len(req.Creations))
		result := Result{Response: resp}
		added := map[acl.Binding]bool{}
		for i, creation := range req.Creations {
			b, out := acl.FromCreation(creation), &resp.Results[i]
			if err := m.checkACL(b); err != nil {
				out.ErrorCode, out.ErrorMessage = err.Code, err.message()
				continue
			}
			out.ErrorMessage = new("")
			if added[b] || m.next.security.aclIndex.Contains(b) {
				continue
			}
			added[b] = true
			if len(added) > maxRecordsPerOp {
				return Result{}, errTooLarge
			}
			id, err := uuid.New(m.settings.Random)
			if err != nil {
				return Result{}, reject(kerr.UnknownServerError, "generating an ACL id: %v", err)
			}
			result.Records = append(result.Records, &logrecord.AccessControlEntryRecord{
				ID: id, ResourceType: int8(b.Type), ResourceName: b.Name, PatternType: int8(b.Pattern),
				Principal: b.Principal, Host: b.Host, Operation: int8(b.Operation), PermissionType: int8(b.Permission),
			})
		}
		return result, nil
	}
}

func (m *Machine) checkACL(b acl.Binding) *Error {
	switch {
	case b.Type == acl.Cluster && b.Name != acl.ClusterName:
		return reject(kerr.InvalidRequest, "The only valid name for the CLUSTER resource is %s", acl.ClusterName)
	case b.Name == "":
		return reject(kerr.InvalidRequest, "Invalid empty resource name")
	case !b.Type.Known() || b.Type == acl.AnyResource:
		return reject(kerr.InvalidRequest, "Invalid resourceType %s", b.Type)
	case b.Pattern != acl.Literal && b.Pattern != acl.Prefixed:
		return reject(kerr.InvalidRequest, "Invalid patternType %s", b.Pattern)
	case !b.Operation.Known() || b.Operation == acl.AnyOperation:
		return reject(kerr.InvalidRequest, "Invalid operation %s", b.Operation)
	case b.Permission != acl.Allow && b.Permission != acl.Deny:
		return reject(kerr.InvalidRequest, "Invalid permissionType %s", b.Permission)
	case !strings.Contains(b.Principal, ":"):
		return reject(kerr.InvalidRequest, "Could not parse principal from `%s` (no colon is present separating the principal type from the principal name)", b.Principal)
	case b.Host == "":
		return reject(kerr.InvalidRequest, "Host pattern cannot be null or empty")
	case !strings.Contains(b.Host, "/"):
		return nil
	case m.MetadataVersion() < levelCIDR:
		return reject(kerr.UnsupportedVersion, "CIDR-based ACL host patterns require metadata version 4.4-IV1 or higher.")
	}
	if _, err := acl.ParseCIDR(b.Host); err != nil {
		return reject(kerr.InvalidRequest, "Invalid CIDR notation '%s': %v", b.Host, err)
	}
	return nil
}

// Limits on one DeleteAcls request, which occupies the controller while it runs. The response lists
// an ACL once for each filter that matches it.
const (
	maxACLComparisons = 20_000_000
	maxACLMatches     = 10 * maxRecordsPerOp
	// maxRepeatedACLBytes limits the text of the ACLs that the response lists again. Only that can be
	// more than the controller holds.
	maxRepeatedACLBytes = 8 << 20
)

// DeleteACLs atomically removes the ACLs that match any filter of a request.
func DeleteACLs(req *kmsg.DeleteACLsRequest) Op {
	return func(m *Machine, _ int64) (Result, error) {
		resp := req.ResponseKind().(*kmsg.DeleteACLsResponse)
		resp.Results = make([]kmsg.DeleteACLsResponseResult, len(req.Filters))
		result := Result{Response: resp}
		candidates := m.aclCandidates()
		removed := map[uuid.UUID]bool{}
		comparisons, matches, repeatedBytes := 0, 0, 0
		for i, f := range req.Filters {
			filter, out := acl.FromDeleteFilter(f), &resp.Results[i]
			if err := checkACLFilter(filter); err != nil {
				out.ErrorCode, out.ErrorMessage = err.Code, err.message()
				continue
			}
			for _, r := range candidates(filter) {
				comparisons++
				if b := ACLOf(r); filter.Matches(b) {
					out.MatchingACLs = append(out.MatchingACLs, b.Deleted())
					if removed[r.ID] {
						repeatedBytes += len(b.Name) + len(b.Principal) + len(b.Host)
					} else {
						removed[r.ID] = true
						result.Records = append(result.Records, &logrecord.RemoveAccessControlEntryRecord{ID: r.ID})
					}
				}
			}
			if len(removed) > maxRecordsPerOp {
				return Result{}, reject(kerr.InvalidRequest, "Cannot remove more than %d acls in a single delete operation.", maxRecordsPerOp)
			}
			matches += len(out.MatchingACLs)
			if matches > maxACLMatches || comparisons > maxACLComparisons || repeatedBytes > maxRepeatedACLBytes {
				return Result{}, errTooLarge
			}
		}
		return result, nil
	}
}

// aclCandidates returns a function that narrows down the ACLs that a filter can match, so that a
// request with one filter per ACL does not take quadratic time.
func (m *Machine) aclCandidates() func(acl.Filter) []*logrecord.AccessControlEntryRecord {
	var all []*logrecord.AccessControlEntryRecord
	named := map[[2]string][]*logrecord.AccessControlEntryRecord{}
	for r := range btree.Values(m.next.security.acls) {
		key := [2]string{r.ResourceName, r.Principal}
		all, named[key] = append(all, r), append(named[key], r)
	}
	return func(f acl.Filter) []*logrecord.AccessControlEntryRecord {
		if f.Name == nil || f.Principal == nil || f.Pattern == acl.Match {
			return all
		}
		return named[[2]string{*f.Name, *f.Principal}]
	}
}

func checkACLFilter(f acl.Filter) *Error {
	switch {
	case !f.Type.Known() || !f.Pattern.Known():
		return reject(kerr.InvalidRequest, "Unknown patternFilter.")
	case !f.Operation.Known() || !f.Permission.Known():
		return reject(kerr.InvalidRequest, "Unknown entryFilter.")
	}
	return nil
}
