package call

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"sluice/broker/web"
)

func TestEnter_WaitsForAPlaceAndThenAsksForARetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		running := make(chan struct{}, 1)
		leave, err := Enter(t.Context(), running)
		if err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(RequestTimeout/2, leave)
		if _, err := Enter(t.Context(), running); err != nil {
			t.Fatal("a free place is refused:", err)
		}
		if _, err := Enter(t.Context(), running); err == nil || web.StatusOf(err, 0) != http.StatusTooManyRequests {
			t.Errorf("without a place: %v", err)
		}
	})
}
