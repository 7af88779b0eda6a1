package schemas

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/sr"

	"sluice/addon/registry/schema"
	"sluice/protocol/schemawire"
)

// Latest is the number that stands for a subject's latest version.
const Latest = -1

// Reference names a version of another subject that a schema imports.
type Reference = sr.SchemaReference

// Definition is a schema as the registry's API has it.
type Definition struct {
	Type       schema.Type `json:"type"`
	Text       string      `json:"schema"`
	References []Reference `json:"references,omitempty"`
	// Metadata and Rules are in the form of the API, or empty.
	Metadata json.RawMessage `json:"-"`
	Rules    json.RawMessage `json:"-"`
}

// Version is a registered schema. One that was fetched by id or guid has no subject and version.
type Version struct {
	Subject string `json:"subject,omitempty"`
	Version int    `json:"version,omitempty"`
	ID      int32  `json:"id,omitempty"`
	GUID    string `json:"guid,omitempty"` // older registries have none
	Definition
}

// annotations stay raw, because the library's types lack parts of them.
type annotations struct {
	Metadata json.RawMessage `json:"metadata,omitempty"`
	Rules    json.RawMessage `json:"ruleSet,omitempty"`
}

// A proposal is the body of a registration or a look-up.
type proposal struct {
	Text       string        `json:"schema"`
	Type       sr.SchemaType `json:"schemaType,omitempty"`
	References []Reference   `json:"references,omitempty"`
	Version    int           `json:"version,omitempty"`
	annotations
}

// A response describes a version.
type response struct {
	Subject string `json:"subject"`
	ID      int32  `json:"id"`
	GUID    string `json:"guid"`
	proposal
}

func (d Definition) request() (proposal, error) {
	p := proposal{Text: d.Text, References: d.References, annotations: annotations{d.Metadata, d.Rules}}
	if !utf8.ValidString(d.Text) { // the request's JSON would replace those bytes
		return p, errors.New("the schema is not valid UTF-8: save it as UTF-8")
	}
	err := p.Type.UnmarshalText([]byte(d.Type))
	return p, err
}

func (r response) version() Version {
	return Version{r.Subject, r.Version, r.ID, r.GUID, Definition{schema.Type(r.Type.String()), r.Text, r.References, r.Metadata, r.Rules}}
}

func versionOf(s sr.SubjectSchema) Version {
	return Version{s.Subject, s.Version, int32(s.ID), s.GUID, Definition{Type: schema.Type(s.Type.String()), Text: s.Schema.Schema, References: s.References}}
}

func subjectPath(subject string) string { return "/subjects/" + url.PathEscape(subject) }

func describeVersion(subject string, version int) string {
	if version == Latest {
		return "the latest version of " + subject
	}
	return fmt.Sprintf("version %d of %s", version, subject)
}

// Subjects returns the names of the subjects, sorted.
func (c *Client) Subjects(ctx context.Context) ([]string, error) {
	subjects, err := c.api.Subjects(ctx)
	slices.Sort(subjects)
	return subjects, failed(err, "list the subjects")
}

// LatestVersions returns the latest version of each subject, sorted by subject. If the user may list
// a subject but not read it, only Subject is set.
func (c *Client) LatestVersions(ctx context.Context) ([]Version, error) {
	subjects, err := c.Subjects(ctx)
	if err != nil {
		return nil, err
	}
	// One request usually does. A registry may cut that list short or lack the route, so whatever it
	// leaves out is fetched singly.
	listed, _ := c.api.AllSchemas(sr.WithParams(ctx, sr.LatestOnly))
	latest := map[string]Version{}
	for _, s := range listed {
		if s.Version > latest[s.Subject].Version {
			latest[s.Subject] = versionOf(s)
		}
	}
	versions := []Version{}
	for _, subject := range subjects {
		v, found := latest[subject]
		if !found {
			v, err = c.Version(ctx, subject, Latest)
			switch refused, _ := errors.AsType[*Error](err); {
			case err == nil:
			case IsNotFound(err):
				continue // deleted meanwhile
			case refused.Status == http.StatusForbidden:
				v = Version{Subject: subject}
			default:
				return nil, err
			}
		}
		versions = append(versions, v)
	}
	return versions, nil
}

// VersionNumbers returns the numbers of a subject's versions, in ascending order.
func (c *Client) VersionNumbers(ctx context.Context, subject string) ([]int, error) {
	numbers, err := c.api.SubjectVersions(ctx, subject)
	slices.Sort(numbers)
	return numbers, failed(err, "list the versions of %s", subject)
}

// Versions returns all versions of a subject, oldest first. It sends one request for each.
func (c *Client) Versions(ctx context.Context, subject string) ([]Version, error) {
	listed, err := c.api.Schemas(ctx, subject)
	if err != nil {
		return nil, failed(err, "list the versions of %s", subject)
	}
	versions := []Version{}
	for _, s := range listed {
		versions = append(versions, versionOf(s))
	}
	return versions, nil
}

