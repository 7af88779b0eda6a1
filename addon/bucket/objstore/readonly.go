package objstore

import (
	"context"
	"errors"
	"io"
)

// ErrReadOnly is the error of every change to a store from ReadOnly.
var ErrReadOnly = errors.New("this cluster only reads its tiered storage")

// ReadOnly returns a view of a store that sends no request that could change it.
func ReadOnly(s Store) Store { return readOnly{s} }

type readOnly struct{ Store }

func (readOnly) Put(context.Context, string, io.ReaderAt, int64) error { return ErrReadOnly }
func (readOnly) Create(context.Context, string, []byte) error          { return ErrReadOnly }
func (readOnly) Delete(context.Context, string) error                  { return ErrReadOnly }
