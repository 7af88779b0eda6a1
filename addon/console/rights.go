package console

// ACLs hide what a user may not describe, so an empty page or a refusal says how to get the rights.

import (
	"cmp"
	"fmt"
)

// concealed is part of each response that ACLs can leave empty.
type concealed struct {
	Advice string `json:"advice,omitempty" doc:"Set if the list is empty, and ACLs may be the cause."`
}

func (c *call) concealedIf(isEmpty bool) concealed {
	if !isEmpty {
		return concealed{}
	}
	if may, err := c.mayDescribeCluster(); may || err != nil {
		return concealed{}
	}
	return concealed{c.rightsAdvice()}
}

func (c *call) rightsAdvice() string {
	return fmt.Sprintf("ACLs are on, and you are User:%s. Log in as a user with more rights, or have this one "+
		"given ACLs or added to the broker config `super.users`.", cmp.Or(c.user.Name, "ANONYMOUS"))
}

// withRightsAdvice adds the advice to a refusal by ACLs.
func (c *call) withRightsAdvice(err error) error {
	if !isDenial(err) {
		return err
	}
	return fmt.Errorf("%w\n%s", err, c.rightsAdvice())
}
