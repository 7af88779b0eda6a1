package kraft

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"sluice/broker/config"
	"sluice/broker/node/advertise"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/quorum"
)

// StandaloneVoter returns a voter set with only this node, under a new directory id.
func StandaloneVoter(c *config.Broker) (quorum.VoterSet, error) {
	endpoints := advertise.ControllerEndpoints(c, c.Listeners)
	if len(endpoints) == 0 {
		return nil, errors.New("no listener of controller.listener.names is among listeners")
	}
	id, err := uuid.New(rand.Reader)
	if err != nil {
		return nil, err
	}
	return quorum.VoterSet{initialVoter(c.NodeID, id, endpoints[0].Name, endpoints[0].Host, uint16(endpoints[0].Port))}, nil
}

func initialVoter(id int32, directory uuid.UUID, listener, host string, port uint16) record.Voter {
	return record.Voter{
		ID: id, DirectoryID: directory, Endpoints: []record.VoterEndpoint{{Name: listener, Host: host, Port: port}}, MaxKRaftVersion: quorum.MaxKRaftVersion,
	}
}

// ParseInitialControllers parses a comma-separated list of ID@HOST:PORT:DIRECTORY-ID. An IPv6 host
// is in brackets.
func ParseInitialControllers(s, listener string) (quorum.VoterSet, error) {
	var voters []record.Voter
	for entry := range strings.SplitSeq(s, ",") {
		entry = strings.TrimSpace(entry)
		problem := func(what string) (quorum.VoterSet, error) {
			return nil, fmt.Errorf("initial controller %q: %s; want ID@HOST:PORT:DIRECTORY-ID", entry, what)
		}
		idText, address, ok := strings.Cut(entry, "@")
		id, err := strconv.ParseInt(idText, 10, 32)
		if !ok || err != nil || id < 0 {
			return problem("it does not begin with the id of a node and @")
		}
		hostPort, directoryText, found := strings.CutLast(address, ":")
		if !found {
			return problem("it has no directory id")
		}
		directory, err := uuid.Parse(directoryText)
		if err != nil || directory.IsReserved() {
			return problem("it does not end with a directory id")
		}
		host, portText, err := net.SplitHostPort(hostPort)
		if err != nil || host == "" {
			return problem("it has no host and port")
		}
		port, err := strconv.ParseUint(portText, 10, 16)
		if err != nil {
			return problem("the port is not a number from 0 to 65535")
		}
		voters = append(voters, initialVoter(int32(id), directory, listener, host, uint16(port)))
	}
	return quorum.NewVoterSet(voters)
}
