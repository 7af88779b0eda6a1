package catalog

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// A context is a namespace of subjects and IDs. The qualified name of subject "a" in context ".c" is
// ":.c:a", and ":.c:" names the context itself. Subjects of the default context have no prefix.
const (
	DefaultContext = "."
	// AnyContext is the prefix that selects subjects of every context.
	AnyContext = ":*:"
	// globalScope holds the config and mode that apply where neither a subject nor its context has one.
	globalScope = ":.__GLOBAL:"
)

// SplitSubject returns the context and the unqualified name of a subject.
func SplitSubject(subject string) (context, name string) {
	if !strings.HasPrefix(subject, ":.") {
		return DefaultContext, subject
	}
	context, name, _ = strings.Cut(subject[1:], ":")
	return context, name
}

// ContextOf returns the context of a subject.
func ContextOf(subject string) string {
	context, _ := SplitSubject(subject)
	return context
}

// Qualify returns the qualified name of a subject in a context.
func Qualify(context, name string) string {
	if context == DefaultContext {
		return name
	}
	return ":" + context + ":" + name
}

// NormalizeSubject returns the one spelling under which a subject is stored.
func NormalizeSubject(subject string) string { return Qualify(SplitSubject(subject)) }

// Within returns a subject as seen from a context: one that names no context belongs to that one.
func Within(context, subject string) string {
	if ContextOf(subject) != DefaultContext {
		return subject
	}
	return Qualify(context, NormalizeSubject(subject))
}

// IsContext reports whether a scope is a whole context, or the registry, instead of one subject.
func IsContext(scope string) bool {
	_, name := SplitSubject(scope)
	return name == ""
}

// hasPrefix reports whether a subject begins with a prefix, in the prefix's context.
func hasPrefix(subject, prefix string) bool {
	context, name := SplitSubject(subject)
	if rest, anyContext := strings.CutPrefix(prefix, AnyContext); anyContext {
		return strings.HasPrefix(name, rest)
	}
	wanted, rest := SplitSubject(prefix)
	return context == wanted && strings.HasPrefix(name, rest)
}

// inScope reports whether a subject is the scope, or belongs to the context that the scope is.
func inScope(subject, scope string) bool {
	return subject == scope || IsContext(scope) && ContextOf(subject) == ContextOf(scope)
}

// checkScope returns why a subject or context cannot have a config or a mode.
func checkScope(scope string) error {
	_, name := SplitSubject(scope)
	switch {
	case len(scope) > MaxSubjectBytes:
		return Errorf(InvalidSubject, "The subject has %d bytes, and the limit is %d.", len(scope), MaxSubjectBytes)
	case !utf8.ValidString(scope), strings.ContainsFunc(scope, unicode.IsControl), name == "__GLOBAL", name == "__EMPTY",
		strings.HasPrefix(scope, AnyContext), scope != NormalizeSubject(scope):
		return invalidSubject(scope)
	}
	return nil
}

// checkSubject returns why a subject cannot hold schemas.
func checkSubject(subject string) error {
	if IsContext(subject) || ContextOf(subject) == ContextOf(globalScope) {
		return invalidSubject(subject)
	}
	return checkScope(subject)
}

func invalidSubject(subject string) error {
	return Errorf(InvalidSubject, "The specified subject %q is not a valid subject.", subject)
}
