package schemas

import (
	"context"
	"net/http"
)

// LookUp returns the version under which a subject holds a schema.
func (c *Client) LookUp(ctx context.Context, subject string, d Definition) (Version, error) {
	request, err := d.request()
	if err != nil {
		return Version{}, err
	}
	var found response
	err = c.api.Do(ctx, http.MethodPost, subjectPath(subject), request, &found)
	return found.version(), failed(err, "look up the schema under %s", subject)
}

// ClusterID returns the ID of the Kafka cluster that holds the registry's schemas.
func (c *Client) ClusterID(ctx context.Context) (string, error) {
	var described struct {
		Scope struct{ Clusters map[string]string }
	}
	err := c.api.Do(ctx, http.MethodGet, "/v1/metadata/id", nil, &described)
	return described.Scope.Clusters["kafka-cluster"], failed(err, "identify the registry")
}
