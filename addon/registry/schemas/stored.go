package schemas

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"sluice/addon/registry/schema"
	"sluice/internal/retry"
)

// Stored is a version with all that another registry needs to hold the same one.
type Stored struct {
	Subject    string          `json:"subject"`
	Version    int             `json:"version"`
	ID         int32           `json:"id"`
	Type       schema.Type     `json:"schemaType"`
	Text       string          `json:"schema"`
	References []Reference     `json:"references,omitempty"`
	Metadata   json.RawMessage `json:"metadata,omitempty"`
	RuleSet    json.RawMessage `json:"ruleSet,omitempty"`
	Deleted    bool            `json:"-"` // softly, so that records can still name its ID
}

func (s Stored) String() string { return describeVersion(s.Subject, s.Version) }

// A slot is a version number of a subject.
type slot struct {
	subject string
	version int
}

func (s Stored) slot() slot { return slot{s.Subject, s.Version} }

// listed is a version in a response. Some registries do not say whether it is deleted.
type listed struct {
	Stored
	Deleted *bool `json:"deleted"`
}

// Contents are the schemas of a registry, in all its contexts.
type Contents struct {
	// Versions has each version after its references and its subject's earlier versions.
	Versions []Stored
	// Unreadable are the subjects that the user may list but not read.
	Unreadable []string
}

// throttled paces a request that the registry refuses for its rate limit or its load.
var throttled = retry.Policy{First: 250 * time.Millisecond, Max: 2 * time.Second, Patience: 10 * time.Second}

// patiently repeats one request. Beginning a whole reading again would meet the same rate limit.
func patiently[T any](ctx context.Context, request func(context.Context) (T, error)) (result T, _ error) {
	isThrottled := func(err error) bool {
		refused, ok := errors.AsType[*sr.ResponseError](err)
		return ok && (refused.StatusCode == http.StatusTooManyRequests || refused.StatusCode == http.StatusServiceUnavailable)
	}
	err := throttled.Do(ctx, isThrottled, func() (err error) {
		result, err = request(ctx)
		return err
	})
	return result, err
}

func getPatiently[T any](ctx context.Context, c *Client, path string) (T, error) {
	return patiently(ctx, func(ctx context.Context) (body T, err error) {
		err = c.api.Do(ctx, http.MethodGet, path, nil, &body)
		return body, err
	})
}

func (c *Client) listNumbers(ctx context.Context, subject string) ([]int, error) {
	return patiently(ctx, func(ctx context.Context) ([]int, error) { return c.VersionNumbers(ctx, subject) })
}

// Contents returns every version, also those that are deleted softly. That usually takes three to five
// requests. Each waits up to ten seconds for a registry that responds with status 429 or 503.
func (c *Client) Contents(ctx context.Context) (Contents, error) {
	subjects, err := patiently(sr.WithParams(ctx, sr.ShowDeleted), c.Subjects)
	if err != nil {
		return Contents{}, err
	}
	var contents Contents
	bulk := c.listAll(ctx, sr.ShowDeleted)
	live := sync.OnceValue(func() map[string]map[int]listed { return c.listAll(ctx) })
	for _, subject := range subjects {
		versions, err := c.storedUnder(ctx, subject, bulk[subject], func() map[int]listed { return live()[subject] })
		switch refused, _ := errors.AsType[*Error](err); {
		case err == nil:
			contents.Versions = append(contents.Versions, versions...)
		case refused != nil && refused.Status == http.StatusForbidden:
			contents.Unreadable = append(contents.Unreadable, subject)
		default:
			return Contents{}, err
		}
	}
	contents.Versions = inImportOrder(contents.Versions)
	return contents, nil
}

// LatestStored returns the latest live version of each subject, as far as the registry lists them all at once.
func (c *Client) LatestStored(ctx context.Context) map[string]Stored {
	latest := map[string]Stored{}
	for subject, versions := range c.listAll(ctx, sr.LatestOnly) {
		v := versions[slices.Max(slices.Collect(maps.Keys(versions)))].Stored
		v.Type = cmp.Or(v.Type, schema.Avro)
		latest[subject] = v
	}
	return latest
}

