package schemas

// How a Mapper registers schemas in its target. Records come in any order, and a registration makes its
// schema the latest, with which the target's producers then write. So there are two rules:
//
//   - A subject that is empty, or whose latest schema is one of the source's, gets the source's later
//     versions in their order.
//   - Any other schema that a record needs is deleted softly as soon as it is registered. Its ID stays
//     readable, and the subject keeps its latest.

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"
)

// A route leads from a subject of the source to one of the target.
type route struct{ subject, toSubject string }

// A carry is a version of a subject of the source, on its way to a subject of the target.
type carry struct {
	route
	version int
}

// carry returns the target's version for one of the source that a record names.
func (m *Mapper) carry(ctx context.Context, c carry) (*Version, error) {
	d, to, err := m.locate(ctx, c)
	if to == nil && err == nil {
		to, err = m.addAsDeleted(ctx, c.toSubject, d)
	}
	if err == nil {
		m.carried[c] = to
	}
	return to, err
}

// locate extends the target's subject, and looks for a version in it. to is nil if it is not there.
func (m *Mapper) locate(ctx context.Context, c carry) (d Definition, to *Version, _ error) {
	if to := m.carried[c]; to != nil {
		return d, to, nil
	}
	notExtended := m.extend(ctx, c.route)
	if notExtended != nil && !isDenied(notExtended) {
		return d, nil, notExtended
	}
	// A user who may only read the target can still copy records whose schemas it has.
	d, err := m.definitionOf(ctx, c)
	if err == nil {
		to, err = m.lookUp(ctx, c.toSubject, d)
	}
	if to == nil && err == nil {
		err = notExtended
	}
	return d, to, err
}

func isDenied(err error) bool {
	refused, ok := errors.AsType[*Error](err)
	return ok && (refused.Status == http.StatusForbidden || refused.Code == codeNotPermitted)
}

// extend applies the first rule, once.
func (m *Mapper) extend(ctx context.Context, r route) (err error) {
	if m.extended[r] {
		return nil
	}
	m.extended[r] = true // a version may refer to an earlier one of its subject
	defer func() { m.extended[r] = err == nil }()
	lacking, latest, err := m.laterVersions(ctx, r)
	if err != nil {
		return err
	}
	for i, number := range lacking {
		d, err := m.definitionOf(ctx, carry{r, number})
		if err != nil {
			return err
		}
		to, err := m.target.Register(ctx, r.toSubject, d, false)
		isLast := i == len(lacking)-1
		if err == nil && isLast && to.Version < latest { // the source has gone back to an earlier schema
			to, err = m.target.RegisterAsLatest(ctx, r.toSubject, d)
		}
		if errors.As(err, new(*IncompatibleError)) && !isLast { // which matters only if a record has it
			continue
		}
		if err != nil {
			return &TargetError{adviseOnLevel(err, "the source has it as its latest", r.toSubject)}
		}
		latest = max(latest, to.Version)
		m.carried[carry{r, number}] = &to
	}
	return nil
}

// laterVersions returns the source's versions after the one that is the target's latest, and the number of
// that latest, or 0. There are none if the target's latest schema is its own.
func (m *Mapper) laterVersions(ctx context.Context, r route) (later []int, latest int, _ error) {
	numbers, err := m.source.client.VersionNumbers(ctx, r.subject)
	if err != nil {
		return nil, 0, ignoreNotFound(err)
	}
	held, err := m.target.VersionNumbers(ctx, r.toSubject)
	if err != nil && !IsNotFound(err) {
		return nil, 0, &TargetError{err}
	}
	if len(held) == 0 {
		return numbers, 0, nil
	}
	last, err := m.target.Version(ctx, r.toSubject, held[len(held)-1])
	if err != nil {
		return nil, 0, &TargetError{err}
	}
	for i, number := range slices.Backward(numbers) {
		d, err := m.definitionOf(ctx, carry{r, number})
		if err != nil {
			return nil, 0, err
		}
		to, err := m.lookUp(ctx, r.toSubject, d)
		if err != nil {
			return nil, 0, err
		}
		if to != nil && to.Text == last.Text && slices.Equal(to.References, last.References) {
			return numbers[i+1:], last.Version, nil
		}
	}
	return nil, last.Version, nil
}

// definitionOf returns a version of the source as the target is to hold it.
func (m *Mapper) definitionOf(ctx context.Context, c carry) (Definition, error) {
	if m.begun[c] {
		return Definition{}, fmt.Errorf("%s refers to itself", describeVersion(c.subject, c.version))
	}
	m.begun[c] = true
	defer delete(m.begun, c)
	v, err := m.source.client.Version(sr.WithParams(ctx, sr.ShowDeleted), c.subject, c.version)
	if err != nil {
		return Definition{}, err
	}
	stated, err := m.statedIn(ctx, c.subject)
	if err != nil {
		return Definition{}, err
	}
	d, err := m.withTargetReferences(ctx, v, c.toSubject)
	return stated.Complete(d), err
}

