package console

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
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
	Enabled bool  `json:"enabled" doc:"Whether an authorizer is configured."`
	ACLs    []acl `json:"acls"`
}

func (c *call) listACLs(empty) (list aclList, err error) {
	request := kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	response, err := request.RequestWith(c, c.home)
	if err != nil || response.ErrorCode == kerr.SecurityDisabled.Code {
		return list, err
	}
	list.Enabled = true
	for _, r := range response.Resources {
		for _, a := range r.ACLs {
			list.ACLs = append(list.ACLs, acl{a.Principal, a.Host, a.PermissionType, a.Operation, r.ResourceType, r.ResourcePatternType, r.ResourceName})
		}
	}
	return list, errorOf(response.ErrorCode, response.ErrorMessage)
}

func (c *call) createACL(a acl) (empty, error) {
	if err := a.validate(); err != nil {
		return empty{}, err
	}
	request := kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: a.ResourceType, ResourceName: a.Resource, ResourcePatternType: a.Pattern,
		Principal: a.Principal, Host: a.Host, Operation: a.Operation, PermissionType: a.Permission,
	}}}
	response, err := request.RequestWith(c, c.home)
	if err != nil {
		return empty{}, err
	}
	for _, r := range response.Results {
		err = cmp.Or(err, errorOf(r.ErrorCode, r.ErrorMessage))
	}
	return empty{}, err
}

func (c *call) deleteACL(a acl) (empty, error) {
	if err := a.validate(); err != nil {
		return empty{}, err
	}
	request := kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: a.ResourceType, ResourceName: &a.Resource, ResourcePatternType: a.Pattern,
		Principal: &a.Principal, Host: &a.Host, Operation: a.Operation, PermissionType: a.Permission,
	}}}
	response, err := request.RequestWith(c, c.home)
	if err != nil {
		return empty{}, err
	}
	for _, r := range response.Results {
		err = cmp.Or(err, errorOf(r.ErrorCode, r.ErrorMessage))
	}
	return empty{}, err
}
