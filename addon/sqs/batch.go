package sqs

import (
	"regexp"

	"sluice/addon/sqs/sqswire"
)

const maxBatchEntries = 10

// plainName is the form of a batch entry's ID, and of a queue's name before any suffix.
var plainName = regexp.MustCompile(`^[\w-]{1,80}$`)

// entryID identifies an entry of a batch, and its result.
type entryID struct {
	ID string `json:"Id"`
}

func (e entryID) id() string { return e.ID }

// checkBatch applies the rules that fail a batch as a whole. kind is the API's name for an entry.
func checkBatch[E interface{ id() string }](kind string, entries []E) error {
	switch {
	case len(entries) == 0:
		return sqswire.EmptyBatchRequest.Errorf("There should be at least one %s in the request.", kind)
	case len(entries) > maxBatchEntries:
		return sqswire.TooManyEntries.Errorf("Maximum number of entries per request are %d. You have sent %d.", maxBatchEntries, len(entries))
	}
	seen := map[string]bool{}
	for _, e := range entries {
		if !plainName.MatchString(e.id()) {
			return sqswire.InvalidBatchEntryID.Errorf("A batch entry id can only contain alphanumeric characters, hyphens and underscores. It can be at most 80 letters long.")
		}
		if seen[e.id()] {
			return sqswire.BatchEntryIDsNotUnique.Errorf("Id %s repeated.", e.id())
		}
		seen[e.id()] = true
	}
	return nil
}

type batchOutput[R any] struct {
	Successful []R
	Failed     []failedEntry
}

type failedEntry struct {
	entryID
	SenderFault   bool
	Code, Message string
}

// collect sorts the results of a batch by their errors. An error that is not about its entry fails the
// request if no entry has succeeded, because SDKs retry only requests, and many callers check nothing else.
func collect[E interface{ id() string }, R any](entries []E, results []R, errs []error) (batchOutput[R], error) {
	out := batchOutput[R]{Successful: []R{}, Failed: []failedEntry{}}
	var general error
	for i, err := range errs {
		if err == nil {
			out.Successful = append(out.Successful, results[i])
			continue
		}
		e := sqswire.ErrorFrom(err)
		out.Failed = append(out.Failed, failedEntry{entryID{entries[i].id()}, e.SenderFault(), e.Code, e.Message})
		switch e.Kind {
		case sqswire.Unavailable, sqswire.RequestThrottled, sqswire.AccessDenied, sqswire.QueueDoesNotExist, sqswire.UnsupportedOperation:
			general = err
		}
	}
	if len(out.Successful) > 0 {
		return out, nil
	}
	return out, general
}
