package mirroring

// Copied records name their schemas by ID, so a mirror copies the source's registry with its IDs. This file has
// that copy. The supervisor makes one now and then (schemas_pass.go), and a broker's fetchers make one when a
// record needs a new schema (schemas_fetch.go). The two can run on different brokers, and at the same time.

import (
	"context"
	"errors"
	"net/http"
	"time"

	"sluice/addon/mirror/status"
	"sluice/addon/registry/schemas"
	"sluice/protocol/ext/mirror/definition"
)

// schemaPatience is how long a pass or a fetcher, and so all else that it copies, waits for a copy of
// the registry that it has begun.
const schemaPatience = 2 * time.Second

// registryCopy is how far a copy of the registry has come.
type registryCopy struct {
	sourceRead bool             // if not, nothing was imported, and the other fields are empty
	theirs     schemas.Contents // the source's
	refused    []schemas.Stored // the versions that cannot have their IDs here
}

// copyRegistry adds the source's schemas to this cluster's registry. The result is valid with an error too.
func (o *Options) copyRegistry(ctx context.Context, from definition.Source, local *schemas.Client) (registryCopy, error) {
	theirs, err := o.sourceSchemas(ctx, from)
	if err != nil {
		return registryCopy{}, err
	}
	refused, err := importSchemas(ctx, local, theirs.Versions)
	return registryCopy{sourceRead: true, theirs: theirs, refused: refused}, err
}

// sourceSchemas reads the registry of a source that has one. The error is a status.Condition.
// Only each request has a time limit, because a reading that begins again would take just as long.
func (o *Options) sourceSchemas(ctx context.Context, of definition.Source) (schemas.Contents, error) {
	from, err := o.logins().Registry(of)
	if err != nil {
		return schemas.Contents{}, err
	}
	secured, _ := from.TLS.Config() // the definition and the login file are valid
	transport := &http.Transport{DialContext: o.dialer(nil), TLSClientConfig: secured}
	defer transport.CloseIdleConnections()
	source, err := schemas.New(schemas.Options{URL: from.URL, HTTP: &http.Client{Transport: transport, Timeout: requestTimeout}, Authorize: from.Login.Authorize})
	if err != nil {
		return schemas.Contents{}, atSource(err)
	}
	contents, err := source.Contents(ctx)
	if refused, ok := errors.AsType[*schemas.Error](err); ok && (refused.Status == http.StatusUnauthorized || refused.Status == http.StatusForbidden) {
		return contents, status.Denied.Because("%v", err)
	}
	return contents, atSource(err)
}

// importSchemas adds the versions that this cluster lacks, with their IDs. A conflict must not keep the other
// subjects out, so it returns that error after adding them, with the versions that it could not add.
func importSchemas(ctx context.Context, local *schemas.Client, versions []schemas.Stored) (refused []schemas.Stored, err error) {
	ctx, cancel := context.WithTimeout(ctx, passTimeout)
	defer cancel()
	for range 3 { // another broker that imports the same version can end the subject's IMPORT mode in between
		var d schemas.Difference
		d, err = local.Compare(ctx, versions)
		if err == nil {
			err = local.Import(ctx, d.Lacking)
		}
		if err == nil {
			return d.Refused, orConflict(d.Conflict)
		}
		if errors.Is(err, schemas.ErrIDTaken) {
			break
		}
	}
	return nil, orConflict(err)
}

// orConflict names the failure of a schema that cannot have its ID here. It keeps other errors.
func orConflict(err error) error {
	if errors.Is(err, schemas.ErrIDTaken) {
		return status.Conflict.Because("%v", err)
	}
	return err
}

func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}
