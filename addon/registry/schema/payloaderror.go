package schema

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"sluice/internal/brief"
)

// fieldError is a fault of a payload or document, with the place of the value. The place is
// collected as the error travels outwards, so that a valid payload pays nothing for it.
type fieldError struct {
	path  []string // innermost first: ".name" or "[index]"
	cause error
}

func (e *fieldError) Error() string {
	path := slices.Clone(e.path)
	slices.Reverse(path)
	return fmt.Sprintf("field %s: %v", Abbreviate(strings.TrimPrefix(strings.Join(path, ""), ".")), e.cause)
}

func (e *fieldError) Unwrap() error { return e.cause }

// InField returns err as a fault inside the named field. It takes ownership of err.
func InField(name string, err error) error { return inside("."+Abbreviate(name), err) }

// InElement returns err as a fault inside an element of an array. It takes ownership of err.
func InElement(index int, err error) error { return inside("["+strconv.Itoa(index)+"]", err) }

func inside(step string, err error) error {
	located, ok := errors.AsType[*fieldError](err)
	if !ok {
		located = &fieldError{cause: err}
	}
	located.path = append(located.path, step)
	return located
}

// Abbreviate shortens text from a schema or payload to a length that suits a message.
func Abbreviate(text string) string {
	return brief.Text(text, 200)
}
