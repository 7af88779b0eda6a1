package node

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"sluice/replication/replica"
)

// Ready returns nil if a produce request would succeed. Otherwise it returns the reason: the node
// is starting, stopping or fenced, or a log directory is offline or full.
func (n *Node) Ready() error {
	if err := n.Serving(); err != nil || n.role == nil {
		return err
	}
	if n.preparing() {
		return errors.New("the broker is waiting for the other nodes, applying its set-up file, or restoring a drill")
	}
	for _, d := range n.replicas.Directories() {
		switch {
		case d.Offline != nil:
			return d.Offline
		case d.Full && n.options.Ephemeral:
			return fmt.Errorf("in-memory storage is full: delete topics, or raise sluice.ephemeral.max.bytes (%d)", n.static.EphemeralMaxBytes)
		case d.Full:
			return fmt.Errorf("log directory %s is full: %d bytes are free", d.Path, d.FreeBytes)
		}
	}
	return nil
}

// Serving returns nil while the node is started, unfenced and not cut off.
func (n *Node) Serving() error {
	switch failure := n.options.Failure.Err(); {
	case failure != nil:
		return failure
	case !n.ready.Load():
		if o := n.opening.Load(); o != nil && o.Opened < o.Logs {
			return fmt.Errorf("the broker is starting: %d of %d logs are open, %d unflushed segments were scanned", o.Opened, o.Logs, o.SegmentsScanned)
		}
		return errors.New("the broker is starting or stopping")
	case n.role == nil:
		return nil
	}
	if err := n.leftForDisk(); err != nil {
		return err
	}
	switch s := n.currentStanding(); {
	case s.stale != nil:
		return s.stale
	case n.registration.Unfenced():
		return nil
	case s.verdict.Reason != "":
		return errors.New("the broker is fenced: " + s.verdict.Reason)
	}
	return errors.New("the broker is fenced")
}

// Running reports whether the node has started and has neither begun to stop nor failed.
func (n *Node) Running() bool { return n.ready.Load() }

// Started reports whether Start has opened the node. It stays true after a stop, or if prepare fails.
func (n *Node) Started() bool { return n.hasStarted.Load() }

// announce logs the ready line.
func (n *Node) announce(took time.Duration) {
	data := "memory"
	if !n.options.Ephemeral {
		data = strings.Join(n.static.LogDirs, ",")
	}
	var fields []zap.Field
	if address := n.Address(); address != "" {
		fields = append(fields, zap.String("address", address))
	}
	if n.static.IsBroker && n.static.IsSet("advertised.listeners") { // clients outside a container cannot use address
		fields = append(fields, zap.Stringers("advertised", n.static.AdvertisedListeners))
	}
	if address := n.ControllerAddress(); address != "" {
		fields = append(fields, zap.String("controller", address))
	}
	fields = append(fields, zap.String("data", data), zap.String("durability", n.settings.Durability(n.options.Ephemeral)))
	if n.options.Ephemeral {
		fields = append(fields, zap.Int64("max_bytes", n.static.EphemeralMaxBytes))
	}
	if address := n.options.AdminAddress(); address != "" {
		fields = append(fields, zap.String("admin", "http://"+address))
	}
	for _, e := range n.endpoints {
		fields = append(fields, zap.String(e.Key, "http://"+dialable(e.listener.Addr())))
	}
	n.log.Info("ready", append(fields, zap.String("version", n.options.Version), zap.Duration("after", took.Round(time.Millisecond)))...)
}

// warnAboutProfile logs a profile that does not suit the size of the cluster.
func (n *Node) warnAboutProfile() {
	if n.options.Dev && n.options.ClusterSize == 0 && n.static.HasOtherControllers() {
		n.log.Warn("a multi-process cluster is running the dev profile, which allows POST /reset and shortens timeouts; " +
			"select Kafka's defaults with --profile kafka or SLUICE_PROFILE=kafka")
	}
}

// recoveryProgress returns a callback that records progress for Ready and logs it at most once a
// second.
func (n *Node) recoveryProgress() func(replica.Opening) {
	var mu sync.Mutex
	last := time.Now()
	return func(o replica.Opening) {
		mu.Lock()
		defer mu.Unlock()
		n.opening.Store(&o)
		if now := time.Now(); now.Sub(last) >= time.Second {
			last = now
			n.log.Info("opening logs", zap.Int("opened", o.Opened), zap.Int("total", o.Logs), zap.Int("unflushed_segments_scanned", o.SegmentsScanned))
		}
	}
}
