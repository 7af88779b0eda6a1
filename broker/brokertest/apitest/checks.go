package apitest

import "sluice/protocol/record"

// NoLoss is the backend.ProducerChecks and backend.OffsetChecks of a broker that has lost nothing.
type NoLoss struct{}

// Unchecked reports false.
func (NoLoss) Unchecked(string, int32, record.ProducerID) bool { return false }

// Await calls f on another goroutine.
func (NoLoss) Await(f func()) { go f() }

// Withholds reports false.
func (NoLoss) Withholds(string, int32, int64) bool { return false }

// BeforeAppend does nothing.
func (NoLoss) BeforeAppend(string, int32) {}
