package kubernetes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sluice/addon/doctor/stopcheck"
	"sluice/cmd/sluice/internal/cli/exit"
)

// server is an API server with the StatefulSet "kafka", its Lease and three terminating pods. The
// chart's test in compat-tests/containers runs the hook against a real one.
type server struct {
	mu      sync.Mutex
	objects map[string]*object // by "RESOURCE/NAME"
	status  int                // of every response, if set
	// leaseStatus, if set, is that of every response about the Lease.
	leaseStatus int
}

func newServer() *server {
	s := &server{objects: map[string]*object{"statefulsets/kafka": {}, "leases/kafka": {}}}
	s.objects["statefulsets/kafka"].Spec.Replicas = 3
	for id := range 3 {
		pod := &object{}
		pod.Metadata.UID = fmt.Sprint("uid", id)
		pod.Metadata.DeletionTimestamp = "soon"
		s.objects[fmt.Sprint("pods/kafka-", id)] = pod
	}
	return s
}

func (s *server) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := httptest.NewRecorder()
	key := path.Base(path.Dir(r.URL.Path)) + "/" + path.Base(r.URL.Path)
	o, applies := s.objects[key], r.Header.Get("Content-Type") == "application/apply-patch+yaml"
	var patch object
	switch {
	case s.status != 0:
		w.WriteHeader(s.status)
	case s.leaseStatus != 0 && key == "leases/kafka":
		w.WriteHeader(s.leaseStatus)
	case o == nil && applies:
		o = &object{}
		s.objects[key] = o
		w.WriteHeader(http.StatusCreated)
	case o == nil:
		w.WriteHeader(http.StatusNotFound)
	case r.Method == http.MethodGet, applies:
	case json.NewDecoder(r.Body).Decode(&patch) != nil || patch.Metadata.ResourceVersion != o.Metadata.ResourceVersion:
		w.WriteHeader(http.StatusConflict)
	default:
		o.Spec = patch.Spec
		o.Metadata.ResourceVersion += "1"
	}
	err := json.NewEncoder(w).Encode(o)
	return w.Result(), err
}

func (s *server) hook(id int32, log *strings.Builder) *preStop {
	a := &api{url: "https://api", namespace: "prod", transport: s, token: func() ([]byte, error) { return nil, nil }}
	return &preStop{
		api: a, set: "kafka", id: id, voters: 1, log: log,
		check:  func(context.Context, stopcheck.Query) error { return refusal("needed") },
		drain:  func(_ context.Context, first int32) error { return fmt.Errorf("draining from %d", first) },
		serves: func(context.Context) bool { return true },
	}
}

func verdict(p *preStop, err error) {
	p.check = func(context.Context, stopcheck.Query) error { return err }
}

func TestPreStop(t *testing.T) {
	unreachable := exit.With(exit.Unreachable, errors.New("no broker"))
	for want, arrange := range map[string]func(*server, *preStop){
		"stopping: every partition keeps": func(_ *server, p *preStop) { verdict(p, nil) },
		"waiting: needed":                 func(*server, *preStop) {},
		"waiting: no broker":              func(_ *server, p *preStop) { verdict(p, unreachable) },
		"stopping: neither the cluster": func(_ *server, p *preStop) {
			verdict(p, unreachable)
			p.serves = func(context.Context) bool { return false }
		},
		"stopping: the node is not part":       func(_ *server, p *preStop) { verdict(p, stopcheck.ErrUnknownNode) },
		"stopping: the kubelet restarts":       func(s *server, _ *preStop) { s.objects["pods/kafka-2"].Metadata.DeletionTimestamp = "" },
		"stopping: the whole cluster":          func(s *server, _ *preStop) { s.objects["statefulsets/kafka"].Spec.Replicas = 0 },
		"stopping: the pod or its StatefulSet": func(s *server, _ *preStop) { delete(s.objects, "statefulsets/kafka") },
		"stopping: the pod has the annotation": func(s *server, _ *preStop) {
			s.objects["pods/kafka-2"].Metadata.Annotations = map[string]string{stopNowAnnotation: "true"}
		},
		"waiting: draining from 2": func(s *server, _ *preStop) { s.objects["statefulsets/kafka"].Spec.Replicas = 2 },
		"waiting: the first 3 pods": func(s *server, p *preStop) {
			s.objects["statefulsets/kafka"].Spec.Replicas = 2
			p.voters = 3
		},
		"waiting: GET": func(s *server, p *preStop) {
			s.status = http.StatusServiceUnavailable
			verdict(p, nil)
		},
		"waiting: need": func(s *server, _ *preStop) { s.status = http.StatusForbidden },
		"stopping: the release is uninstalled": func(s *server, p *preStop) {
			s.status = http.StatusUnauthorized
			verdict(p, unreachable)
		},
		"waiting: pod kafka-0 is stopping\nstopping: every": func(s *server, p *preStop) { // its machine has died
			s.objects["leases/kafka"].Spec.HolderIdentity = "kafka-0/uid0"
			s.objects["leases/kafka"].Metadata.ResourceVersion = "1"
			verdict(p, nil)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			s := newServer()
			p := s.hook(2, &log)
			arrange(s, p)
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
			defer cancel()
			err := p.run(ctx)
			if !strings.HasPrefix(log.String(), want) || (err == nil) != strings.Contains(want, "stopping:") {
				t.Errorf("got %v and the log %q, want %q", err, &log, want)
			}
		})
	}
}

