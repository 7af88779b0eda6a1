package tests

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/internal/brokertest"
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
