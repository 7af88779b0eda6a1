package call

// ACLs hide what a user may not describe, so an empty page or a refusal says how to get the rights.

import (
	"cmp"
	"fmt"
)

// Concealed is part of each response that ACLs can leave empty.
type Concealed struct {
	Advice string `json:"advice,omitempty" doc:"Set if the list is empty, and ACLs may be the cause."`
}

func (c *Call) ConcealedIf(isEmpty bool) Concealed {
	if !isEmpty {
		return Concealed{}
	}
	if may, err := c.MayDescribeCluster(); may || err != nil {
		return Concealed{}
	}
	return c.Denied()
}

// Denied is for a list that ACLs are known to have left empty.
func (c *Call) Denied() Concealed { return Concealed{c.rightsAdvice()} }

func (c *Call) rightsAdvice() string {
	return fmt.Sprintf("ACLs are on, and you are User:%s. Log in as a user with more rights, or have this one "+
		"given ACLs or added to the broker config `super.users`.", cmp.Or(c.user.Name, "ANONYMOUS"))
}

// withRightsAdvice adds the advice to a refusal by ACLs.
func (c *Call) withRightsAdvice(err error) error {
	if !isDenial(err) {
		return err
	}
	return fmt.Errorf("%w\n%s", err, c.rightsAdvice())
}
