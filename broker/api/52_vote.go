package api

// Vote (key 52): requests a vote or pre-vote (KIP-595, KIP-996).
//
// Versions 0–2, for controllers only: 1 adds directory ids and the address of the leader (KIP-853),
// 2 pre-votes.

import "github.com/twmb/franz-go/pkg/kmsg"

func (h *Handlers) vote(c *Context, request *kmsg.VoteRequest) Reply { return h.inQuorum(c, request) }
