package schemas

import "context"

// LookUp returns the version under which a subject holds a schema.
func (c *Client) LookUp(ctx context.Context, subject string, d Definition) (Version, error) {
	request, err := d.request()
	if err != nil {
		return Version{}, err
	}
	found, err := c.api.LookupSchema(ctx, subject, request)
	return versionOf(found), failed(err, "look up the schema under %s", subject)
}