// Only a node that the cluster needs is held for the whole grace period.
func TestPreStop_LastingFailures(t *testing.T) {
	const held = "at the end of the grace period"
	scaleDown := func(s *server) { s.objects["statefulsets/kafka"].Spec.Replicas = 2 }
	for name, test := range map[string]struct {
		arrange func(*server, *preStop)
		want    string // is in the last entry of the log, or in the error
		patient bool
	}{
		"no Lease":        {func(s *server, _ *preStop) { delete(s.objects, "leases/kafka") }, "its majority\n", false},
		"a denied Lease":  {func(s *server, _ *preStop) { s.leaseStatus = http.StatusForbidden }, "could not take its turn", false},
		"a refused Lease": {func(s *server, _ *preStop) { s.leaseStatus = http.StatusBadRequest }, "could not take its turn", true},
		"no API server":   {func(s *server, _ *preStop) { s.status = http.StatusBadGateway }, "its majority\n", true},
		"no login":        {func(_ *server, p *preStop) { verdict(p, errors.New("wrong password")) }, "has failed for 10m0s: wrong password", true},
		"no safe move":    {func(s *server, _ *preStop) { scaleDown(s) }, "not drained: draining from 2", true},
		"a needed node":   {func(_ *server, p *preStop) { verdict(p, refusal("needed")) }, held, true},
		"a needed node, and no API server": {func(s *server, p *preStop) {
			s.status = http.StatusBadGateway
			verdict(p, refusal("needed"))
		}, held, true},
		"an undrained node with the only replica": {func(s *server, p *preStop) {
			scaleDown(s)
			p.check = func(_ context.Context, q stopcheck.Query) error {
				if q.AllowUnavoidable {
					return nil
				}
				return refusal("needed")
			}
		}, held, true},
		"an undrained node that cannot be checked": {func(s *server, p *preStop) {
			scaleDown(s)
			verdict(p, errors.New("wrong password"))
		}, held, true},
		"an annotation during a long drain": {func(s *server, p *preStop) {
			scaleDown(s)
			p.drain = func(ctx context.Context, _ int32) error {
				s.mu.Lock()
				s.objects["pods/kafka-2"].Metadata.Annotations = map[string]string{stopNowAnnotation: "true"}
				s.mu.Unlock()
				<-ctx.Done()
				return ctx.Err()
			}
		}, "has the annotation", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			s, began := newServer(), time.Now()
			p := s.hook(2, &log)
			verdict(p, nil)
			test.arrange(s, p)
			ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
			defer cancel()
			err := p.run(ctx)
			_, got, _ := strings.Cut(log.String(), "stopping:")
			if err != nil {
				got = err.Error()
			}
			if !strings.Contains(got, test.want) || (time.Since(began) >= patience) != test.patient {
				t.Errorf("%s: %q after %v of virtual time", name, got, time.Since(began))
			}
		})
	}
}

func TestRetryFor_EndsWithTheLastReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, log := newServer(), new(strings.Builder)
		s.objects["nodes/a"] = &object{}
		err := retryFor(t.Context(), labelWait, log, func() error {
			_, err := nodeLabel(t.Context(), s.hook(0, log).api, []string{"a", "zone"})
			return err
		})
		if fmt.Sprint(err) != "gave up after 1m0s: node a has no label zone" {
			t.Error(err)
		}
	})
}

// Each check sees a healthy cluster unless a pod is down, as it would in reality.
func TestPreStop_PodsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, down := newServer(), 0
		delete(s.objects, "leases/kafka") // all three create it
		change := func(do func()) {
			s.mu.Lock()
			defer s.mu.Unlock()
			do()
		}
		var pods sync.WaitGroup
		for id := range int32(3) {
			p := s.hook(id, new(strings.Builder))
			p.check = func(context.Context, stopcheck.Query) (err error) {
				change(func() {
					if down > 0 {
						err = refusal("needed")
					}
				})
				time.Sleep(time.Second)
				return err
			}
			pods.Go(func() {
				if err := p.run(t.Context()); err != nil {
					t.Error(err)
				}
				time.Sleep(5 * time.Second) // until SIGTERM has its effect
				change(func() {
					down++
					if down > 1 {
						t.Errorf("pod %d stops while another is down", id)
					}
					s.objects[fmt.Sprint("pods/kafka-", id)].Metadata.UID = "new"
				})
				time.Sleep(20 * time.Second)
				change(func() { down-- })
			})
		}
		pods.Wait()
	})
}
