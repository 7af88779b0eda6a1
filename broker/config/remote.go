package config

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"sluice/protocol/ext/bucket"
)

// TieredStorageKey is the config that names the object store.
const TieredStorageKey = "sluice.tiered.storage"

// TieredReadOnlyKey is the config that keeps a cluster from changing that store.
const TieredReadOnlyKey = "sluice.tiered.read.only"

const (
	remoteSystemKey = "remote.log.storage.system.enable"
	remoteClassKey  = "remote.log.storage.manager.class.name"

	aivenPackage   = "io.aiven.kafka.tieredstorage."
	aivenPlugin    = aivenPackage + "RemoteStorageManager"
	aivenS3        = aivenPackage + "storage.s3.S3Storage"
	aivenDirectory = aivenPackage + "storage.filesystem.FileSystemStorage"
)

// Remote holds a broker's settings for tiered storage, each with the meaning of its key.
type Remote struct {
	// Store is nil if the broker has no tiered storage.
	Store *bucket.Location

	IntervalMs, BackoffMs, MaxBackoffMs       int64 // remote.log.manager.task.*
	CopyThreads, DeleteThreads, ReadThreads   int
	MaxPendingReads                           int
	CopyBytesPerSecond, FetchBytesPerSecond   int64
	CacheBytes, TimeoutMs, DeleteGraceMs      int64 // sluice.tiered.*
	ReadOnly                                  bool
	FollowerStartsAtLastTiered                bool
	MetadataPartitions                        int32
	MetadataReplicationFactor, MetadataMinISR int16 // 0 unless set

	unusable string // why the configured plugin gives no Store
}

// TieredPreviousOwner returns sluice.tiered.previous.owner.
func (b *Broker) TieredPreviousOwner() string { return b.values.text("sluice.tiered.previous.owner") }

// StateUploadIntervalMs returns sluice.tiered.state.interval.ms.
func (b *Broker) StateUploadIntervalMs() int64 {
	return b.values.int64("sluice.tiered.state.interval.ms")
}

// StateHistoryMs returns sluice.tiered.state.history.ms.
func (b *Broker) StateHistoryMs() int64 { return b.values.int64("sluice.tiered.state.history.ms") }

// Remote returns the settings for tiered storage. The result must not be modified.
func (b *Broker) Remote() *Remote { return b.remote }

// RemoteFetchMaxWaitMs returns remote.fetch.max.wait.ms.
func (b *Broker) RemoteFetchMaxWaitMs() int32 { return b.values.int32("remote.fetch.max.wait.ms") }

// RemoteListOffsetsTimeoutMs returns remote.list.offsets.request.timeout.ms.
func (b *Broker) RemoteListOffsetsTimeoutMs() int64 {
	return b.values.wait("remote.list.offsets.request.timeout.ms")
}

// allowsTieredTopics reports whether this node, as the controller, accepts remote.storage.enable. A
// dedicated controller needs no store.
func (b *Broker) allowsTieredTopics() bool {
	return b.remote.Store != nil || !b.IsBroker && b.values.bool(remoteSystemKey)
}

// implyRemoteSystem makes naming a store the whole set-up.
func (l layers) implyRemoteSystem() {
	if _, given := l.static[remoteSystemKey]; !given && l.static[TieredStorageKey] != "" {
		l.static[remoteSystemKey] = "true"
		l.origin[remoteSystemKey] = l.origin[TieredStorageKey]
	}
}

