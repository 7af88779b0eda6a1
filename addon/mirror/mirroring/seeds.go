package mirroring

// A mirror remembers the source's brokers, so that it finds the source after a restart while its seeds are down.

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/mirror/status"
	"sluice/internal/clock"
	"sluice/protocol/ext/mirror/definition"
)

// maxBrokers limits the addresses that a source can put into the stored state.
const maxBrokers = 100

// storedBrokers are the addresses that the source has last advertised.
type storedBrokers struct {
	// Seeds is a digest of the seeds that have led to them. They count only with those, so that a login for a
	// new address never goes to the brokers of an old one.
	Seeds     string   `json:"seeds"`
	Addresses []string `json:"addresses"`
}

func digestOfSeeds(source definition.Source) string { return status.Digest(fmt.Sprint(source.Seeds)) }

// connectMirror is connect with the remembered brokers as further seeds.
func (o *Options) connectMirror(ctx context.Context, d definition.Definition) (*kgo.Client, error) {
	source, err := o.connect(ctx, d.Source)
	if err != nil {
		return nil, err
	}
	addSeeds := func(ctx context.Context) error {
		stored, err := newStore(o.State, d.Name).mirrors.Get(ctx, d.Name)
		if stored == nil || stored.Brokers == nil || stored.Brokers.Seeds != digestOfSeeds(d.Source) {
			return err
		}
		return source.UpdateSeedBrokers(slices.Concat(d.Source.Seeds, stored.Brokers.Addresses)...)
	}
	if addSeeds(ctx) == nil {
		return source, nil
	}
	go func() { // the stored state may have no leader yet, in a cluster that is starting
		ctx := source.Context() // ends with the client
		for clock.Sleep(ctx, o.Clock, backoff.Max) == nil {
			if addSeeds(ctx) == nil {
				return
			}
		}
	}()
	return source, nil
}

// rememberBrokers stores the source's brokers if they have changed. The next route repeats it after a failure.
func (r *router) rememberBrokers(ctx context.Context) error {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{} // nil would ask for all
	response, err := request.RequestWith(ctx, r.sources[0])
	if err != nil {
		return err
	}
	found := storedBrokers{Seeds: digestOfSeeds(r.definition.Source)}
	for _, b := range response.Brokers[:min(len(response.Brokers), maxBrokers)] {
		const maxHostBytes = 255
		if b.Host != "" && len(b.Host) <= maxHostBytes && b.Port > 0 {
			found.Addresses = append(found.Addresses, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
		}
	}
	slices.Sort(found.Addresses)
	if slices.Equal(found.Addresses, r.remembered) {
		return nil
	}
	err = r.copier.store.mirrors.Update(ctx, r.definition.Name, func(m *storedMirror) (*storedMirror, error) {
		// The mirror may have been deleted, or a seed may lead to another cluster.
		if m != nil && response.ClusterID != nil && m.Cluster == *response.ClusterID {
			m.Brokers = &found
		}
		return m, nil
	})
	if err == nil {
		r.remembered = found.Addresses
	}
	return err
}
