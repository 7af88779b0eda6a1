package catalog

import "fmt"

// Limits of the registry. Package format has those of a schema's text.
const (
	MaxSubjectBytes = 1024
	// MaxImports limits the direct and indirect references of one schema.
	MaxImports = 1000
	// MaxBytes limits the estimated memory of a catalog. A full one accepts only deletions.
	MaxBytes = 512 << 20
)

// Code is an error code of the registry's API. Its first three digits are the HTTP status.
type Code int

// The codes that Confluent's server defines.
const (
	SubjectNotFound       Code = 40401
	VersionNotFound       Code = 40402
	SchemaNotFound        Code = 40403
	SubjectSoftDeleted    Code = 40404
	SubjectNotSoftDeleted Code = 40405
	VersionSoftDeleted    Code = 40406
	VersionNotSoftDeleted Code = 40407
	NoSubjectConfig       Code = 40408
	NoSubjectMode         Code = 40409
	Incompatible          Code = 40901
	InvalidSchema         Code = 42201
	InvalidVersion        Code = 42202
	InvalidConfig         Code = 42203
	InvalidMode           Code = 42204
	NotPermitted          Code = 42205
	Referenced            Code = 42206
	InvalidSubject        Code = 42208
	TooLarge              Code = 42209
	InvalidRules          Code = 42210
	ContextNotEmpty       Code = 42211
	Forbidden             Code = 40301
	StoreFailed           Code = 50001
	TimedOut              Code = 50002
)

// Status returns the HTTP status of a code. A code of three digits is its own status.
func (c Code) Status() int {
	if c < 1000 {
		return int(c)
	}
	return int(c) / 100
}

// Error is a refusal, and the body of its response. Old Java clients fail on any further field.
type Error struct {
	Code    Code   `json:"error_code"`
	Message string `json:"message"`
	// NeedsContext means that an ID exists, but the request does not say in which context.
	NeedsContext bool `json:"needs_context,omitempty"`
	// Summary and Remedy, if set, are for an operator: the cause in one line, and the next step.
	Summary string `json:"-"`
	Remedy  string `json:"-"`
}

func (e *Error) Error() string { return e.Message }

// Errorf returns an *Error.
func Errorf(code Code, format string, args ...any) error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

func subjectNotFound(subject string) error {
	return Errorf(SubjectNotFound, "Subject '%s' not found.", subject)
}

// VersionError returns the error for a version that a subject lacks.
func VersionError(number int32) error {
	return Errorf(VersionNotFound, "Version %d not found.", number)
}

func schemaNotFound() error { return Errorf(SchemaNotFound, "Schema not found") }
