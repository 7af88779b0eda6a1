package broker

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"go.uber.org/zap"
)

// Ready returns nil if a produce request would succeed. Otherwise it returns the reason: the node
// is starting, stopping or fenced, or a log directory is offline or full.
func (b *Broker) Ready() error {
	if err := b.serving(); err != nil || b.role == nil {
		return err
	}
	for _, d := range b.replicas.Directories() {
		switch {
		case d.Offline != nil:
			return d.Offline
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
	if address := b.AdminAddress(); address != "" {
		fields = append(fields, zap.String("admin", "http://"+address))
	}
	b.log.Info("ready", append(fields, zap.String("version", b.config.Version), zap.Duration("after", took.Round(time.Millisecond)))...)
}
