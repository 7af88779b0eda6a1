package broker

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"go.uber.org/zap"

	"sluice/broker/internal/node/kraft"
)

// Ready returns nil if a produce request would succeed. Otherwise it returns the reason: the node
// is starting, stopping or fenced, or a log directory is offline or full.
func (b *Broker) Ready() error {
	b = b.live()
	if err := b.serving(); err != nil || b.role == nil {
		return err
	}
	for _, d := range b.replicas.Directories() {
		switch {
		case d.Offline != nil:
			return d.Offline
		case d.Full && b.config.Ephemeral:
			return fmt.Errorf("in-memory storage is full: delete topics, or raise sluice.ephemeral.max.bytes (%d)", b.static.EphemeralMaxBytes)
		case d.Full:
			return fmt.Errorf("log directory %s is full: %d bytes are free", d.Path, d.FreeBytes)
		}
	}
	return nil
}

// serving returns nil while the node is started and unfenced.
func (b *Broker) serving() error {
	switch {
	case b.Err() != nil:
		return b.Err()
	case !b.ready.Load():
		if o := b.opening.Load(); o != nil && o.Opened < o.Logs {
			return fmt.Errorf("the broker is starting: %d of %d logs are open, %d unflushed segments were scanned", o.Opened, o.Logs, o.SegmentsScanned)
		}
		return errors.New("the broker is starting or stopping")
	case b.role != nil && !b.registration.Unfenced():
		return errors.New("the broker is fenced")
	}
	return nil
}

// announce logs the ready line.
func (b *Broker) announce(took time.Duration) {
	data := "memory"
	if !b.config.Ephemeral {
		data = strings.Join(b.static.LogDirs, ",")
	}
	var fields []zap.Field
	if address := b.Address(); address != "" {
		fields = append(fields, zap.String("address", address))
	}
	if address := b.ControllerAddress(); address != "" {
		fields = append(fields, zap.String("controller", address))
	}
	fields = append(fields, zap.String("data", data), zap.String("durability", b.settings.Durability(b.config.Ephemeral)))
	if b.config.Ephemeral {
		fields = append(fields, zap.Int64("max_bytes", b.static.EphemeralMaxBytes))
	}
	if address := b.AdminAddress(); address != "" {
		fields = append(fields, zap.String("admin", "http://"+address))
	}
	b.log.Info("ready", append(fields, zap.String("version", b.config.Version), zap.Duration("after", took.Round(time.Millisecond)))...)
}

// warnAboutProfile logs a profile that does not suit the size of the cluster.
func (b *Broker) warnAboutProfile() {
	switch c := b.static; {
	case b.config.Dev && b.config.nodes == 0 && kraft.HasPeers(c):
		b.log.Warn("a multi-process cluster is running the dev profile, which allows POST /reset and shortens timeouts; " +
			"select Kafka's defaults with --profile kafka or SLUICE_PROFILE=kafka")
	case kraft.Listener(c) == "" && max(c.OffsetsTopicReplicationFactor, c.TransactionStateLogReplicationFactor) > 1:
		b.log.Warn("a single node cannot create replicated internal topics; for groups and transactions, set " +
			"offsets.topic.replication.factor, transaction.state.log.replication.factor and transaction.state.log.min.isr to 1; " +
			"for share groups, also share.coordinator.state.topic.replication.factor and share.coordinator.state.topic.min.isr")
	}
}
