package schemas

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

// AllRequired makes Check compare with every version that the subject's level requires, as a
// registration does.
const AllRequired = -2

// Verdict is the result of a compatibility check.
type Verdict struct {
	Compatible bool `json:"compatible"`
	// Level and Version are the rule and the version that the schema conflicts with, if the registry
	// has named them.
	Level    string    `json:"compatibility,omitempty"`
	Version  int       `json:"version,omitempty"`
	Problems []Problem `json:"problems"`
}

// Problem is one reason for an incompatibility.
type Problem struct {
	// Kind is the registry's error type. It is empty if the message has no known form, as when the
	// schema is invalid.
	Kind        string `json:"kind,omitempty"`
	Description string `json:"description"`
}

// IncompatibleError is the error of a registration that breaks the subject's compatibility level.
type IncompatibleError struct {
	Subject string
	Verdict Verdict
}

// Error returns a heading, and one indented line for each problem.
func (e *IncompatibleError) Error() string {
	text := "the schema is not compatible with " + e.Subject
	if e.Verdict.Version != 0 {
		text = "the schema is not compatible with " + describeVersion(e.Subject, e.Verdict.Version)
	}
	if e.Verdict.Level != "" {
		text += " (level " + e.Verdict.Level + ")"
	}
	for _, problem := range e.Verdict.Problems {
		text += "\n  " + problem.Description
	}
	return text
}

// Check asks whether a schema is compatible with one version of a subject, with the Latest, or with
// AllRequired.
func (c *Client) Check(ctx context.Context, subject string, version int, d Definition) (Verdict, error) {
	request, err := d.request()
	if err != nil {
		return Verdict{}, err
	}
	result, err := c.api.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), subject, version, sr.Schema{Schema: d.Text, Type: request.Type, References: d.References})
	if err != nil {
		return Verdict{}, failed(err, "check the schema against %s", subject)
	}
	verdict := Verdict{Compatible: result.Is, Problems: []Problem{}}
	for _, message := range result.Messages {
		verdict.add(message)
	}
	return verdict, nil
}

// add interprets a message of a verbose check. These look like JSON but are not: keys are bare, the
// quotes vary, and nothing in a value is escaped.
func (v *Verdict) add(message string) {
	const quotes = `'"`
	if rest, ok := strings.CutPrefix(message, "{errorType:"); ok {
		if kind, description, ok := strings.Cut(rest, ", description:"); ok && len(description) > len(`""}`) {
			description, _, _ = strings.Cut(strings.TrimSuffix(description, "}"), ", additionalInfo:")
			v.Problems = append(v.Problems, Problem{strings.Trim(kind, quotes), unquote(description)})
			return
		}
	}
	if number, ok := strings.CutPrefix(message, "{oldSchemaVersion:"); ok {
		v.Version, _ = strconv.Atoi(strings.Trim(number, " }")) // stays 0, for unknown
		return
	}
	switch _, level, hasLevel := strings.Cut(message, "compatibility: '"); {
	case strings.HasPrefix(message, "{oldSchema:"):
	case hasLevel && strings.HasPrefix(message, "{"):
		v.Level, _, _ = strings.Cut(level, "'")
	default:
		v.Problems = append(v.Problems, Problem{Description: message})
	}
}

// unquote removes one quote of either kind from each end.
func unquote(text string) string {
	if len(text) >= 2 && strings.Contains(`'"`, text[:1]) && strings.Contains(`'"`, text[len(text)-1:]) {
		return text[1 : len(text)-1]
	}
	return text
}

// Levels returns the compatibility levels.
func Levels() []string {
	return []string{"BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE", "NONE"}
}

// Compatibility is the level that applies to a subject or, if Subject is empty, the default level.
type Compatibility struct {
	Subject   string `json:"subject,omitempty"`
	Level     string `json:"compatibility"`
	Inherited bool   `json:"inherited"` // the subject has no level of its own
	// Policy and ValidateNewSchemas are set only by WithChecks, and only if a config has them.
	Policy             string `json:"compatibilityPolicy,omitempty"`
	ValidateNewSchemas *bool  `json:"validateNewSchemas,omitempty"`
}

// WithChecks adds the other configs that decide whether the subject accepts a schema.
func (c *Client) WithChecks(ctx context.Context, level Compatibility) (Compatibility, error) {
	var config Compatibility
	err := c.api.Do(sr.WithParams(ctx, sr.DefaultToGlobal), http.MethodGet, settingPath("config", level.Subject), nil, &config)
	level.Policy, level.ValidateNewSchemas = config.Policy, config.ValidateNewSchemas
	return level, ignoreNotFound(failed(err, "get %s", describeLevel(level.Subject)))
}

func describeLevel(subject string) string {
	if subject == "" {
		return "the default compatibility level"
	}
	return "the compatibility level of " + subject
}

// Compatibility returns the level of a subject, or the default level if subject is empty.
func (c *Client) Compatibility(ctx context.Context, subject string) (Compatibility, error) {
	result := c.api.Compatibility(ctx, subject)[0]
	err := failed(result.Err, "get %s", describeLevel(subject))
	// Older registries answer as for a missing subject. A subject's config may also lack a level.
	inherited := subject != "" && (codeOf(err) == codeNoSubjectConfig || codeOf(err) == codeSubjectNotFound || err == nil && result.Level == 0)
	if inherited {
		result = c.api.Compatibility(sr.WithParams(ctx, sr.DefaultToGlobal), subject)[0]
		err = failed(result.Err, "get %s", describeLevel(subject))
	}
	return Compatibility{Subject: subject, Level: result.Level.String(), Inherited: inherited}, err
}

// SetCompatibility sets the level of a subject, or the default level if subject is empty.
func (c *Client) SetCompatibility(ctx context.Context, subject, level string) error {
	var change sr.SetCompatibility
	if !slices.Contains(Levels(), level) || change.Level.UnmarshalText([]byte(level)) != nil {
		return fmt.Errorf("%q is not a compatibility level; the levels are %s", level, strings.Join(Levels(), ", "))
	}
	return failed(c.api.SetCompatibility(ctx, change, subject)[0].Err, "set %s", describeLevel(subject))
}

// ResetCompatibility makes a subject follow the default level or, if subject is empty, restores the
// registry's own default. It removes the rest of that config too.
func (c *Client) ResetCompatibility(ctx context.Context, subject string) error {
	err := failed(c.api.ResetCompatibility(ctx, subject)[0].Err, "reset %s", describeLevel(subject))
	if IsNotFound(err) {
		return nil // there was none
	}
	return err
}
