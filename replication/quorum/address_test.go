package quorum

import (
	"testing"

	"sluice/protocol/record"
)

func atPort(port uint16) func(*record.Voter) {
	return func(v *record.Voter) { v.Endpoints[0].Port = port }
}

func portOf(voters VoterSet, id NodeID) uint16 { return voters.endpoints(id)[0].Port }

func TestUpdateVoter_StoresOnlyAnAddressThatWorks(t *testing.T) {
	tester := addressTester(3)
	for name, test := range map[string]struct {
		event func(probe)
		want  uint16
	}{
		"the voter responds":    {func(p probe) { _ = p.respond(tester, BeginQuorumEpochResponse{p.known(NoError)}) }, 9},
		"another node responds": {func(p probe) { _ = p.respond(tester, BeginQuorumEpochResponse{p.known(InvalidVoterKey)}) }, 3},
		"nothing listens":       {func(p probe) { p.fail(tester) }, 3},
		"no response yet":       {func(probe) {}, 3},
		"the voter responds after it has asked for another address": {func(p probe) {
			p.ask(update(changed(3, atPort(8))))
			_ = p.respond(tester, BeginQuorumEpochResponse{p.known(NoError)})
		}, 9},
	} {
		p := established(t)
		expect(t, name, refusal(p.ask(update(changed(3, atPort(9))))), RequestTimedOut)
		expect(t, "the address under test", p.Ready().Messages[0].Address.Port, 9)
		test.event(p)
		expect(t, name, portOf(p.Voters(), 3), test.want)
	}
}

func TestUpdateVoter_StaticVoterKeepsItsAddress(t *testing.T) {
	p := established(t, static)
	expect(t, "the response", refusal(p.ask(update(changed(3, atPort(9))))), NoError)
	expect(t, "the address for the upgrade", portOf(p.role.(*leader).described, 3), 3)
}

func TestUpdateVoter_StaticVoterAddsAListener(t *testing.T) {
	p := established(t, static)
	voter := changed(3, func(v *record.Voter) { v.Endpoints = twoListeners(3) })
	expect(t, "the response", refusal(p.ask(update(voter))), NoError)
	expect(t, "the endpoints for the upgrade", p.role.(*leader).described.endpoints(3), voter.Endpoints)
}

func TestAddVoter_RefusesTheAddressOfARunningVoter(t *testing.T) {
	for port, refused := range map[uint16]bool{1: true, 2: true, 3: false} { // the leader, a follower, a lost voter
		p := established(t)
		p.fetchBy(keyOf(2), 13)
		p.fetchBy(keyOf(4), 13)
		expect(t, port, refusal(p.ask(add(changed(4, atPort(port))))) == InvalidRequest, refused)
	}
}

// Voter 2 fetches last at time 0, and the fetch timeout is 2000 ms.
func TestAddVoter_TakesOverAnAddressAfterTheFetchTimeout(t *testing.T) {
	for silentMs, refused := range map[int64]bool{0: true, 1999: true, 2000: false} {
		p := established(t, atTimeZero)
		p.wait(silentMs)
		p.fetchBy(keyOf(4), 13)
		response := p.ask(add(changed(4, atPort(2))))
		expect(t, silentMs, refusal(response) == InvalidRequest, refused)
		expect(t, "the new voter is contacted", p.inFlight(4), !refused)
	}
}
