package mirroring

// The ACLs and the schemas, which a mirror copies only on request.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/internal/acl"
	"sluice/internal/client/access"
	"sluice/internal/client/schemas"
	"sluice/internal/mirror"
)

// maxACLs keeps their digests within one record.
const maxACLs = 50_000

// copyACLs creates the source's ACLs, and deletes those of its own making that the source has dropped.
func (p *pass) copyACLs(ctx context.Context) error {
	if !p.definition.Spec.ACLs {
		return nil
	}
	theirs, err := access.DescribeACLs(ctx, p.source, acl.Everything())
	if errors.Is(err, kerr.SecurityDisabled) {
		p.slow.note("the source has no ACLs to copy, because it has no authorizer")
		return nil
	}
	if err != nil {
		return atSource(err)
	}
	ours, err := access.DescribeACLs(ctx, p.local, acl.Everything())
	if err != nil {
		return err
	}
	wanted, present := byDigest(slices.DeleteFunc(theirs, p.leavesOut())), byDigest(ours)
	if len(wanted) > maxACLs {
		return mirror.Blocked.Because("the source has %d ACLs, and a mirror copies at most %d", len(wanted), maxACLs)
	}
	var created []acl.Binding
	var deleted []acl.Filter
	owned := map[string]bool{}
	for _, digest := range p.stored.ACLs {
		binding, isPresent := present[digest]
		if _, isWanted := wanted[digest]; isWanted {
			owned[digest] = true
		} else if isPresent {
			deleted = append(deleted, binding.Filter())
		}
	}
	for digest, binding := range wanted {
		if _, isPresent := present[digest]; !isPresent {
			owned[digest] = true
			created = append(created, binding)
		}
	}
	return p.changeACLs(ctx, created, deleted, slices.Sorted(maps.Keys(owned)))
}

// changeACLs keeps every ACL of the mirror's making in the stored list, whichever step fails.
func (p *pass) changeACLs(ctx context.Context, created []acl.Binding, deleted []acl.Filter, owned []string) (err error) {
	if len(deleted) > 0 {
		if _, err := access.DeleteACLs(ctx, p.local, deleted); err != nil {
			return err
		}
	}
	if !slices.Equal(owned, p.stored.ACLs) {
		if _, err := p.store.updateMirror(ctx, func(m *storedMirror) { m.ACLs = owned }); err != nil {
			return err
		}
	}
	if len(created) > 0 {
		_, err = access.CreateACLs(ctx, p.local, created)
	}
	return err
}

// leavesOut returns the test for ACLs that would give the source's users rights over this cluster, or over a
// topic that they name and the mirror does not copy.
func (p *pass) leavesOut() func(acl.Binding) bool {
	selects, _ := p.definition.Spec.Selector() // the definition is valid
	return func(b acl.Binding) bool {
		if b.Type == acl.Topic {
			return b.Pattern == acl.Literal && b.Name != acl.Wildcard && !selects(b.Name)
		}
		return b.Type != acl.Group && b.Type != acl.TransactionalID
	}
}

func byDigest(bindings []acl.Binding) map[string]acl.Binding {
	all := make(map[string]acl.Binding, len(bindings))
	for _, b := range bindings {
		all[mirror.Digest(b.String())] = b
	}
	return all
}

// copySchemas imports the versions that this cluster lacks, with their IDs.
func (p *pass) copySchemas(ctx context.Context) error {
	from := p.definition.Source.Registry
	if from == nil {
		return nil
	}
	if p.registry == nil {
		return fmt.Errorf("broker %d has no schema registry: start every broker with --schema-registry", p.o.Self)
	}
	secured, _ := from.TLS.Config() // the definition is valid
	transport := &http.Transport{DialContext: p.o.dialer(nil), TLSClientConfig: secured}
	defer transport.CloseIdleConnections()
	source, err := schemas.New(schemas.Options{URL: from.URL, HTTP: &http.Client{Transport: transport, Timeout: requestTimeout}, Authorize: from.Login.Authorize})
	if err != nil {
		return err
	}
	theirs, err := source.Contents(ctx)
	if refused, ok := errors.AsType[*schemas.Error](err); ok && (refused.Status == http.StatusUnauthorized || refused.Status == http.StatusForbidden) {
		return mirror.Denied.Because("%v", err)
	}
	if err != nil {
		return atSource(err)
	}
	if len(theirs.Unreadable) > 0 {
		p.slow.note("the source's registry hides %d subjects from the mirror's user, such as %s", len(theirs.Unreadable), theirs.Unreadable[0])
	}
	lacking, err := p.registry.Lacking(ctx, theirs.Versions)
	if err == nil {
		err = p.registry.Import(ctx, lacking)
	}
	if errors.Is(err, schemas.ErrIDTaken) {
		return mirror.Conflict.Because("%v", err)
	}
	return err
}
