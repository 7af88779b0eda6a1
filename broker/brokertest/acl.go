package brokertest

import (
	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/broker/config"
)

// WithAuthorizer are the configs that Deny needs.
var WithAuthorizer = []string{"authorizer.class.name=" + config.StandardAuthorizer, "allow.everyone.if.no.acl.found=true"}

// Deny takes rights away from the cluster's client, and leaves it all others.
func (c *Cluster) Deny(rights ...*kadm.ACLBuilder) {
	const user = "User:ANONYMOUS"
	all := []*kadm.ACLBuilder{kadm.NewACLs().Topics("*").Groups("*").Clusters().Allow(user).Operations(kadm.OpAll)}
	for _, right := range rights {
		all = append(all, right.Deny(user))
	}
	for _, acls := range all {
		results, err := c.Admin.CreateACLs(c.Context(), acls.ResourcePatternType(kadm.ACLPatternLiteral))
		c.Must(err)
		c.Must(results[0].Err)
	}
	c.Converge()
}
