package schemas

import (
	"context"

	"github.com/twmb/franz-go/pkg/sr"
)

// PreviewDelete returns the numbers of the versions that DeleteVersion would delete now or, for
// version 0, that DeleteSubject would.
func (c *Client) PreviewDelete(ctx context.Context, subject string, version int, permanent bool) ([]int, error) {
	if permanent && version != Latest {
		ctx = sr.WithParams(ctx, sr.ShowDeleted)
	}
	if version == 0 {
		return c.VersionNumbers(ctx, subject)
	}
	v, err := c.Version(ctx, subject, version)
	return []int{v.Version}, err
}
