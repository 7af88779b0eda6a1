package config

import (
	"maps"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"sluice/protocol/ext/bucket"
)

func aivenSettings(changes map[string]string) map[string]string {
	settings := map[string]string{
		remoteSystemKey: "true", remoteClassKey: aivenPlugin, "rsm.config.storage.backend.class": aivenS3, "rsm.config.key.prefix": "k-",
		"rsm.config.storage.s3.bucket.name": "b", "rsm.config.storage.s3.region": "r", "rsm.config.storage.s3.path.style.access.enabled": "true",
	}
	maps.Copy(settings, changes)
	return settings
}

func TestRemote_TakesTheStoreFromThePluginsSettings(t *testing.T) {
	want := &bucket.Location{Bucket: "b", Prefix: "k-", Region: "r", PathStyle: new(true)}
	if diff := cmp.Diff(want, load(t, aivenSettings(nil)).Remote().Store); diff != "" {
		t.Error(diff)
	}
	for why, changes := range map[string]map[string]string{
		"Java classes": {remoteClassKey: "com.example.Plugin"},
		"encrypted":    {"rsm.config.encryption.enabled": "true"},
		"GcsStorage":   {"rsm.config.storage.backend.class": aivenPackage + "storage.gcs.GcsStorage"},
	} {
		b := load(t, aivenSettings(changes))
		tiered := b.Validator().ValidateTopicConfigs(map[string]string{remoteEnableKey: "true"})
		if b.Remote().Store != nil || !strings.Contains(b.TieredStorageProblem(), why) || tiered == nil {
			t.Errorf("%v: store %+v, problem %q, a tiered topic: %v", changes, b.Remote().Store, b.TieredStorageProblem(), tiered)
		}
	}
}

func TestRemote_AnInvalidURLIsNotRepeated(t *testing.T) {
	_, _, err := Load(Sources{Profile: DevProfile(), Overrides: map[string]string{TieredStorageKey: "s3://key:hunter2@bucket"}})
	if err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Fatal(err)
	}
}

func TestRemote_TopicRules(t *testing.T) {
	v := load(t, map[string]string{TieredStorageKey: "file:///tier"}).Validator()
	for settings, want := range map[string]string{
		"local.retention.ms=1 cleanup.policy=":      "",
		"cleanup.policy=compact,delete":             "Remote log storage only supports topics with cleanup.policy=delete or cleanup.policy being an empty list.",
		"retention.bytes=5 local.retention.bytes=6": "Invalid value 6 for configuration local.retention.bytes: Value must not be more than retention.bytes property value: 5",
		"retention.ms=5 local.retention.ms=-1":      "Invalid value -1 for configuration local.retention.ms: Value must not be -1 as retention.ms value is set as 5.",
		"retention.ms=5 remote.copy.lag.ms=6":       "Invalid value 6 for configuration remote.copy.lag.ms: Value must not exceed local.retention.ms (effective value: 5)",
	} {
		configs := map[string]string{remoteEnableKey: "true"}
		for setting := range strings.FieldsSeq(settings) {
			key, value, _ := strings.Cut(setting, "=")
			configs[key] = value
		}
		if err := v.ValidateTopicConfigs(configs); (err == nil) != (want == "") || err != nil && err.Error() != want {
			t.Errorf("%s: %v", settings, err)
		}
	}
}
