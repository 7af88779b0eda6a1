package schemas

import (
	"context"
	"crypto/sha256"
	"fmt"

	"sluice/protocol/schemawire"
)

// A Witness is a schema that a Mapper has put into its target, by which a later one recognizes that
// registry. A URL would not do, because one registry has several. Its JSON is stored in users' files.
type Witness struct {
	Subject string `json:"subject"`
	ID      int32  `json:"id"`
	Digest  string `json:"digest"` // of the schema's text
}

// Witness returns nil unless the mapper has put a schema into its target since the last call.
// Its errors are the target's.
func (m *Mapper) Witness(ctx context.Context) (*Witness, error) {
	if m.latest == nil {
		return nil, nil
	}
	w := *m.latest
	m.latest = nil
	digest, err := m.digest(ctx, w)
	if err != nil {
		return nil, ignoreUnknown(err) // a login that may only register can still copy
	}
	w.Digest = digest
	return &w, nil
}

// HasInTarget reports whether the witness's ID means the same schema in this mapper's target.
func (m *Mapper) HasInTarget(ctx context.Context, w Witness) (bool, error) {
	digest, err := m.digest(ctx, w)
	return err == nil && digest == w.Digest, ignoreUnknown(err)
}

func (m *Mapper) digest(ctx context.Context, w Witness) (string, error) {
	v, err := m.target.ByRef(ctx, schemawire.Ref{ID: w.ID}, w.Subject)
	return fmt.Sprintf("%x", sha256.Sum256([]byte(v.Text))), err
}
