package metadata

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/auth/acl"
	"sluice/protocol/logrecord"
)

type aclMachine struct{ *Machine }

func newACLMachine(t *testing.T, level int16) aclMachine {
	m := NewMachine(Settings{Random: rand.NewChaCha8([32]byte{}), Features: []Feature{{Name: FeatureMetadataVersion, Min: level, Max: level}}})
	if err := m.Replay(0, &logrecord.FeatureLevelRecord{Name: FeatureMetadataVersion, FeatureLevel: level}); err != nil {
		t.Fatal(err)
	}
	return aclMachine{m}
}

// run returns the result of an operation, or the code that rejects all of it.
func (m aclMachine) run(op Op) (Result, int16) {
	result, err := m.Plan(op, 0)
	if rejected, ok := errors.AsType[*Error](err); ok {
		return result, rejected.Code
	}
	m.Accept(result)
	return result, 0
}

func (m aclMachine) create(bindings ...acl.Binding) (Result, int16) {
	var request kmsg.CreateACLsRequest
	for _, b := range bindings {
		request.Creations = append(request.Creations, b.Creation())
	}
	return m.run(CreateACLs(&request))
}

func (m aclMachine) remove(filters ...acl.Filter) (Result, int16) {
	var request kmsg.DeleteACLsRequest
	for _, f := range filters {
		request.Filters = append(request.Filters, f.DeleteFilter())
	}
	return m.run(DeleteACLs(&request))
}

func numberedACL(n int) acl.Binding {
	return acl.Binding{Type: acl.Topic, Pattern: acl.Literal, Name: "t", Principal: fmt.Sprint("User:", n), Host: "*", Operation: acl.Read, Permission: acl.Allow}
}

func TestACLs_DuplicatesWriteOneRecord(t *testing.T) {
	m, b := newACLMachine(t, LatestMetadataVersion), numberedACL(1)
	first, _ := m.create(b, b)
	again, _ := m.create(b)
	with := m.Publish(1).Next
	removed, _ := m.remove(b.Filter(), acl.Everything())
	if len(first.Records) != 1 || len(again.Records) != 0 || len(removed.Records) != 1 {
		t.Errorf("records: %v, %v, %v", first.Records, again.Records, removed.Records)
	}
	if !with.ACLIndex().Contains(b) || m.Publish(1).Next.ACLIndex().Contains(b) {
		t.Error("an image's index does not match its ACLs")
	}
}

func TestACLs_CIDRNeedsItsMetadataVersion(t *testing.T) {
	b := numberedACL(1)
	b.Host = "10.0.0.0/8"
	for level, want := range map[int16]int16{levelCIDR - 1: kerr.UnsupportedVersion.Code, levelCIDR: 0} {
		result, _ := newACLMachine(t, level).create(b, numberedACL(2))
		if got := result.Response.(*kmsg.CreateACLsResponse).Results; got[0].ErrorCode != want || got[1].ErrorCode != 0 {
			t.Errorf("level %d: %+v", level, got)
		}
	}
}

func TestACLs_Limits(t *testing.T) {
	m := newACLMachine(t, LatestMetadataVersion)
	var bindings []acl.Binding
	var filters []acl.Filter
	for i := range maxRecordsPerOp + 1 {
		bindings, filters = append(bindings, numberedACL(i)), append(filters, numberedACL(i).Filter())
	}
	if _, code := m.create(bindings...); code != kerr.PolicyViolation.Code {
		t.Errorf("creating too many: code %d", code)
	}
	m.create(bindings[1:]...)
	if _, code := m.remove(slices.Repeat([]acl.Filter{acl.Everything()}, 1000)...); code != kerr.PolicyViolation.Code {
		t.Errorf("too many matches: code %d", code)
	}
	m.create(bindings[0])
	if _, code := m.remove(acl.Everything()); code != kerr.InvalidRequest.Code {
		t.Errorf("removing too many: code %d", code)
	}
	if result, code := m.remove(filters[1:]...); len(result.Records) != maxRecordsPerOp {
		t.Errorf("one filter per ACL: %d records, code %d", len(result.Records), code)
	}
}
