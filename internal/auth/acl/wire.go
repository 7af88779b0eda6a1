package acl

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Creation converts b to an entry of a CreateAcls request.
func (b Binding) Creation() kmsg.CreateACLsRequestCreation {
	return kmsg.CreateACLsRequestCreation{
		ResourceType: kmsg.ACLResourceType(b.Type), ResourcePatternType: kmsg.ACLResourcePatternType(b.Pattern),
		ResourceName: b.Name, Principal: b.Principal, Host: b.Host,
		Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
	}
}

// FromCreation is the inverse of Binding.Creation.
func FromCreation(m kmsg.CreateACLsRequestCreation) Binding {
	return Binding{
		ResourceType(m.ResourceType), PatternType(m.ResourcePatternType), m.ResourceName,
		m.Principal, m.Host, Operation(m.Operation), Permission(m.PermissionType),
	}
}

// Deleted converts b to an entry of a DeleteAcls response.
func (b Binding) Deleted() kmsg.DeleteACLsResponseResultMatchingACL {
	return kmsg.DeleteACLsResponseResultMatchingACL{
		ResourceType: kmsg.ACLResourceType(b.Type), ResourcePatternType: kmsg.ACLResourcePatternType(b.Pattern),
		ResourceName: b.Name, Principal: b.Principal, Host: b.Host,
		Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
	}
}

// FromDeleted is the inverse of Binding.Deleted.
func FromDeleted(m kmsg.DeleteACLsResponseResultMatchingACL) Binding {
	return Binding{
		ResourceType(m.ResourceType), PatternType(m.ResourcePatternType), m.ResourceName,
		m.Principal, m.Host, Operation(m.Operation), Permission(m.PermissionType),
	}
}

// DeleteFilter converts f to an entry of a DeleteAcls request.
func (f Filter) DeleteFilter() kmsg.DeleteACLsRequestFilter {
	return kmsg.DeleteACLsRequestFilter{
		ResourceType: kmsg.ACLResourceType(f.Type), ResourcePatternType: kmsg.ACLResourcePatternType(f.Pattern),
		ResourceName: f.Name, Principal: f.Principal, Host: f.Host,
		Operation: kmsg.ACLOperation(f.Operation), PermissionType: kmsg.ACLPermissionType(f.Permission),
	}
}

// FromDeleteFilter is the inverse of Filter.DeleteFilter.
func FromDeleteFilter(m kmsg.DeleteACLsRequestFilter) Filter {
	return Filter{
		ResourceType(m.ResourceType), PatternType(m.ResourcePatternType), m.ResourceName,
		m.Principal, m.Host, Operation(m.Operation), Permission(m.PermissionType),
	}
}

// DescribeRequest converts f to a DescribeAcls request.
func (f Filter) DescribeRequest() *kmsg.DescribeACLsRequest {
	return &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceType(f.Type), ResourcePatternType: kmsg.ACLResourcePatternType(f.Pattern),
		ResourceName: f.Name, Principal: f.Principal, Host: f.Host,
		Operation: kmsg.ACLOperation(f.Operation), PermissionType: kmsg.ACLPermissionType(f.Permission),
	}
}

// FromDescribeRequest is the inverse of Filter.DescribeRequest.
func FromDescribeRequest(m *kmsg.DescribeACLsRequest) Filter {
	return Filter{
		ResourceType(m.ResourceType), PatternType(m.ResourcePatternType), m.ResourceName,
		m.Principal, m.Host, Operation(m.Operation), Permission(m.PermissionType),
	}
}

// Described sorts bindings in place and groups them by resource, for a DescribeAcls response.
func Described(bindings []Binding) (resources []kmsg.DescribeACLsResponseResource) {
	slices.SortFunc(bindings, Binding.Compare)
	for i, b := range bindings {
		m := b.Creation()
		if i == 0 || !b.SameResource(bindings[i-1]) {
			resources = append(resources, kmsg.DescribeACLsResponseResource{
				ResourceType: m.ResourceType, ResourceName: m.ResourceName, ResourcePatternType: m.ResourcePatternType,
			})
		}
		last := &resources[len(resources)-1]
		last.ACLs = append(last.ACLs, kmsg.DescribeACLsResponseResourceACL{
			Principal: m.Principal, Host: m.Host, Operation: m.Operation, PermissionType: m.PermissionType,
		})
	}
	return resources
}

// FromDescribed returns the bindings of a DescribeAcls response, sorted.
func FromDescribed(resources []kmsg.DescribeACLsResponseResource) (bindings []Binding) {
	for _, r := range resources {
		for _, entry := range r.ACLs {
			bindings = append(bindings, Binding{
				ResourceType(r.ResourceType), PatternType(r.ResourcePatternType), r.ResourceName,
				entry.Principal, entry.Host, Operation(entry.Operation), Permission(entry.PermissionType),
			})
		}
	}
	slices.SortFunc(bindings, Binding.Compare)
	return bindings
}
