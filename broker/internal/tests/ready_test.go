package tests

import (
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/memnet"
)

// A fixture sends its first control when it reads "ready", possibly before the node runs again.
func TestControls_WorkFromTheReadyLineOn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := new(memnet.Network)
		web := &http.Client{Transport: &http.Transport{DialContext: network.DialContext, DisableKeepAlives: true}}
		post := func(path, body string) {
			response, err := web.Post("http://localhost:9644"+path, "application/json", strings.NewReader(body))
			if err != nil {
				t.Error(err)
				return
			}
			defer response.Body.Close()
			if response.StatusCode != http.StatusOK {
				t.Errorf("%s: %s", path, response.Status)
			}
		}
		var controls sync.WaitGroup
		core, logs := observer.New(zap.InfoLevel)
		log := zap.New(core, zap.Hooks(func(e zapcore.Entry) error {
			if e.Message == "ready" {
				controls.Go(func() { post("/reset", `{"keep_clients": true}`) })
				controls.Go(func() { post("/api/v1/clock/advance", `{"ms": 1}`) })
				synctest.Wait()
			}
			return nil
		}))
		c := brokertest.Start(t, 1, broker.Config{Network: network, Admin: "localhost:9644", Log: log})
		controls.Wait()
		c.Equal(logs.FilterMessage("reset").Len(), "1")
	})
}
