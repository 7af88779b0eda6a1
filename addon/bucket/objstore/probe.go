package objstore

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
)

const (
	probeKeyPrefix = "sluice-probe-"
	probeContent   = "Sluice tested this store. You may delete this object.\n"
)

// Support says how a server treats a condition on a write.
type Support string

// Only with Honoured is Create atomic.
const (
	Honoured Support = "honoured"
	Refused  Support = "refused"
	Ignored  Support = "ignored"
)

// Capabilities is what differs among the stores that pass Probe.
type Capabilities struct {
	ConditionalWrites Support
	// Versioned means that Delete frees no space until a lifecycle rule expires the old version.
	Versioned bool
}

// Probe checks everything that Sluice relies on, with objects of its own that it deletes again. The
// error names the first check that fails. Any number of brokers may probe a store at once.
//
// The store must be the one that Open returned: a wrapper hides the server's capabilities.
func Probe(ctx context.Context, store Store) (Capabilities, error) {
	p := &probe{store: store, key: newProbeKey()}
	// Listing precedes the missing object, because a denial of both has one cause. Both precede the
	// first write, which would otherwise be left in a store that is of no use.
	for _, check := range []struct {
		action, needs string
		run           func(context.Context) error
	}{
		{"list objects", "s3:ListBucket", p.listsNothing},
		{"tell a missing object from a denial", "s3:GetObject and s3:ListBucket", p.isMissing},
		{"create an object", "s3:PutObject", p.create},
		{"read an object back", "s3:GetObject", p.readBack},
		{"read a range of an object", "s3:GetObject", p.readRange},
		{"list a new object", "s3:ListBucket", p.listsObject},
		{"keep an object from being created twice", "s3:PutObject", p.createAgain},
		{"replace an object", "s3:PutObject", p.replace},
		{"delete an object", "s3:DeleteObject", p.delete},
	} {
		err := check.run(ctx)
		if err == nil {
			continue
		}
		if p.written {
			_ = store.Delete(ctx, p.key) // the check's error matters more
		}
		if isDenied(err) {
			err = fmt.Errorf("%w (this needs %s)", err, check.needs)
		}
		return Capabilities{}, fmt.Errorf("cannot %s in %s: %w", check.action, store.URL(""), err)
	}
	if b, ok := store.(*s3Store); ok {
		return b.capabilities(ctx)
	}
	return Capabilities{ConditionalWrites: Honoured}, nil
}

func newProbeKey() string { return probeKeyPrefix + rand.Text() }

type probe struct {
	store   Store
	key     string
	written bool // the object may exist; set before the first write
}

func (p *probe) listsNothing(ctx context.Context) error { return p.expectListed(ctx, 0) }

func (p *probe) listsObject(ctx context.Context) error { return p.expectListed(ctx, 1) }

func (p *probe) expectListed(ctx context.Context, want int) error {
	listed := 0
	for o, err := range p.store.List(ctx, p.key) {
		if err != nil {
			return err
		}
		if o != (Object{Key: p.key, Bytes: int64(len(probeContent))}) {
			return fmt.Errorf("the listing of %s has %q with %d bytes", p.key, o.Key, o.Bytes)
		}
		listed++
	}
	if listed != want {
		return fmt.Errorf("the listing of %s has %d objects instead of %d", p.key, listed, want)
	}
	return nil
}

func (p *probe) isMissing(ctx context.Context) error {
	r, err := p.store.Get(ctx, p.key, 0, ToEnd)
	switch {
	case errors.Is(err, ErrNotFound):
		return nil
	case err != nil:
		return err
	}
	_ = r.Close() // only read
	return fmt.Errorf("the store returns %s, which should not exist", p.key)
}

func (p *probe) create(ctx context.Context) error {
	p.written = true
	return p.store.Create(ctx, p.key, []byte(probeContent))
}

func (p *probe) readBack(ctx context.Context) error {
	if err := p.expectRead(ctx, 0, ToEnd, probeContent); err != nil {
		return err
	}
	if b, ok := p.store.(*s3Store); ok {
		return b.checkEncrypted(ctx, p.key)
	}
	return nil
}

func (p *probe) readRange(ctx context.Context) error {
	return p.expectRead(ctx, 7, 6, probeContent[7:7+6])
}

func (p *probe) createAgain(ctx context.Context) error {
	switch err := p.store.Create(ctx, p.key, []byte("second")); {
	case err == nil:
		return errors.New("the second attempt succeeded")
	case !errors.Is(err, ErrExists):
		return err
	}
	return p.expectRead(ctx, 0, ToEnd, probeContent)
}

func (p *probe) replace(ctx context.Context) error {
	const content = probeContent + "\n"
	if err := PutBytes(ctx, p.store, p.key, []byte(content)); err != nil {
		return err
	}
	return p.expectRead(ctx, 0, ToEnd, content)
}

func (p *probe) delete(ctx context.Context) error {
	if err := p.store.Delete(ctx, p.key); err != nil {
		return err
	}
	return p.isMissing(ctx)
}

func (p *probe) expectRead(ctx context.Context, position, length int64, want string) error {
	r, err := p.store.Get(ctx, p.key, position, length)
	if err != nil {
		return err
	}
	defer r.Close()
	got, err := io.ReadAll(io.LimitReader(r, int64(len(want))+1))
	if err == nil && string(got) != want {
		return errors.New("the store returns other bytes than were written")
	}
	return err
}
