package api

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest/apitest"
	"sluice/broker/server"
	"sluice/replication/metadata"
)

// faultyController panics in every operation.
type faultyController struct{ oneImage }

func (faultyController) Do(context.Context, metadata.Op) (kmsg.Response, error) { panic("a fault") }

// A panic in asynchronous work closes only the connection that sent the request.
func TestAsync_PanicClosesOneConnection(t *testing.T) {
	h := frontHandlers()
	h.Controller = faultyController{oneImage{h.Controller.Image()}}
	dial := apitest.Serve(t, h, server.Limits{})
	bystander := dial()
	asking := dial()
	request := kmsg.NewPtrCreatePartitionsRequest()
	request.TimeoutMillis = 1000
	asking.Send(kmsg.CreatePartitions, 0, 1, request.AppendTo(nil))
	if !asking.Closed() {
		t.Error("the connection is not closed")
	}
	bystander.Send(kmsg.ApiVersions, 3, 1, apitest.ApiVersionsBody(3, nil))
	bystander.ApiVersionsResponse(3, 1)
}
