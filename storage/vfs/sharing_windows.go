package vfs

import (
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/windows"
)

// A virus scanner or indexer opens a new file for a moment, and Windows meanwhile refuses to rename
// or remove it. The callers may hold a partition's lock, so the wait is short; they postpone the
// work if it was not enough.
const (
	sharingTimeout  = 2 * time.Second
	maxSharingPause = 100 * time.Millisecond
)

// whenShared retries op while another handle denies it access, and then wraps ErrInUse.
func whenShared(op func() error) error { return retryWhile(op, sharingViolation) }

// whenClosed is whenShared for a rename or removal. Windows reports an open target, or an open file
// in a directory, as denied access.
func whenClosed(op func() error) error {
	return retryWhile(op, func(err error) bool {
		return sharingViolation(err) || errors.Is(err, windows.ERROR_ACCESS_DENIED)
	})
}

func sharingViolation(err error) bool { return errors.Is(err, windows.ERROR_SHARING_VIOLATION) }

func retryWhile(op func() error, refused func(error) bool) error {
	deadline := time.Now().Add(sharingTimeout)
	for pause := time.Millisecond; ; pause = min(2*pause, maxSharingPause) {
		err := op()
		if !refused(err) {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%w: %w", ErrInUse, err)
		}
		time.Sleep(pause)
	}
}
