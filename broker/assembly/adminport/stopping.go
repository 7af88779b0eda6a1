package adminport

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"sluice/addon/doctor/stopcheck"
	"sluice/broker/node/inspect"
	"sluice/replication/metadata"
)

// stopCheckTimeout limits a request to /can-stop, with the time that it waits for its turn.
const stopCheckTimeout = 15 * time.Second

// serveCanStop responds 200 only if this node can be stopped now.
func (p *Port) serveCanStop(w http.ResponseWriter, r *http.Request) {
	var query stopcheck.Query
	options := map[string]*bool{"allow-unavoidable": &query.AllowUnavoidable, "skip-restart-check": &query.SkipRestartCheck}
	for name, values := range r.URL.Query() {
		if options[name] == nil || values[0] != "true" {
			http.Error(w, "the only parameters are allow-unavoidable=true and skip-restart-check=true", http.StatusBadRequest)
			return
		}
		*options[name] = true
	}
	ctx, cancel := context.WithTimeout(r.Context(), stopCheckTimeout)
	defer cancel()
	v, err := p.checkStop(ctx, query)
	text := v.String()
	if p.guard.CheckNames(r) != nil {
		text = v.Summary()
	}
	if err == nil && !v.Safe {
		err = errors.New(text)
	}
	respondToProbe(w, text, err)
}

func (p *Port) checkStop(ctx context.Context, query stopcheck.Query) (stopcheck.Verdict, error) {
	select {
	case p.checkingStop <- struct{}{}:
		defer func() { <-p.checkingStop }()
	case <-ctx.Done():
		return stopcheck.Verdict{}, errors.New("too many checks are in progress")
	}
	n := p.slot.Node()
	if err := n.Serving(); err != nil {
		return stopcheck.Verdict{}, err
	}
	query.Nodes = []int32{n.ID()}
	return stopcheck.Check(ctx, clusterOfNode{n.Node}, query)
}

// serveInSync responds 200 once the node serves and has rejoined its ISRs.
func (p *Port) serveInSync(w http.ResponseWriter, r *http.Request) {
	n := p.slot.Node()
	err := n.Serving()
	if err == nil {
		err = inspect.InSync(n.Image(), metadata.BrokerID(n.ID()))
		if err != nil && p.guard.CheckNames(r) != nil {
			err = errors.New("the broker is outside the ISR of some of its partitions")
		}
	}
	respondToProbe(w, "in sync", err)
}

func respondToProbe(w http.ResponseWriter, success string, failure error) {
	w.Header().Set("Cache-Control", "no-store")
	if failure != nil {
		http.Error(w, failure.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	fmt.Fprintln(w, success)
}
