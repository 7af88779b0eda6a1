package tests

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice/broker/addon"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/memnet"
)

func TestAddons_AClusterHasNoneUnlessItsTestsNameThem(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := brokertest.StartLab(t, 1, broker.Config{})
		l.Want("the broker's own route", l.Request("GET /in-sync", "")[:3], "200")
		for _, path := range []string{"/api/v1/console/settings", "/can-stop"} {
			l.Want(path, l.Request("GET "+path, "")[:3], "404")
		}
		l.Contains(l.Nodes[0].WaitForIdle(l.Ctx), "without an add-on that can wait")

		_, err := brokertest.TryStart(t, 1, broker.Config{SQS: "localhost:0"})
		l.Contains(err, "needs the add-on sqs")
	})
}

func TestAddons_BringTheirRoutesAndControls(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var steps []string
		note := func(step string, n addon.Node) error {
			steps = append(steps, step+" "+addon.Find[string](n))
			return nil
		}
		runs := 0
		probe := addon.Definition{
			Name: "probe",
			Parts: func(addon.Node) addon.Parts {
				runs++
				return addon.Parts{Offer: fmt.Sprint("of run ", runs)}
			},
			Admin: func(p addon.Port) (addon.Admin, error) {
				serve := func(http.ResponseWriter, *http.Request) { _ = note("route", p.Own()) }
				return addon.Admin{Mount: func(handle func(string, http.Handler)) { handle("GET /probe", http.HandlerFunc(serve)) }}, nil
			},
			Controls: addon.Controls{
				Reset:  func(_ context.Context, n addon.Node) error { return note("reset", n) },
				Clear:  func(_ context.Context, n addon.Node) error { return note("clear", n) },
				Settle: func(_ context.Context, nodes []addon.Node) error { return note("settle", nodes[0]) },
				Rewind: func(stopped []addon.Node) func(context.Context, []addon.Node) error {
					_ = note("rewind", stopped[0])
					return func(_ context.Context, nodes []addon.Node) error { return note("resume", nodes[0]) }
				},
			},
		}
		must := func(results ...any) {
			t.Helper()
			if err := results[len(results)-1]; err != nil {
				t.Fatal(err)
			}
		}
		ctx, network := t.Context(), new(memnet.Network)
		b, err := broker.Start(ctx, broker.Config{Dev: true, Ephemeral: true, Network: network, Admin: "localhost:0"}, probe)
		must(err)
		defer b.Stop(ctx)

		must(b.Reset(ctx))
		must(b.Clear(ctx))
		must(b.Controls().AdvanceClock(ctx, time.Hour))
		must(b.Controls().SaveSnapshot(ctx, "s"))
		must(b.Controls().RestoreSnapshot(ctx, "s"))
		client := http.Client{Transport: &http.Transport{DialContext: network.DialContext, DisableKeepAlives: true}}
		response, err := client.Get("http://" + b.AdminAddress() + "/probe")
		must(err)
		must(response.Body.Close())

		const want = "reset of run 1, clear of run 1, settle of run 1, rewind of run 2, resume of run 3, route of run 3"
		if got := strings.Join(steps, ", "); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	})
}
