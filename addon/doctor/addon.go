// Package doctor is what a node runs of `sluice doctor`: the metric of its findings, and the route /can-stop.
package doctor

import (
	"context"
	"errors"
	"net/http"
	"time"

	"sluice/addon/doctor/findings"
	"sluice/addon/doctor/stopcheck"
	"sluice/broker/addon"
	"sluice/broker/web"
)

// Definition is the doctor's add-on.
var Definition = addon.Definition{Name: "doctor", Parts: findings.Parts, Admin: admin}

// stopRoute is /can-stop of one admin port.
type stopRoute struct {
	addon.Port
	// checkingStop has an element while /can-stop runs. The route needs no login, so its callers take
	// turns, which bounds their load on the controller.
	checkingStop chan struct{}
}

func admin(port addon.Port) (addon.Admin, error) {
	p := &stopRoute{Port: port, checkingStop: make(chan struct{}, 1)}
	// The route needs no login, and so asks Guard.CheckNames.
	mount := func(handle func(string, http.Handler)) { handle("GET /can-stop", http.HandlerFunc(p.serveCanStop)) }
	return addon.Admin{Mount: mount}, nil
}

// stopCheckTimeout limits a request to /can-stop, with the time that it waits for its turn.
const stopCheckTimeout = 15 * time.Second

// serveCanStop responds 200 only if this node can be stopped now.
func (p *stopRoute) serveCanStop(w http.ResponseWriter, r *http.Request) {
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
	if p.Guard.CheckNames(r) != nil {
		text = v.Summary()
	}
	if err == nil && !v.Safe {
		err = errors.New(text)
	}
	web.RespondToProbe(w, text, err)
}

func (p *stopRoute) checkStop(ctx context.Context, query stopcheck.Query) (stopcheck.Verdict, error) {
	select {
	case p.checkingStop <- struct{}{}:
		defer func() { <-p.checkingStop }()
	case <-ctx.Done():
		return stopcheck.Verdict{}, errors.New("too many checks are in progress")
	}
	n := p.Own()
	if err := n.Serving(); err != nil {
		return stopcheck.Verdict{}, err
	}
	query.Nodes = []int32{n.ID()}
	return stopcheck.Check(ctx, clusterOfNode{n}, query)
}
