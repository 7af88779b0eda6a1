package nodedisk

// This file keeps a recovery from locking the brokers and the operator out.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/objstore"
	"sluice/addon/bucket/term"
	"sluice/addon/bucket/tier"
	"sluice/broker/security/authn"
	"sluice/protocol/logrecord"
	"sluice/replication/metadata"
)

// givenCredentials returns the records of Node.SCRAM.
func (n Node) givenCredentials() (records []logrecord.ClusterRecord, _ error) {
	for _, spec := range n.SCRAM {
		r, err := authn.ParseCredential(spec)
		if err != nil {
			return nil, fmt.Errorf("--add-scram: %w", err)
		}
		records = append(records, r)
	}
	return records, nil
}

// lacksCredentials reports whether no user could log in by SCRAM to a cluster that has only these records, although
// the brokers do so themselves or no other mechanism is enabled.
func (n Node) lacksCredentials(records []logrecord.ClusterRecord) bool {
	if slices.ContainsFunc(records, isCredential) {
		return false
	}
	isSCRAM := func(mechanism string) bool { return strings.HasPrefix(mechanism, "SCRAM-") }
	for _, l := range n.Config.Listeners {
		if l.Controller || !l.SecurityProtocol.UsesSASL() {
			continue
		}
		sasl := n.Config.SASL(l.Name)
		betweenBrokers := l.Name == n.Config.InterBrokerListenerName && isSCRAM(sasl.InterBrokerMechanism)
		if betweenBrokers || !slices.ContainsFunc(sasl.EnabledMechanisms, func(m string) bool { return !isSCRAM(m) }) {
			return true
		}
	}
	return false
}

func isCredential(r logrecord.ClusterRecord) bool {
	_, is := r.(*logrecord.UserScramCredentialRecord)
	return is
}

// newerCredentials returns the passwords of the bucket's state, if the cluster stored that after the end of a
// metadata log. The brokers' own may have changed, and a repair needs them to log in to each other.
func (n Node) newerCredentials(ctx context.Context, image *metadata.Image) (records []logrecord.ClusterRecord, _ error) {
	err := n.withBucket(func(store objstore.Store) error {
		stored, err := backup.ReadStored(objstore.Patient(ctx), store, tier.Generation(image))
		if err != nil {
			return err
		}
		// An older state would bring replaced passwords back. The term comes first, because a recovery reuses offsets.
		claim := term.ParseClaim(tier.StoredClaim(image))
		if cmp.Or(cmp.Compare(stored.Latest.Term, claim.Number), cmp.Compare(stored.Latest.MetadataOffset, image.Offset())) <= 0 {
			return nil
		}
		for _, encoded := range stored.Latest.Records {
			parsed, _ := logrecord.ParseCluster(encoded) // nil for a record of a later release
			r, is := parsed.(*logrecord.UserScramCredentialRecord)
			if is && !reflect.DeepEqual(image.ScramCredential(r.Name, r.Mechanism), r) {
				records = append(records, r)
			}
		}
		return nil
	})
	// A quorum must be recoverable while the bucket is down. The repair then names the passwords that are old.
	if err != nil && !errors.Is(err, ctx.Err()) {
		return nil, nil
	}
	return records, err
}
