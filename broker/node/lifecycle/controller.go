package lifecycle

import (
	"context"
	"io"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/broker/node/feature"
	"sluice/internal/retry"
	"sluice/internal/wake"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// Controller keeps this controller registered with the active controller (KIP-919). Brokers and
// tools read controller endpoints and supported features from that registration.
type Controller struct {
	nodeID      metadata.BrokerID
	marks       []logrecord.FeatureRange
	incarnation uuid.UUID
	endpoints   []config.Listener
	controller  Requester
	log         *zap.Logger

	missing atomic.Bool // the metadata lacks this incarnation
	changed wake.Signal // signalled when missing becomes true
}

// NewController returns an unregistered controller with a new incarnation id.
func NewController(c *config.Broker, endpoints []config.Listener, controller Requester, log *zap.Logger, random io.Reader) (*Controller, error) {
	incarnation, err := uuid.New(random)
	if err != nil {
		return nil, err
	}
	return &Controller{
		nodeID: metadata.BrokerID(c.NodeID), marks: metadata.ControllerMarks(c.IsBroker, c.ChosenReplicas()), incarnation: incarnation,
		endpoints: endpoints, controller: controller, log: log, changed: wake.NewSignal(),
	}, nil
}

// Apply triggers a registration if the new metadata lacks this incarnation.
func (r *Controller) Apply(d *metadata.Delta) {
	if d.Next.FeatureLevel(metadata.FeatureMetadataVersion) < metadata.LevelControllerRegistration {
		return
	}
	c, known := d.Next.Controller(r.nodeID)
	missing := !known || c.IncarnationID != r.incarnation
	if r.missing.Swap(missing) == missing || !missing {
		return
	}
	r.changed.Notify()
}

// registrationRetry is the delay after a failed registration.
const registrationRetry = time.Second

// Run registers the controller whenever needed, until ctx ends.
func (r *Controller) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.changed:
		}
		for range retry.Every(registrationRetry).Loop(ctx) {
			if !r.missing.Load() || ctx.Err() != nil {
				break
			}
			err := r.register(ctx)
			if err == nil || ctx.Err() != nil {
				break // Apply clears missing
			}
			r.log.Warn("cannot register this controller", zap.Error(err))
		}
	}
}

func (r *Controller) register(ctx context.Context) error {
	req := &kmsg.ControllerRegistrationRequest{ControllerID: int32(r.nodeID), IncarnationID: r.incarnation}
	for _, l := range r.endpoints {
		e := kmsg.ControllerRegistrationRequestListener{Name: l.Name, Host: l.Host, Port: uint16(l.Port), SecurityProtocol: l.SecurityProtocol.ID()}
		req.Listeners = append(req.Listeners, e)
	}
	for _, f := range feature.Served() {
		req.Features = append(req.Features, kmsg.ControllerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	for _, f := range r.marks {
		req.Features = append(req.Features, kmsg.ControllerRegistrationRequestFeature{Name: f.Name, MaxSupportedVersion: f.MaxSupportedVersion})
	}
	reply, err := r.controller.Request(ctx, req)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(reply.(*kmsg.ControllerRegistrationResponse).ErrorCode)
}