func (b *Broker) fillRemote(problem problemFunc) {
	v := b.values
	b.remote = &Remote{
		IntervalMs: v.wait("remote.log.manager.task.interval.ms"),
		BackoffMs:  v.wait("remote.log.manager.task.retry.backoff.ms"), MaxBackoffMs: v.wait("remote.log.manager.task.retry.backoff.max.ms"),
		CopyThreads: v.int("remote.log.manager.copier.thread.pool.size"), DeleteThreads: v.int("remote.log.manager.expiration.thread.pool.size"),
		ReadThreads: v.int("remote.log.reader.threads"), MaxPendingReads: v.int("remote.log.reader.max.pending.tasks"),
		CopyBytesPerSecond: v.int64("remote.log.manager.copy.max.bytes.per.second"), FetchBytesPerSecond: v.int64("remote.log.manager.fetch.max.bytes.per.second"),
		CacheBytes: v.int64("sluice.tiered.cache.bytes"), TimeoutMs: v.int64("sluice.tiered.timeout.ms"),
		DeleteGraceMs: v.int64("sluice.tiered.delete.grace.ms"), ReadOnly: v.bool(TieredReadOnlyKey),
		FollowerStartsAtLastTiered: v.bool("follower.fetch.last.tiered.offset.enable"),
	}
	text := v.text(TieredStorageKey)
	switch enabled := v.bool(remoteSystemKey); {
	case text != "" && !enabled:
		problem(remoteSystemKey, "must not be false when %s is set", TieredStorageKey)
	case text != "":
		location, err := bucket.ParseLocation(text)
		if err != nil {
			problem(TieredStorageKey, "%s", err)
		}
		location.AccessKey = b.pluginSetting("storage.aws.access.key.id")
		location.SecretKey = b.pluginSetting("storage.aws.secret.access.key")
		b.remote.Store = &location
	case enabled:
		b.remote.Store, b.remote.unusable = b.pluginStore()
	}
	number := func(name string, bits int) int64 {
		key := v.text("remote.log.metadata.manager.impl.prefix") + "remote.log.metadata.topic." + name
		given, set := b.layers.static[key]
		n, err := strconv.ParseInt(strings.TrimSpace(given), 10, bits)
		if err == nil && n > 0 {
			return n
		}
		if set && b.remote.Store != nil {
			problem(key, "must be a positive number")
		}
		return 0
	}
	b.remote.MetadataPartitions = int32(cmp.Or(number("num.partitions", 32), 50))
	b.remote.MetadataReplicationFactor = int16(number("replication.factor", 16))
	b.remote.MetadataMinISR = int16(number("min.isr", 16))
}

func (b *Broker) pluginSetting(name string) string {
	return strings.TrimSpace(b.layers.static[b.values.text("remote.log.storage.manager.impl.prefix")+name])
}

// pluginStore returns the store that the settings of Aiven's plugin describe, or why there is none.
func (b *Broker) pluginStore() (store *bucket.Location, unusable string) {
	const metadataClassKey = "remote.log.metadata.manager.class.name"
	switch {
	case b.values.text(remoteClassKey) != aivenPlugin:
		return nil, javaPlugin + "; set " + TieredStorageKey + ", or the settings of Aiven's plugin"
	case b.values.text(metadataClassKey) != brokerTable.byName[metadataClassKey].Default:
		return nil, "only Kafka's own " + metadataClassKey + " is supported"
	case strings.EqualFold(b.pluginSetting("encryption.enabled"), "true"):
		return nil, "segments that the plugin has encrypted cannot be read"
	}
	l := &bucket.Location{Prefix: b.pluginSetting("key.prefix")}
	switch backend := b.pluginSetting("storage.backend.class"); backend {
	case aivenDirectory:
		l.Dir = filepath.ToSlash(b.pluginSetting("storage.root"))
	case aivenS3:
		l.Bucket = b.pluginSetting("storage.s3.bucket.name")
		l.Endpoint = b.pluginSetting("storage.s3.endpoint.url")
		l.Region = b.pluginSetting("storage.s3.region")
		l.AccessKey = b.pluginSetting("storage.aws.access.key.id")
		l.SecretKey = b.pluginSetting("storage.aws.secret.access.key")
		if on, err := strconv.ParseBool(b.pluginSetting("storage.s3.path.style.access.enabled")); err == nil {
			l.PathStyle = &on
		}
	default:
		return nil, fmt.Sprintf("the storage backend %q is not supported; S3 and the file system are", backend)
	}
	if l.Dir == "" && l.Bucket == "" {
		return nil, "the plugin's settings name no bucket or directory"
	}
	return l, ""
}

// TieredStorageProblem returns why a broker with remote.log.storage.system.enable has no tiered
// storage, or "".
func (b *Broker) TieredStorageProblem() string { return b.remote.unusable }

func (b *Broker) remoteWarnings() []Warning {
	if b.remote.unusable == "" || !b.IsBroker {
		return nil
	}
	return []Warning{{Key: remoteSystemKey, Source: b.layers.origin[remoteSystemKey], Message: "has no effect: " + b.remote.unusable}}
}
