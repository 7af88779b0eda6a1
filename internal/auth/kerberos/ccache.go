package kerberos

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"golang.org/x/crypto/cryptobyte"
)

// cacheType matches the TYPE: of a cache's name, but not a drive letter.
var cacheType = regexp.MustCompile(`^[A-Z]{2,}:`)

// readTicketCache returns the ticket-granting ticket that kinit has left in a file.
func readTicketCache(name string, now time.Time) (*ticket, error) {
	path := strings.TrimPrefix(name, "FILE:")
	if cacheType.MatchString(path) {
		return nil, fmt.Errorf("the ticket cache %s is not a file: set KRB5CCNAME=FILE:PATH, and run kinit again", name)
	}
	content, err := readFile(path)
	if err != nil {
		return nil, fmt.Errorf("cannot read the ticket cache: %w; run kinit", err)
	}
	granting, err := parseTicketCache(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; run kinit", path, err)
	}
	if !now.Before(granting.expires) {
		return nil, fmt.Errorf("the ticket of %s expired at %s; run kinit", granting.client, granting.expires.UTC().Format(time.RFC3339))
	}
	return granting, nil
}

// parseTicketCache reads versions 3 and 4 of MIT's format, and returns the last ticket-granting
// ticket for the owner's realm. The library's parser allocates whatever a damaged count asks for.
func parseTicketCache(content []byte) (granting *ticket, err error) {
	defer recoverMalformed(&err)
	const version3, version4 = 0x0503, 0x0504
	r := cacheReader{rest: content}
	version := r.uint16()
	if version == version4 {
		r.bytes(int(r.uint16())) // the header
	} else if version != version3 {
		return nil, errors.New("not a ticket cache")
	}
	owner := r.principal()
	for !r.failed && !r.rest.Empty() {
		t := &ticket{client: r.principal()}
		service := r.principal()
		t.key.KeyType = int32(r.uint16())
		if version == version3 {
			r.uint16() // the type again
		}
		t.key.KeyValue = r.counted()
		r.bytes(4 + 4) // the times of the login and of the start
		t.expires = time.Unix(int64(r.uint32()), 0)
		r.bytes(4 + 1 + 4) // the end of renewals, whether it is user-to-user, the flags
		r.skipTagged()     // addresses
		r.skipTagged()     // authorization data
		encoded := r.counted()
		r.counted() // the second ticket
		if t.client.equal(owner) && service.equal(grantingService(owner.Realm, owner.Realm)) && t.sealed.Unmarshal(encoded) == nil {
			granting = t
		}
	}
	if r.failed {
		return nil, errors.New("the ticket cache is damaged")
	}
	if granting == nil {
		return nil, errors.New("the cache has no ticket-granting ticket")
	}
	return granting, nil
}

type cacheReader struct {
	rest   cryptobyte.String
	failed bool // a read passed the end; the values read since then are meaningless
}

func (r *cacheReader) check(ok bool) { r.failed = r.failed || !ok }

func (r *cacheReader) bytes(n int) (b []byte) {
	r.check(r.rest.ReadBytes(&b, n))
	return b
}

func (r *cacheReader) uint16() (n uint16) {
	r.check(r.rest.ReadUint16(&n))
	return n
}

func (r *cacheReader) uint32() (n uint32) {
	r.check(r.rest.ReadUint32(&n))
	return n
}

func (r *cacheReader) counted() []byte { return r.bytes(int(r.uint32())) }

func (r *cacheReader) principal() (p Principal) {
	r.uint32() // the name's type
	count := r.uint32()
	p.Realm = string(r.counted())
	for ; count > 0 && !r.failed; count-- {
		p.Components = append(p.Components, string(r.counted()))
	}
	return p
}

func (r *cacheReader) skipTagged() {
	for count := r.uint32(); count > 0 && !r.failed; count-- {
		r.uint16()
		r.counted()
	}
}
