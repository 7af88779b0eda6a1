package tests

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/broker/brokertest"
)

func TestDynamicSASLConfig_IsRefusedWhereItWouldMislead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := brokertest.NewSeparate(t, brokertest.Combined)
		s.Secure("admin")
		s.StartNodes(0)
		for _, test := range []struct {
			change kadm.AlterConfig
			want   string
		}{
			{kadm.AlterConfig{Name: "listener.name.broker.plain.sasl.jaas.config", Value: new("M required;")}, "INVALID_REQUEST"},
			{kadm.AlterConfig{Name: "sasl.enabled.mechanisms", Value: new("PLAIN")}, "INVALID_REQUEST"},
			{kadm.AlterConfig{Name: "listener.name.other.plain.sasl.jaas.config", Value: new("M required;")}, "<nil>"},
			{kadm.AlterConfig{Name: "listener.name.broker.plain.sasl.jaas.config", Op: kadm.DeleteConfig}, "<nil>"},
		} {
			altered, err := s.Admin.AlterBrokerConfigs(s.Context(), []kadm.AlterConfig{test.change}, 0)
			s.Must(err)
			s.Contains(fmt.Sprint(altered[0].Err), test.want)
		}
	})
}

func TestControllerWithoutAuthorizer_AppliesTheBrokersRules(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := brokertest.NewSeparate(t, brokertest.Controller, brokertest.Broker)
		s.Secure("admin", "alice")
		delete(s.Configs[0].Properties, "authorizer.class.name")
		delete(s.Configs[0].Properties, "super.users")
		s.StartNodes(0, 1)
		alice := kadm.NewClient(s.ClientAs("alice"))
		create := func(as *kadm.Client, topic string) error {
			_, err := as.CreateTopic(s.Context(), 1, 1, nil, topic)
			return err
		}
		s.Must(create(s.Admin, "orders"))
		s.Contains(create(alice, "own"), "TOPIC_AUTHORIZATION_FAILED")
		altered, err := alice.AlterTopicConfigs(s.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: new("1")}}, "orders")
		s.Must(err)
		s.Contains(altered[0].Err, "TOPIC_AUTHORIZATION_FAILED")

		allow := kadm.NewACLs().Topics("own").Allow("User:alice").Operations(kadm.OpCreate).ResourcePatternType(kadm.ACLPatternLiteral)
		s.Must(s.Admin.CreateACLs(s.Context(), allow))
		s.Must(create(alice, "own"))
	})
}