// Version returns one version of a subject, or the Latest.
func (c *Client) Version(ctx context.Context, subject string, version int) (Version, error) {
	number := strconv.Itoa(version)
	if version == Latest {
		number = "latest"
	}
	var r response
	err := c.api.Do(ctx, http.MethodGet, subjectPath(subject)+"/versions/"+number, nil, &r)
	return r.version(), failed(err, "get %s", describeVersion(subject, version))
}

// ByRef returns the schema with an id or guid. An id means a schema only within its context, which the
// registry infers from subject: the one that probably has the schema, a context such as ":.c:", or "".
func (c *Client) ByRef(ctx context.Context, ref schemawire.Ref, subject string) (Version, error) {
	s := response{ID: ref.ID}
	path := fmt.Sprintf("/schemas/ids/%d", ref.ID)
	if ref.HasGUID {
		s.GUID = schemawire.FormatGUID(ref.GUID)
		path = "/schemas/guids/" + s.GUID
	}
	err := c.api.Do(sr.WithParams(ctx, sr.Subject(subject)), http.MethodGet, path, nil, &s)
	// Some registries name one of the subjects that have it. The references are relative to that one.
	for i, r := range s.References {
		s.References[i].Subject = inContextOf(s.Subject, r.Subject)
	}
	s.Subject, s.Version = "", 0
	return s.version(), failed(err, "get the schema with %s", ref)
}

// Register adds a version to a subject, or returns the version that already has the schema. If the
// registry refuses it as incompatible, the error is an *IncompatibleError.
func (c *Client) Register(ctx context.Context, subject string, d Definition, normalize bool) (Version, error) {
	return c.register(ctx, subject, d, normalize, 0)
}

// RegisterAsLatest is Register, except that it adds a version even if an older one has the schema.
func (c *Client) RegisterAsLatest(ctx context.Context, subject string, d Definition) (Version, error) {
	return c.register(ctx, subject, d, false, Latest)
}

func (c *Client) register(ctx context.Context, subject string, d Definition, normalize bool, version int) (Version, error) {
	request, err := d.request()
	if err != nil {
		return Version{}, err
	}
	request.Version = version
	if subject == "" || subject == "." || subject == ".." {
		return Version{}, fmt.Errorf("%q cannot be the name of a subject", subject)
	}
	if normalize {
		ctx = sr.WithParams(ctx, sr.Normalize)
	}
	// The library's own methods either drop the version from the response or send more requests.
	registered := response{Subject: subject, proposal: request}
	registered.Version = 0
	err = c.api.Do(ctx, http.MethodPost, subjectPath(subject)+"/versions", request, &registered)
	if refused, ok := errors.AsType[*sr.ResponseError](err); ok && refused.StatusCode == http.StatusConflict {
		if verdict, err := c.Check(ctx, subject, AllRequired, d); err == nil && !verdict.Compatible {
			return Version{}, &IncompatibleError{subject, verdict}
		}
	}
	if err == nil && registered.Version == 0 { // before version 8, Confluent's registry returns only the id
		return c.LookUp(ctx, subject, d)
	}
	return registered.version(), failed(err, "register the schema under %s", subject)
}

// DeleteSubject deletes all versions of a subject and returns their numbers. Unless the deletion is
// permanent, their schemas can still be fetched by id, so that old records stay readable.
func (c *Client) DeleteSubject(ctx context.Context, subject string, permanent bool) ([]int, error) {
	versions, err := c.api.DeleteSubject(ctx, subject, sr.SoftDelete)
	err = failed(err, "delete %s", subject)
	// A registry deletes for good only what is already deleted softly.
	if permanent && (err == nil || codeOf(err) == codeSubjectSoftDeleted) {
		versions, err = c.api.DeleteSubject(ctx, subject, sr.HardDelete)
		err = failed(err, "delete %s permanently", subject)
	}
	return versions, err
}

// DeleteVersion deletes one version of a subject, or the Latest, and returns its number.
func (c *Client) DeleteVersion(ctx context.Context, subject string, version int, permanent bool) (int, error) {
	if version == Latest { // after the first step, another version would be the latest
		latest, err := c.Version(ctx, subject, Latest)
		if err != nil {
			return 0, err
		}
		version = latest.Version
	}
	err := failed(c.api.DeleteSchema(ctx, subject, version, sr.SoftDelete), "delete %s", describeVersion(subject, version))
	if permanent && (err == nil || codeOf(err) == codeVersionSoftDeleted) {
		err = failed(c.api.DeleteSchema(ctx, subject, version, sr.HardDelete), "delete %s permanently", describeVersion(subject, version))
	}
	return version, err
}
