package console

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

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
		return badRequest("an ACL needs a specific permission, operation, resource type and pattern")
	}
	return nil
}

type aclList struct {
	paged
	Enabled bool  `json:"enabled" doc:"Whether an authorizer is configured."`
	ACLs    []acl `json:"acls"`
}

func (a acl) binding() rules.Binding {
	return rules.Binding{
		Type: rules.ResourceType(a.ResourceType), Pattern: rules.PatternType(a.Pattern), Name: a.Resource,
		Principal: a.Principal, Host: a.Host, Operation: rules.Operation(a.Operation), Permission: rules.Permission(a.Permission),
	}
}

func (c *call) listACLs(q paging) (aclList, error) {
	bindings, err := access.DescribeACLs(c, c.home, rules.Everything())
	if errors.Is(err, kerr.SecurityDisabled) {
		return aclList{}, nil
	}
	list := aclList{Enabled: true}
	for _, b := range bindings {
		a := b.Creation()
		list.ACLs = append(list.ACLs, acl{a.Principal, a.Host, a.PermissionType, a.Operation, a.ResourceType, a.ResourcePatternType, a.ResourceName})
	}
	list.ACLs, list.paged = aclListing().cut(q, list.ACLs)
	return list, refusal(err)
}

func (c *call) createACL(a acl) (empty, error) {
	if err := a.validate(); err != nil {
		return empty{}, err
	}
	binding, err := access.Effective(a.binding())
	if err != nil {
		return empty{}, badRequest("%w", err)
	}
	_, err = access.CreateACLs(c, c.home, []rules.Binding{binding})
	return empty{}, refusal(err)
}

func (c *call) deleteACL(a acl) (empty, error) {
	if err := a.validate(); err != nil {
		return empty{}, err
	}
	_, err := access.DeleteACLs(c, c.home, []rules.Filter{a.binding().Filter()})
	return empty{}, refusal(err)
}