// listAll returns the versions by subject and number, or nil if the registry cannot list them all at once.
func (c *Client) listAll(ctx context.Context, params ...sr.Param) map[string]map[int]listed {
	all := map[string]map[int]listed{}
	for offset, grew := 0, true; grew; {
		page, err := getPatiently[[]listed](sr.WithParams(ctx, append(params, sr.Offset(offset))...), c, "/schemas")
		if err != nil {
			return nil
		}
		offset += len(page)
		grew = false // a registry may ignore the offset
		for _, v := range page {
			if all[v.Subject] == nil {
				all[v.Subject] = map[int]listed{}
			}
			_, known := all[v.Subject][v.Version]
			grew = grew || !known
			all[v.Subject][v.Version] = v
		}
	}
	return all
}

// storedUnder asks for whatever listAll has not revealed of a subject. listedLive returns its part of
// the list without deleted versions.
func (c *Client) storedUnder(ctx context.Context, subject string, known map[int]listed, listedLive func() map[int]listed) (versions []Stored, err error) {
	if len(known) == 0 {
		known, err = c.listSingly(sr.WithParams(ctx, sr.ShowDeleted), subject)
		if err != nil {
			return nil, err
		}
	}
	var live []int
	if slices.ContainsFunc(slices.Collect(maps.Values(known)), func(v listed) bool { return v.Deleted == nil }) {
		live = slices.Sorted(maps.Keys(listedLive()))
		// Absence from that list proves no deletion: its pages shift when another version is deleted.
		if !slices.Equal(live, slices.Sorted(maps.Keys(known))) {
			live, err = c.listNumbers(ctx, subject)
		}
		if err != nil && !IsNotFound(err) {
			return nil, err
		}
	}
	for _, number := range slices.Sorted(maps.Keys(known)) {
		v := known[number].Stored
		v.Type = cmp.Or(v.Type, schema.Avro)
		v.Deleted = *cmp.Or(known[number].Deleted, new(!slices.Contains(live, number)))
		versions = append(versions, v)
	}
	return versions, nil
}

// listSingly leaves out what is deleted permanently meanwhile.
func (c *Client) listSingly(ctx context.Context, subject string) (map[int]listed, error) {
	numbers, err := c.listNumbers(ctx, subject)
	if err != nil && !IsNotFound(err) {
		return nil, err
	}
	versions := map[int]listed{}
	for _, number := range numbers {
		v, err := getPatiently[listed](ctx, c, fmt.Sprintf("/subjects/%s/versions/%d", url.PathEscape(subject), number))
		switch err := failed(err, "get %s", describeVersion(subject, number)); {
		case err == nil && v.Subject == subject: // else the subject is an alias
			versions[number] = v
		case err != nil && !IsNotFound(err):
			return nil, err
		}
	}
	return versions, nil
}

// inImportOrder takes versions that are sorted by subject and number.
func inImportOrder(sorted []Stored) (ordered []Stored) {
	unvisited := map[slot]int{}
	for i, v := range sorted {
		unvisited[v.slot()] = i
	}
	var visit func(slot)
	visit = func(s slot) {
		i, pending := unvisited[s]
		if !pending {
			return
		}
		delete(unvisited, s)
		if i > 0 && sorted[i-1].Subject == s.subject {
			visit(sorted[i-1].slot())
		}
		for _, r := range sorted[i].References {
			visit(slot{Imported(s.subject, r.Subject), r.Version})
		}
		ordered = append(ordered, sorted[i])
	}
	for _, v := range sorted {
		visit(v.slot())
	}
	return ordered
}

// Imported returns the full name of the subject that a reference of another subject names.
func Imported(referrer, subject string) string {
	return strings.TrimPrefix(inContextOf(referrer, subject), ":.:") // which names the default context
}
