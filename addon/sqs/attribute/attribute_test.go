package attribute

import (
	"regexp"
	"testing"
	"unicode/utf8"

	"sluice/broker/config"
	"sluice/protocol/ext/queuewire"
)

// Whatever a client may set reads back from the group's configs.
func FuzzWith(f *testing.F) {
	for name, value := range map[string]string{
		"VisibilityTimeout": "0", "DelaySeconds": "900", "MessageRetentionPeriod": "60", "MaximumMessageSize": "1024",
		"RedrivePolicy": `{"deadLetterTargetArn":"arn:aws:sqs:r:1:dead","maxReceiveCount":"1000"}`, "Policy": `{"a":"<"}`,
		"RedriveAllowPolicy": `{"redrivePermission":"denyAll"}`, "KmsDataKeyReusePeriodSeconds": "600",
	} {
		f.Add(name, value)
	}
	broker, _, err := config.Load(config.Sources{Profile: config.DevProfile()})
	if err != nil {
		f.Fatal(err)
	}
	illegalInTopic := regexp.MustCompile(`[^\w.-]`)
	f.Fuzz(func(t *testing.T, name, value string) {
		if !utf8.ValidString(value) {
			return // Both protocols refuse such a request before they read its attributes.
		}
		want, err := Defaults().With(map[string]string{name: value})
		if err != nil {
			return
		}
		if illegalInTopic.MatchString(want.Redrive.Target) {
			return // The endpoint stores a policy only if its target is an existing topic.
		}
		configs := want.AllConfigs()
		if want.FIFO {
			configs[queuewire.KeyOrder] = "true"
		}
		if got := FromConfigs(broker, configs, func(name string) bool { return name != "" }); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func TestRefuseEncryption(t *testing.T) {
	for _, c := range []struct {
		name, value string
		refused     bool
	}{{"SqsManagedSseEnabled", "True", true}, {"SqsManagedSseEnabled", "false", false}, {"KmsMasterKeyId", "key", true}, {"KmsMasterKeyId", "", false}} {
		if err := RefuseEncryption(map[string]string{c.name: c.value}); (err != nil) != c.refused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestFromConfigs_HasNoPolicyWithoutADeadLetterTopic(t *testing.T) {
	broker, _, err := config.Load(config.Sources{Profile: config.DevProfile()})
	if err != nil {
		t.Fatal(err)
	}
	s, err := Defaults().With(map[string]string{"RedrivePolicy": `{"deadLetterTargetArn":"arn:aws:sqs:r:1:dead","maxReceiveCount":1}`})
	if err != nil {
		t.Fatal(err)
	}
	configs := s.AllConfigs()
	delete(configs, queuewire.DeadLetterTopic)
	if policy := getRedrive(new(FromConfigs(broker, configs, func(string) bool { return true })), "r"); policy != "" {
		t.Errorf("got %s", policy)
	}
}
