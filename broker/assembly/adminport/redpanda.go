package adminport

// The routes of Redpanda's Admin API that health checks use. They need no login, so they
// name no topic and no address.

import (
	"encoding/json"
	"net/http"

	"sluice/replication/isr"
	"sluice/replication/metadata"
)

type redpandaBroker struct {
	NodeID           metadata.BrokerID `json:"node_id"`
	MembershipStatus string            `json:"membership_status"`
	IsAlive          bool              `json:"is_alive"`
}

type redpandaHealth struct {
	IsHealthy            bool                `json:"is_healthy"`
	UnhealthyReasons     []string            `json:"unhealthy_reasons"`
	ControllerID         metadata.BrokerID   `json:"controller_id"`
	AllNodes             []metadata.BrokerID `json:"all_nodes"`
	NodesDown            []metadata.BrokerID `json:"nodes_down"`
	LeaderlessCount      int                 `json:"leaderless_count"`
	UnderReplicatedCount int                 `json:"under_replicated_count"`
}

func (p *Port) serveRedpandaBrokers(w http.ResponseWriter, _ *http.Request) {
	brokers := []redpandaBroker{}
	ready := p.slot.Node().Ready() == nil
	if ready {
		for b := range p.slot.Node().Image().Brokers() {
			brokers = append(brokers, redpandaBroker{b.ID, "active", !b.Fenced})
		}
	}
	respondAsRedpanda(w, ready, brokers)
}

func (p *Port) serveRedpandaHealth(w http.ResponseWriter, _ *http.Request) {
	if p.slot.Node().Ready() != nil {
		respondAsRedpanda(w, false, redpandaHealth{
			UnhealthyReasons: []string{"no_health_report"}, ControllerID: -1, AllNodes: []metadata.BrokerID{}, NodesDown: []metadata.BrokerID{},
		})
		return
	}
	respondAsRedpanda(w, true, healthOf(p.slot.Node().Image()))
}

func healthOf(image *metadata.Image) redpandaHealth {
	h := redpandaHealth{UnhealthyReasons: []string{}, ControllerID: image.ControllerID(), AllNodes: []metadata.BrokerID{}, NodesDown: []metadata.BrokerID{}}
	for b := range image.Brokers() {
		h.AllNodes = append(h.AllNodes, b.ID)
		if b.Fenced {
			h.NodesDown = append(h.NodesDown, b.ID)
		}
	}
	for t := range image.Topics() {
		for i := range t.Partitions {
			switch p := &t.Partitions[i]; {
			case p.Leader < 0:
				h.LeaderlessCount++
			case isr.UnderReplicated(p.Replicas, p.Adding, p.ISR):
				h.UnderReplicatedCount++
			}
		}
	}
	reason := func(count int, name string) {
		if count > 0 {
			h.UnhealthyReasons = append(h.UnhealthyReasons, name)
		}
	}
	reason(len(h.NodesDown), "nodes_down")
	reason(h.LeaderlessCount, "leaderless_partitions")
	reason(h.UnderReplicatedCount, "under_replicated_partitions")
	h.IsHealthy = len(h.UnhealthyReasons) == 0
	return h
}

// respondAsRedpanda uses the status 503 until the node is ready, for the checks that ignore the body.
func respondAsRedpanda(w http.ResponseWriter, ready bool, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	if !ready {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_ = json.NewEncoder(w).Encode(body) // fails only if the caller is gone
}
