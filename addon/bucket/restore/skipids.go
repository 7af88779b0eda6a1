package restore

// The IDs that a lost cluster may have issued after its last state (package idepoch).

import (
	"context"
	"errors"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/objstore"
	"sluice/addon/bucket/term"
	"sluice/broker/peer/noderpc"
	"sluice/protocol/ext/idepoch"
	"sluice/protocol/logrecord"
	"sluice/replication/metadata"
)

// SkipIDs has the controller begin the ID epoch after that of a producer ID, unless the cluster is past it.
func SkipIDs(ctx context.Context, controller noderpc.Sender, highest int64) error {
	ids := &logrecord.ProducerIDsRecord{BrokerID: -1, BrokerEpoch: -1, NextProducerID: idepoch.NextProducerID(highest)}
	return send(ctx, controller, call{Records: [][]byte{encodeRecord(ids)}})
}

// SkipIDsOfStore is SkipIDs for a new cluster on another's store. Its clients may ask for IDs before the
// repair, which could not join two schemas that have the same one.
func SkipIDsOfStore(ctx context.Context, controller noderpc.Sender, store objstore.Store) error {
	newest, err := term.Newest(ctx, store)
	if err != nil {
		return err
	}
	stored, err := backup.ReadStored(ctx, store, newest.Generation)
	if err != nil {
		return err
	}
	return SkipIDs(ctx, controller, stored.Latest.NextProducerID)
}

// skipIDs returns once this broker's metadata has the epoch, so that the next state has it too.
func (s *Service) skipIDs(ctx context.Context, highest int64) error {
	return awaitSkip(ctx, s.Controller.Request, s.Image, highest)
}

func awaitSkip(ctx context.Context, controller noderpc.Sender, image func() *metadata.Image, highest int64) error {
	return retryStep(ctx, func(ctx context.Context) error {
		if image().NextProducerID() >= idepoch.NextProducerID(highest) {
			return nil
		}
		if err := SkipIDs(ctx, controller, highest); err != nil {
			return err
		}
		return errOldEpoch
	})
}

var errOldEpoch = errors.New("this broker's metadata does not have the new producer IDs yet")

// highestProducerID returns the highest of which a survey has a trace.
func highestProducerID(survey *backup.Survey) int64 {
	highest := survey.State.NextProducerID
	for _, t := range survey.Topics {
		for _, h := range t.Heads {
			if id := int64(h.HighestProducerID); idepoch.Issued(id) {
				highest = max(highest, id)
			}
		}
	}
	return highest
}
