package billing

import (
	"context"
	"errors"
	"slices"
	"testing"

	"sluice/packaging/go/sluicetest"
)

func TestBillsAnOrder(t *testing.T) {
	kafka := sluicetest.Start(t, sluicetest.Options{})
	kafka.CreateTopic(t, "orders", 3)
	kafka.CreateTopic(t, "invoices", 1)
	startBilling(t, kafka.BootstrapServers)

	kafka.WaitForAssignment(t, "billing", "orders")
	kafka.Send(t, "orders", "tea")
	kafka.WaitForRecords(t, "invoices", 1, "")
	if got := kafka.Values(t, "invoices"); !slices.Equal(got, []string{"invoice for tea"}) {
		t.Errorf("the invoices are %q", got)
	}
}

// startBilling runs the application until the test ends.
func startBilling(t *testing.T, brokers []string) {
	ended := make(chan error)
	go func() { ended <- Run(t.Context(), brokers) }()
	t.Cleanup(func() {
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	})
}
