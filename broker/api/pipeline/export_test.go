package pipeline

import "testing"

// Package api imports this one, so only the external tests can set these.
var (
	AllRows      func() []Row
	WithHandlers func(t testing.TB) *Pipeline
)