// statedIn reads all versions of a subject of the source, once.
func (m *Mapper) statedIn(ctx context.Context, subject string) (Stated, error) {
	stated, known := m.stated[subject]
	if known {
		return stated, nil
	}
	ctx = sr.WithParams(ctx, sr.ShowDeleted)
	numbers, err := m.source.client.VersionNumbers(ctx, subject)
	if err != nil {
		return stated, ignoreUnknown(err) // the reader of an import need not be one of its subject
	}
	for _, number := range numbers {
		v, err := m.source.client.Version(ctx, subject, number)
		if ignoreNotFound(err) != nil {
			return stated, err
		}
		stated.Add(v.Metadata, v.Rules)
	}
	m.stated[subject] = stated
	return stated, nil
}

// withTargetReferences returns a version of the source for a subject of the target.
func (m *Mapper) withTargetReferences(ctx context.Context, v Version, toSubject string) (Definition, error) {
	d := Definition{Type: v.Type, Text: v.Text, Metadata: PortableMetadata(v.Metadata), Rules: v.Rules}
	for _, reference := range v.References {
		name := inContextOf(v.Subject, reference.Subject)
		// A subject of another context takes an import without a context for one of its own.
		c := carry{route{name, inContextOf(m.toContext, name)}, reference.Version}
		_, to, err := m.locate(ctx, c)
		if err != nil {
			return d, err
		}
		if to == nil { // the second rule cannot apply, because an imported version must be live
			return d, &TargetError{fmt.Errorf("a schema imports the source's %s, which would replace the latest version of that subject here: "+
				"register the source's versions of it in their order", describeVersion(name, reference.Version))}
		}
		m.carried[c] = to
		// A look-up compares the spelling, so the source's stays if it means the same subject here.
		if inContextOf(toSubject, reference.Subject) != c.toSubject {
			reference.Subject = c.toSubject
		}
		reference.Version = to.Version
		d.References = append(d.References, reference)
	}
	return d, nil
}

// lookUp returns the version of the target's subject that has a schema, or nil. It prefers a live one.
func (m *Mapper) lookUp(ctx context.Context, subject string, d Definition) (*Version, error) {
	withDeleted := sr.WithParams(ctx, sr.ShowDeleted)
	// A look-up in a missing subject would search the target's other contexts, which have other IDs.
	_, err := m.target.VersionNumbers(withDeleted, subject)
	var to Version
	if err == nil {
		to, err = m.target.LookUp(ctx, subject, d)
		if IsNotFound(err) {
			to, err = m.target.LookUp(withDeleted, subject, d)
		}
	}
	switch {
	case IsNotFound(err):
		return nil, nil
	case err != nil:
		return nil, &TargetError{err}
	}
	return &to, nil
}

// addWithoutOrder is carry for a schema whose place in a subject of the source is unknown.
func (m *Mapper) addWithoutOrder(ctx context.Context, subject string, v Version) (*Version, error) {
	d, err := m.withTargetReferences(ctx, v, subject)
	if err != nil {
		return nil, err
	}
	if to, err := m.lookUp(ctx, subject, d); to != nil || err != nil {
		return to, err
	}
	return m.addAsDeleted(ctx, subject, d)
}

// addAsDeleted applies the second rule. A subject without versions has no latest to keep.
func (m *Mapper) addAsDeleted(ctx context.Context, subject string, d Definition) (*Version, error) {
	_, err := m.target.VersionNumbers(ctx, subject)
	isFirst := IsNotFound(err)
	if !isFirst {
		// Without the right to delete, the old schema would stay the latest. No version has this number.
		if _, err := m.target.DeleteVersion(ctx, subject, math.MaxInt32, false); ignoreNotFound(err) != nil {
			return nil, &TargetError{fmt.Errorf("a record has a schema that must not become the latest of %s, "+
				"and adding it as a deleted version needs the right to delete: %w", subject, err)}
		}
	}
	to, err := m.target.Register(ctx, subject, d, false)
	if err != nil {
		return nil, &TargetError{adviseOnLevel(err, "a record has that schema", subject)}
	}
	if isFirst {
		return &to, nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), restoreTimeout)
	defer cancel()
	if _, err := m.target.DeleteVersion(ctx, subject, to.Version, false); err != nil {
		return nil, &TargetError{fmt.Errorf("an old schema is now the latest; delete %s: %w", describeVersion(subject, to.Version), err)}
	}
	return &to, nil
}

// adviseOnLevel adds the next step to a registration that the target has refused as incompatible.
func adviseOnLevel(err error, why, subject string) error {
	if !errors.As(err, new(*IncompatibleError)) {
		return err
	}
	return fmt.Errorf("%w\n%s: to copy it all the same, set the compatibility of %s to NONE in the target until the copy ends", err, why, subject)
}
