package connect

import (
	"context"
	"net"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestProducer_LimitsBufferedHeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stalled, err := kgo.NewClient(kgo.Dialer(func(ctx context.Context, _, _ string) (net.Conn, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}))
		if err != nil {
			t.Fatal(err)
		}
		defer stalled.Close()
		p, headers := (&Client{Client: stalled}).Producer(), make([]kgo.RecordHeader, MaxHeaders)
		go func() {
			for range 20 {
				p.Produce(t.Context(), &kgo.Record{Topic: "t", Headers: headers}, func(*kgo.Record, error) {})
			}
		}()
		synctest.Wait()
		if got := stalled.BufferedProduceRecords(); got != maxBufferedHeaders/MaxHeaders {
			t.Errorf("%d records are buffered", got)
		}
	})
}
