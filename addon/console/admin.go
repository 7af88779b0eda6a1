package console

import (
	"context"
	"net/http"

	"sluice/addon/bucket"
	"sluice/addon/bucket/backup"
	"sluice/addon/console/call"
	"sluice/addon/console/demo"
	"sluice/broker/addon"
	"sluice/broker/web"
)

// onPort is the console of one admin port.
type onPort struct {
	addon.Port
	env addon.Environment
}

func admin(port addon.Port) (addon.Admin, error) {
	p := onPort{port, port.Own().Host().Environment()}
	if err := checkExternalRegistry(p.env.Static.ConsoleSchemaRegistry()); err != nil {
		return addon.Admin{}, err
	}
	tour := addon.Find[*demo.Demo](p.Own())
	c := call.Console{
		Level: levelOf(p.env.Static.ConsoleAccess, p.env.Dev), Version: p.env.Version,
		Node: p.node, Registry: p.registry, Controls: p.Controls, Tour: tour != nil,
	}
	routes := Routes(c)
	if tour != nil {
		routes = append(routes, tour.Routes()...)
	}
	mount := func(handle func(string, http.Handler)) { Mount(c, handle) }
	return addon.Admin{Routes: routes, Mount: mount, Wrap: p.hide}, nil
}

func (p onPort) node() (call.Node, error) {
	best, err := p.Freshest()
	if err != nil {
		return call.Node{}, err
	}
	restore := func(ctx context.Context, request backup.Request, progress func(string)) (*backup.Report, error) {
		return bucket.Restore(ctx, best, request, progress)
	}
	node := call.Node{ID: best.ID(), Image: best.Image(), Brokers: best.LocalClients(), Restore: restore, ClockOffsetMs: p.ClockOffsetMs()}
	if tiered := bucket.Tiered(best); tiered != nil {
		node.Store = tiered.Store()
	}
	return node, nil
}

// hide applies sluice.console.browsers.only.
func (p onPort) hide(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/" && p.Own().Settings().ConsoleBrowsersOnly && !web.FromBrowser(r) {
			http.Error(w, "open this address in a browser to see the console", http.StatusNotFound)
			return
		}
		next.ServeHTTP(w, r)
	})
}
