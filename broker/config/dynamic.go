package config

import (
	"errors"
	"maps"
	"slices"
)

// perListenerOnly are the keys that may change only for one listener, by its prefix.
var perListenerOnly = []string{
	"ssl.key.password", "ssl.keystore.certificate.chain", "ssl.keystore.key", "ssl.keystore.location", "ssl.keystore.password",
	"ssl.keystore.type", "ssl.truststore.certificates", "ssl.truststore.location", "ssl.truststore.password", "ssl.truststore.type",
}

// restartOnly lists the keys that are dynamic in Kafka but need a restart here, because listeners
// open only at startup.
var restartOnly = []string{"listeners", "listener.security.protocol.map"}

// clusterWideListenerKeys are the listener keys that may have a cluster-wide default.
var clusterWideListenerKeys = []string{"max.connections", "max.connection.creation.rate", "num.network.threads"}

// CheckDynamic validates a proposed set of per-broker or cluster-wide dynamic configs and returns
// the resulting snapshot. The error is an *Invalid.
func (b *Broker) CheckDynamic(configs map[string]string, perBroker bool) (*Broker, error) {
	if err := b.checkDynamic(configs, perBroker); err != nil {
		return nil, err
	}
	l := b.layers
	if perBroker {
		l.own = configs
	} else {
		l.cluster = configs
	}
	l.set = maps.Clone(l.static)
	overrideDynamic(l.set, l.cluster)
	overrideDynamic(l.set, l.own)
	next, problems := build(l)
	if len(problems) == 0 {
		return next, nil
	}
	var first *KeyError
	errors.As(problems[0], &first)
	return nil, &Invalid{Key: first.Key, Message: first.Key + ": " + first.Message}
}

// UsableDynamic returns the valid subset of stored per-broker or cluster-wide dynamic configs.
func (b *Broker) UsableDynamic(stored map[string]string, perBroker bool) map[string]string {
	var skipped []Warning
	return b.usable(stored, perBroker, &skipped)
}

// checkDynamic validates each config in isolation.
func (b *Broker) checkDynamic(configs map[string]string, perBroker bool) error {
	refuse := func(keys []string, message string) error {
		if len(keys) == 0 {
			return nil
		}
		slices.Sort(keys)
		return &Invalid{Key: keys[0], Message: message + ": " + javaList(keys)}
	}
	var readOnly, unprefixed, perBrokerOnly []string
	for key := range configs {
		row := b.values.table.byName[key]
		_, base, forListener := splitListenerKey(key)
		switch {
		case key == "advertised.listeners" && b.values.bool("sluice.dynamic.advertised.listeners"):
			perBrokerOnly = append(perBrokerOnly, key)
		case row != nil && row.Update == ReadOnly && !row.restored: // it was an unknown key, which Kafka accepts
			readOnly = append(readOnly, key)
		case row != nil && slices.Contains(perListenerOnly, key):
			unprefixed = append(unprefixed, key)
		}
		if row != nil && row.Update == PerBroker || row == nil && forListener && !slices.Contains(clusterWideListenerKeys, base) {
			perBrokerOnly = append(perBrokerOnly, key)
		}
	}
	if err := refuse(readOnly, "Cannot update these configs dynamically"); err != nil {
		return err
	}
	if err := refuse(unprefixed, "These security configs can be dynamically updated only per-listener using the listener prefix"); err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		if row := b.layers.release.brokerRow(key); row != nil && row.Update != ReadOnly {
			if _, why := row.parseDynamic(configs[key]); why != nil {
				return why
			}
		}
	}
	for _, key := range restartOnly {
		if _, set := configs[key]; set && perBroker {
			return &Invalid{Key: key, Message: key + " cannot be changed while the broker runs in this version"}
		}
	}
	if !perBroker {
		return refuse(perBrokerOnly, "Cannot update these configs at default cluster level, broker id must be specified")
	}
	return nil
}

// ListConfig reports whether the table knows a broker config, whether values can be appended to it,
// and its default.
func ListConfig(key string) (known, isList bool, defaultValue string) {
	row := brokerTable.byName[key]
	if row == nil {
		return false, false, ""
	}
	return true, row.Type == List, row.Default
}

// IsSensitive reports whether a broker config's value must be hidden: it is a password or has an
// unknown key.
func IsSensitive(key string) bool {
	row := brokerRow(key)
	return row == nil || row.Type == Password
}
