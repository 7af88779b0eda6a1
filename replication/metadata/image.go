package metadata

import (
	"iter"
	"maps"

	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/internal/btree"
)

// BrokerID is a node's id (node.id). NoBroker stands for "none".
type BrokerID int32

// NoBroker is the leader of a partition that has none.
const NoBroker BrokerID = -1

// BrokerEpoch identifies a broker registration. It is the offset of the registration's first
// record, including any records that end the previous incarnation.
type BrokerEpoch int64

// NoBrokerEpoch is the epoch of a broker that has not registered.
const NoBrokerEpoch BrokerEpoch = -1

// PartitionEpoch increases by one with each change to a partition.
type PartitionEpoch int32

// An Image is the cluster's state at a committed metadata offset. It is immutable and safe for
// concurrent use. Callers must not modify the values that it returns.
type Image struct {
	state
	offset       int64
	controllerID BrokerID
}

// state is the result of replaying records. Each image has one, and the machine builds the next.
type state struct {
	clusterID   string
	topics      btree.Map[string, *Topic]
	topicIDs    btree.Map[uuidKey, *Topic]
	collisions  btree.Map[string, string] // topic names that can collide, by collision key and name
	brokers     btree.Map[BrokerID, *Broker]
	controllers btree.Map[BrokerID, *Controller]
	configs     btree.Map[configKey, map[string]string]
	features    btree.Map[string, int16]
	security    security
	// jumps counts the snapshots that have replaced this node's state since its start. PublishOver raises it.
	jumps int
	// nextProducerID is the first id of the next block, or -1 before the first allocation.
	nextProducerID int64
}

func (s *state) topic(name string) (*Topic, bool)      { return btree.Get(s.topics, name) }
func (s *state) topicByID(id uuid.UUID) (*Topic, bool) { return btree.Get(s.topicIDs, keyOf(id)) }
func (s *state) broker(id BrokerID) (*Broker, bool)    { return btree.Get(s.brokers, id) }

// ClusterID is the id of meta.properties.
func (i *Image) ClusterID() string { return i.clusterID }

// Offset is the offset of the image's last metadata record, or -1.
func (i *Image) Offset() int64 { return i.offset }

// ControllerID is the active controller, NoBroker when none is known.
func (i *Image) ControllerID() BrokerID { return i.controllerID }

// Topic returns the topic of that name.
func (i *Image) Topic(name string) (*Topic, bool) { return i.topic(name) }

// TopicByID returns the topic with that id.
func (i *Image) TopicByID(id uuid.UUID) (*Topic, bool) { return i.topicByID(id) }

// Topics yields all topics by name, ascending.
func (i *Image) Topics() iter.Seq[*Topic] { return btree.Values(i.topics) }

// TopicsFrom yields the topics whose names are not below start, ascending.
func (i *Image) TopicsFrom(start string) iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		for _, t := range btree.From(i.topics, start) {
			if !yield(t) {
				return
			}
		}
	}
}

// TopicCount is the number of topics.
func (i *Image) TopicCount() int { return btree.Len(i.topics) }

// Broker returns the registration of a broker, fenced or not.
func (i *Image) Broker(id BrokerID) (*Broker, bool) { return i.broker(id) }

// Controllers yields all registered controllers by id, ascending.
func (i *Image) Controllers() iter.Seq[*Controller] { return btree.Values(i.controllers) }

// Controller returns the registration of a controller.
func (i *Image) Controller(id BrokerID) (*Controller, bool) { return btree.Get(i.controllers, id) }

// Brokers yields all registered brokers by id, ascending.
func (i *Image) Brokers() iter.Seq[*Broker] { return btree.Values(i.brokers) }

// BrokerWithout returns the first registered broker that does not support a feature.
func (s *state) BrokerWithout(feature string) (id BrokerID, found bool) {
	for b := range btree.Values(s.brokers) {
		if _, supports := b.Features[feature]; !supports {
			return b.ID, true
		}
	}
	return NoBroker, false
}

// ActiveBrokers returns the brokers that are neither fenced nor in a controlled shutdown, by ID.
func (i *Image) ActiveBrokers() (ids []BrokerID) {
	for b := range i.Brokers() {
		if !b.Fenced && !b.InControlledShutdown {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// Configs returns a resource's overrides, or nil. The map must not be modified.
func (i *Image) Configs(r ConfigResource) map[string]string {
	c, _ := btree.Get(i.configs, r.key())
	return c
}

// ConfigsOfType yields the overrides of each resource of one type, ordered by name. It does not visit
// the resources of other types.
func (i *Image) ConfigsOfType(t ResourceType) iter.Seq[map[string]string] {
	return func(yield func(map[string]string) bool) {
		for k, c := range btree.From(i.configs, ConfigResource{Type: t}.key()) {
			if k.resource().Type != t || !yield(c) {
				return
			}
		}
	}
}

// ConfigResources yields every resource with overrides, ordered by type and name.
func (i *Image) ConfigResources() iter.Seq2[ConfigResource, map[string]string] {
	return func(yield func(ConfigResource, map[string]string) bool) {
		for k, c := range btree.All(i.configs) {
			if !yield(k.resource(), c) {
				return
			}
		}
	}
}

// FinalizedFeatures returns a copy of the nonzero finalized levels and their epoch, which is a
// metadata offset.
func (i *Image) FinalizedFeatures() (levels map[string]int16, epoch int64) {
	return maps.Collect(btree.All(i.features)), i.offset
}

// FeatureLevel is the finalized level of a feature, 0 when it is not finalized.
func (i *Image) FeatureLevel(name string) int16 {
	level, _ := btree.Get(i.features, name)
	return level
}

// A Topic and all of its partitions; Partitions[n] is partition n.
type Topic struct {
	Name       string
	ID         uuid.UUID
	Partitions []Partition
}

// A Partition is one partition's registration.
type Partition struct {
	Replicas       []BrokerID // preferred leader first
	ISR            []BrokerID
	Adding         []BrokerID // during a reassignment
	Removing       []BrokerID // during a reassignment
	ELR            []BrokerID // eligible leaders outside the ISR (KIP-966)
	LastKnownELR   []BrokerID
	Directories    []uuid.UUID // log directory of each of Replicas
	Leader         BrokerID    // NoBroker when none
	LeaderEpoch    record.LeaderEpoch
	PartitionEpoch PartitionEpoch
	Recovering     bool // an out-of-sync replica was elected, and no leader has reported since (KIP-704)
}

// A Broker is a broker's registration.
type Broker struct {
	ID                   BrokerID
	Epoch                BrokerEpoch
	RegistrationOffset   int64 // offset of the record that this registration comes from
	IncarnationID        uuid.UUID
	Endpoints            map[string]Endpoint // by listener name
	Features             map[string]FeatureRange
	Rack                 string // empty when none
	Directories          []uuid.UUID
	CordonedDirectories  []uuid.UUID // nil until the broker reports them
	Fenced               bool
	InControlledShutdown bool
}

// An Endpoint is the address of a node's listener.
type Endpoint struct {
	Host             string
	Port             uint16
	SecurityProtocol int16 // 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL
}

// A FeatureRange is the inclusive range of a feature's levels that a node supports.
type FeatureRange struct{ Min, Max int16 }

// A Controller is a controller's registration.
type Controller struct {
	ID            BrokerID
	IncarnationID uuid.UUID
	Endpoints     map[string]Endpoint // by listener name
	Features      map[string]FeatureRange
}
