package security

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/console/call"
	"sluice/client/access"
	rules "sluice/internal/auth/acl"
)

type acl struct {
	Principal    string                      `json:"principal"`
	Host         string                      `json:"host"`
	Permission   kmsg.ACLPermissionType      `json:"permission"`
	Operation    kmsg.ACLOperation           `json:"operation"`
	ResourceType kmsg.ACLResourceType        `json:"resource_type"`
	Pattern      kmsg.ACLResourcePatternType `json:"pattern"`
	Resource     string                      `json:"resource"`
}

// validate rejects missing fields, and the wildcards that would make a deletion match many ACLs.
func (a acl) validate() error {
	if a.Permission <= kmsg.ACLPermissionTypeAny || a.Operation <= kmsg.ACLOperationAny ||
		a.ResourceType <= kmsg.ACLResourceTypeAny || a.Pattern <= kmsg.ACLResourcePatternTypeMatch {
		return call.BadRequest("an ACL needs a specific permission, operation, resource type and pattern")
	}
	return nil
}

type aclList struct {
	call.Paged
	Enabled bool  `json:"enabled" doc:"Whether an authorizer is configured."`
	ACLs    []acl `json:"acls"`
}

func (a acl) binding() rules.Binding {
	return rules.Binding{
		Type: rules.ResourceType(a.ResourceType), Pattern: rules.PatternType(a.Pattern), Name: a.Resource,
		Principal: a.Principal, Host: a.Host, Operation: rules.Operation(a.Operation), Permission: rules.Permission(a.Permission),
	}
}

func listACLs(c *call.Call, q call.Paging) (aclList, error) {
	bindings, err := access.DescribeACLs(c, c.Home, rules.Everything())
	if errors.Is(err, kerr.SecurityDisabled) {
		return aclList{}, nil
	}
	list := aclList{Enabled: true}
	for _, b := range bindings {
		a := b.Creation()
		list.ACLs = append(list.ACLs, acl{a.Principal, a.Host, a.PermissionType, a.Operation, a.ResourceType, a.ResourcePatternType, a.ResourceName})
	}
	list.ACLs, list.Paged = aclListing().Cut(q, list.ACLs)
	return list, call.Refusal(err)
}

func createACL(c *call.Call, a acl) (call.Empty, error) {
	if err := a.validate(); err != nil {
		return call.Empty{}, err
	}
	binding, err := access.Effective(a.binding())
	if err == nil {
		err = access.CheckGroupDenials(c, c.Client, []rules.Binding{binding})
	}
	if err != nil {
		return call.Empty{}, call.BadRequest("%w", err)
	}
	_, err = access.CreateACLs(c, c.Home, []rules.Binding{binding})
	return call.Empty{}, call.Refusal(err)
}

func deleteACL(c *call.Call, a acl) (call.Empty, error) {
	if err := a.validate(); err != nil {
		return call.Empty{}, err
	}
	_, err := access.DeleteACLs(c, c.Home, []rules.Filter{a.binding().Filter()})
	return call.Empty{}, call.Refusal(err)
}

func aclListing() call.Listing[acl] {
	return call.Listing[acl]{Columns: []call.ListColumn[acl]{
		call.TextColumn("Principal", func(a acl) string { return a.Principal }),
		call.TextColumn("Permission", func(a acl) string { return a.Permission.String() }),
		call.TextColumn("Operation", func(a acl) string { return a.Operation.String() }),
		call.TextColumn("Type", func(a acl) string { return a.ResourceType.String() }),
		call.TextColumn("Resource", func(a acl) string { return a.Resource }),
		call.TextColumn("Pattern", func(a acl) string { return a.Pattern.String() }),
		call.TextColumn("Host", func(a acl) string { return a.Host }),
	}}
}
