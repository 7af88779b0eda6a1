package tests

import (
	"fmt"
	"testing"

	"sluice/broker/assembly/broker"
	"sluice/client"
	"sluice/protocol/ext/report"
)

// refusals returns what the only node reports.
func (w *registryWorld) refusals() []report.Refusal {
	w.Helper()
	cluster, err := w.Admin.BrokerMetadata(w.Context())
	w.Must(err)
	configs, err := client.BrokerConfigs(w.Context(), w.Kafka, "read the refusals", cluster.Brokers[0].NodeID, report.OfRefusals.Name())
	w.Must(err)
	return report.OfRefusals.In(configs).Latest
}

func decimal(scale int) string {
	return proposal("", fmt.Sprintf(`{"type":"bytes","logicalType":"decimal","precision":14,"scale":%d}`, scale))
}

func TestRefusedRegistration_IsReportedWithTheCommandThatAdmitsIt(t *testing.T) {
	t.Parallel()
	runRegistry(t, 1, broker.Config{}, func(w *registryWorld) {
		const register, command = "POST /subjects/total-value/versions", "`sluice schema compatibility --policy lenient total-value`"
		// These are a serializer's and a build's questions.
		w.expect("POST /subjects/total-value", decimal(2), "404")
		w.expect(register, decimal(2), "200")
		w.expect("POST /compatibility/subjects/total-value/versions", decimal(4), `"is_compatible":false`)
		w.Equal(len(w.refusals()), "0")

		w.expect(register, decimal(4), command)
		r := w.refusals()[0]
		w.Equal(fmt.Sprintf("%s, %s, %s", r.Kind, r.Subject, r.Error), "schema, total-value, error 40901")
		w.Contains(r.Reason, "the decimal has the scale 4")
		w.Contains(r.Change, command)

		w.expect("PUT /config/total-value", `{"compatibilityPolicy":"LENIENT"}`, "200")
		w.expect(register, decimal(4), "200")
		w.Equal(len(w.refusals()), "0")

		w.expect(register, proposal("", `"long"`), `]"}`) // no policy admits it
		w.Contains(w.refusals()[0].Change, "--set none total-value")
	})
}

func TestRefusedLoginsAndRights_AreReported(t *testing.T) {
	t.Parallel()
	runRegistry(t, 1, securedRegistry(map[string]string{}), func(w *registryWorld) {
		w.expect("GET /subjects", "", "401") // a health check
		w.Equal(len(w.refusals()), "0")
		w.expect("POST /subjects/t-value/versions", decimal(2), "401")
		w.Equal(w.refusals()[0].Kind, "login")
		w.logIn("app")
		w.expect("GET /subjects/t-value/versions/latest", "", "403")
		r := w.refusals()[0]
		w.Equal(fmt.Sprintf("%s, %s, %s", r.Kind, r.User, r.Error), "schema, app, error 40301")
	})
}
