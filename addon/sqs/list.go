package sqs

import (
	"encoding/base64"
	"slices"
	"strings"

	"sluice/addon/sqs/sqswire"
	"sluice/internal/auth/acl"
	"sluice/replication/metadata"
)

const maxListed = 1000

type page struct {
	MaxResults *int64
	NextToken  string
}

type listInput struct {
	QueueNamePrefix string
	page
}

type listOutput struct {
	QueueURLs []string `json:"QueueUrls,omitempty"`
	NextToken string   `json:",omitempty"`
}

type sourcesInput struct {
	target
	page
}

type sourcesOutput struct {
	QueueURLs []string `json:"queueUrls"`
	NextToken string   `json:",omitempty"`
}

func (c *call) getQueueURL(in *struct{ QueueName string }) (target, error) {
	if in.QueueName == "" {
		return target{}, sqswire.Missing("QueueName")
	}
	_, err := c.find(in.QueueName)
	return target{c.url(in.QueueName)}, err
}

func (c *call) listQueues(in *listInput) (out listOutput, err error) {
	out.QueueURLs, out.NextToken, err = c.list(in.page, func(q *queue) bool { return strings.HasPrefix(q.name, in.QueueNamePrefix) })
	return out, err
}

func (c *call) listDeadLetterSourceQueues(in *sourcesInput) (out sourcesOutput, err error) {
	dead, err := c.resolve(in.target)
	if err != nil {
		return out, err
	}
	out.QueueURLs, out.NextToken, err = c.list(in.page, func(q *queue) bool {
		return q.Redrive.Target == dead.name && c.may(acl.DescribeConfigs.On(acl.Group, q.name))
	})
	return out, err
}

// list returns a page of the URLs of the matching queues that the caller may see. As in SQS, there is
// a next page only for a caller that sets MaxResults.
func (c *call) list(p page, matches func(*queue) bool) (urls []string, nextToken string, err error) {
	limit, err := bounded("MaxResults", p.MaxResults, maxListed, 1, maxListed)
	if err != nil {
		return nil, "", err
	}
	after, err := base64.RawURLEncoding.DecodeString(p.NextToken)
	if err != nil {
		return nil, "", sqswire.InvalidParameterValue.Errorf("Invalid NextToken value.")
	}
	urls = []string{}
	last := ""
	for _, q := range c.allQueues() {
		if q.name <= string(after) || !matches(q) || !c.maySee(q.name) {
			continue
		}
		if int64(len(urls)) == limit {
			if p.MaxResults != nil {
				nextToken = base64.RawURLEncoding.EncodeToString([]byte(last))
			}
			break
		}
		urls = append(urls, c.url(q.name))
		last = q.name
	}
	return urls, nextToken, nil
}

// allQueues returns the queues by name.
func (s *Server) allQueues() (all []*queue) {
	for resource := range s.Image().ConfigResources() {
		if resource.Type != metadata.GroupResource {
			continue
		}
		if q := s.lookUp(resource.Name); q != nil {
			all = append(all, q)
		}
	}
	slices.SortFunc(all, func(a, b *queue) int { return strings.Compare(a.name, b.name) })
	return all
}
