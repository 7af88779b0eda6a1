package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"sluice/broker/api/pipeline"
)

// parallelSearches limits the remote searches of one ListOffsets request that run at once.
const parallelSearches = 16

// mayBlock reports whether a lookup may have to wait for tiered storage.
func (h *Handlers) mayBlock(c *pipeline.Context, topic string, timestampMs int64) bool {
	return (timestampMs >= 0 || timestampMs == maxTimestamp || c.Version == 0) && h.isTiered(topic)
}

func (h *Handlers) isTiered(topic string) bool { return h.TopicConfig(topic).Remote.Enable }

// searchRemote completes a response off the connection's goroutine. All searches share one timeout.
func (h *Handlers) searchRemote(c *pipeline.Context, request *kmsg.ListOffsetsRequest, response kmsg.Response, searches []func(waitMs int64)) pipeline.Reply {
	timeoutMs := h.Config().RemoteListOffsetsTimeoutMs()
	if c.Version >= 10 && request.TimeoutMillis > 0 {
		timeoutMs = int64(request.TimeoutMillis)
	}
	return c.Async(func() kmsg.Response {
		var group errgroup.Group
		group.SetLimit(parallelSearches)
		for _, search := range searches {
			group.Go(func() error {
				search(max(1, timeoutMs-(h.NowMs()-c.NowMs)))
				return nil
			})
		}
		_ = group.Wait() // each search has put its error into the response
		return response
	})
}
