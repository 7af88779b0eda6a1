package metadata

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/auth/acl"
	"sluice/protocol/logrecord"
)

func TestCreateACLs_ChecksEachField(t *testing.T) {
	for i, test := range []struct {
		change func(*acl.Binding)
		valid  bool
	}{
		{change: func(b *acl.Binding) { b.Type, b.Name = acl.Cluster, acl.ClusterName }, valid: true},
		{change: func(b *acl.Binding) { b.Pattern, b.Permission = acl.Prefixed, acl.Deny }, valid: true},
		{change: func(b *acl.Binding) { b.Type = acl.Cluster }, valid: false},
		{change: func(b *acl.Binding) { b.Name = "" }, valid: false},
		{change: func(b *acl.Binding) { b.Type = 99 }, valid: false},
		{change: func(b *acl.Binding) { b.Type = acl.AnyResource }, valid: false},
		{change: func(b *acl.Binding) { b.Pattern = acl.Match }, valid: false},
		{change: func(b *acl.Binding) { b.Operation = 99 }, valid: false},
		{change: func(b *acl.Binding) { b.Operation = acl.AnyOperation }, valid: false},
		{change: func(b *acl.Binding) { b.Permission = acl.AnyPermission }, valid: false},
		{change: func(b *acl.Binding) { b.Principal = "alice" }, valid: false},
		{change: func(b *acl.Binding) { b.Host = "" }, valid: false},
	} {
		b := numberedACL(i)
		test.change(&b)
		result, _ := newACLMachine(t, LatestMetadataVersion).create(b)
		code := result.Response.(*kmsg.CreateACLsResponse).Results[0].ErrorCode
		if stored := len(result.Records) == 1; stored != test.valid || (code == kerr.InvalidRequest.Code) == test.valid {
			t.Errorf("%s: stored %v, with code %d", b, stored, code)
		}
	}
}

func TestDeleteACLs_RemovesOnlyMatches(t *testing.T) {
	for i, test := range []struct {
		change  func(*acl.Filter)
		removed int
		code    int16
	}{
		{change: func(f *acl.Filter) { f.Operation = acl.Write }, removed: 0, code: 0},
		{change: func(f *acl.Filter) { f.Name = nil }, removed: 1, code: 0},
		{change: func(f *acl.Filter) { f.Principal = nil }, removed: 1, code: 0},
		{change: func(f *acl.Filter) { f.Pattern, f.Name = acl.Match, new("topic") }, removed: 1, code: 0},
		{change: func(f *acl.Filter) { f.Type = 99 }, removed: 0, code: kerr.InvalidRequest.Code},
		{change: func(f *acl.Filter) { f.Pattern = 99 }, removed: 0, code: kerr.InvalidRequest.Code},
		{change: func(f *acl.Filter) { f.Operation = 99 }, removed: 0, code: kerr.InvalidRequest.Code},
		{change: func(f *acl.Filter) { f.Permission = 99 }, removed: 0, code: kerr.InvalidRequest.Code},
	} {
		m, b := newACLMachine(t, LatestMetadataVersion), numberedACL(1)
		b.Pattern = acl.Prefixed
		m.create(b)
		f := b.Filter()
		test.change(&f)
		result, _ := m.remove(f)
		if code := result.Response.(*kmsg.DeleteACLsResponse).Results[0].ErrorCode; len(result.Records) != test.removed || code != test.code {
			t.Errorf("case %d: %d removed, with code %d", i, len(result.Records), code)
		}
	}
}

func TestImage_ACLs(t *testing.T) {
	m, b := newACLMachine(t, LatestMetadataVersion), numberedACL(1)
	result, _ := m.create(b, numberedACL(2))
	image, stored := m.Publish(1).Next, result.Records[0].(*logrecord.AccessControlEntryRecord)
	if got := image.ACLs(b.Filter()); !slices.Equal(got, []acl.Binding{b}) {
		t.Errorf("the filter selects %v", got)
	}
	if got, found := image.ACL(stored.ID); !found || got != b {
		t.Errorf("by id: %v, %v", got, found)
	}
	if err := m.Replay(m.NextOffset(), stored); err == nil {
		t.Error("an id is used twice")
	}
}

func TestDeleteACLs_LimitsTheTextThatItRepeats(t *testing.T) {
	m, long := newACLMachine(t, LatestMetadataVersion), numberedACL(1)
	const repeats = 1024
	long.Name = string(slices.Repeat([]byte("x"), maxRepeatedACLBytes/repeats-len(long.Principal)-len(long.Host)))
	m.create(long)
	most := slices.Repeat([]acl.Filter{acl.Everything()}, 1+repeats)
	if _, code := m.remove(append(most, acl.Everything())...); code != kerr.PolicyViolation.Code {
		t.Errorf("too much text: code %d", code)
	}
	if _, code := m.remove(most...); code != 0 {
		t.Errorf("the most text: code %d", code)
	}
}

func TestDeleteACLs_WorkLimits(t *testing.T) {
	const stored = 1000
	m := newACLMachine(t, LatestMetadataVersion)
	var bindings []acl.Binding
	for i := range stored {
		bindings = append(bindings, numberedACL(i))
	}
	m.create(bindings...)
	nothing := acl.Everything()
	nothing.Type = acl.Group
	most := slices.Repeat([]acl.Filter{nothing}, maxACLComparisons/stored)
	if _, code := m.remove(most...); code != 0 {
		t.Errorf("the most comparisons: code %d", code)
	}
	if _, code := m.remove(append(most, nothing)...); code != kerr.PolicyViolation.Code {
		t.Errorf("too many comparisons: code %d", code)
	}
	most = slices.Repeat([]acl.Filter{acl.Everything()}, maxACLMatches/stored)
	if _, code := m.remove(append(most, bindings[0].Filter())...); code != kerr.PolicyViolation.Code {
		t.Errorf("too many matches: code %d", code)
	}
	if _, code := m.remove(most...); code != 0 {
		t.Errorf("the most matches: code %d", code)
	}
}
