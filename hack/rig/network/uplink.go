package network

import "fmt"

// Uplink is the type of a node's eth0.
type Uplink string

// The types. The zero value is a plain interface.
const (
	Bridge Uplink = "bridge"
	Bond   Uplink = "bond"
	VLAN   Uplink = "vlan"
)

// uplinkCabling returns the commands that connect port0, the interface below eth0, to a bridge.
func (h Host) uplinkCabling(bridge string) []string {
	port := nodePort + h.Name
	cable := "link add %s up type veth peer name port0 address " + h.MAC + " netns " + h.Name
	commands := []string{fmt.Sprintf(cable, port)}
	if trunk := trunkPort + h.Name; h.Uplink == VLAN {
		commands = []string{fmt.Sprintf(cable, trunk), "link add " + port + " link " + trunk + " up type vlan id 11"}
	}
	return append(commands, "link set "+port+" master "+bridge+" alias "+bridge)
}

// configuration returns the commands that create eth0.
func (u Uplink) configuration() []string {
	return map[Uplink][]string{
		Bridge: {"link add eth0 type bridge forward_delay 0", "link set port0 master eth0", "link set port0 up"},
		Bond:   {"link add eth0 type bond mode active-backup miimon 100", "link set port0 master eth0"},
		VLAN:   {"link set port0 up", "link add eth0 link port0 type vlan id 11"},
	}[u]
}
