//go:build envtest

package crd

import "fmt"

const (
	notAnAddress  = "must be a plain IP address such as 192.0.2.1 or 2001:db8::1, not a host name and without a suffix such as /24"
	notCanonical  = "must be in canonical form: lowercase, no leading zeros, and :: for the longest run of zero groups"
	notUnicast    = "must be a unicast address: not unspecified, loopback, link-local, multicast or broadcast"
	notWholeSec   = "must be whole seconds (no fraction, no ms), from 1s to 744h"
	vip           = `{spec: {addresses: ["%s"], realServers: []}}`
	realServer    = `{spec: {addresses: ["192.168.11.200"], realServers: [{address: "%s"}]}}`
	realServerV6  = `{spec: {addresses: ["fd00:11::200"], realServers: [{address: "%s"}]}}`
	persistence   = `{spec: {persistence: {timeout: "%s"}}}`
	targetPort    = `{spec: {ports: [{port: 80, targetPort: %s}]}}`
	byNode        = `{spec: {forwardingMethod: Node, scheduler: %s}}`
	schedulerFlag = `{spec: {scheduler: %s, schedulerFlags: [Port, Fallback]}}`
)

func virtualServerRules() []rule {
	notAddresses := []string{"web", "10.0.0", "10.0.0.256", "10.0.0.1/32", "fe80::1%eth0", "::ffff:10.0.0.1", "010.0.0.1"}
	nonUnicast := []string{
		"127.0.0.1", "::1", "0.0.0.0", "::", "169.254.169.254", "fe80::1", "224.0.0.18", "ff02::1", "255.255.255.255",
	}
	return []rule{
		{
			at: "VirtualServer.spec.addresses[]", message: notAnAddress,
			accepts: patches(vip, "192.168.11.200", "10.0.0.1", "fd00:11::200", "2001:db8::1"),
			rejects: patches(vip, notAddresses...),
		},
		{
			at: "VirtualServer.spec.addresses[]", message: notCanonical,
			accepts: patches(vip, "fd00::1"),
			rejects: patches(vip, "fd00:0::1", "FD00::1", "fd00:0:0:0:0:0:0:1", "fd00::0001"),
		},
		{
			at: "VirtualServer.spec.addresses[]", message: notUnicast,
			accepts: patches(vip, "192.168.11.200", "8.8.8.8"),
			rejects: patches(vip, nonUnicast...),
		},
		{
			at: "VirtualServer.spec.realServers[].address", message: notAnAddress,
			accepts: append(patches(realServer, "192.168.11.135"), patches(realServerV6, "fd00:11::135")...),
			rejects: patches(realServer, notAddresses...),
		},
		{
			at: "VirtualServer.spec.realServers[].address", message: notCanonical,
			accepts: patches(realServerV6, "fd00::1"),
			rejects: patches(realServerV6, "fd00:0::1", "FD00::1"),
		},
		{
			at: "VirtualServer.spec.realServers[].address", message: notUnicast,
			accepts: patches(realServer, "10.1.2.3"),
			rejects: append(patches(realServer, nonUnicast...), patches(realServerV6, nonUnicast...)...),
		},
		{
			at: "VirtualServer.spec.healthChecks", message: "each health check needs its own name; a check without one is named default",
			accepts: patches(`{spec: {healthChecks: [%s]}}`, "", "{}", "{name: default}", "{}, {name: page, type: HTTP}"),
			rejects: patches(`{spec: {healthChecks: [%s]}}`, "{type: TCP}, {type: HTTP}", "{}, {name: default}"),
		},
		{
			at: "VirtualServer.spec.ports[].targetPort", message: "must be a number from 1 to 65535, or the name of a port",
			accepts: patches(targetPort, "1", "8080", "65535", "http", "web-2", "3gpp"),
			rejects: patches(targetPort, "0", "-1", "65536"),
		},
		{
			at: "VirtualServer.spec", message: "targetPort cannot be combined with forwardingMethod DR, which cannot change ports",
			accepts: []string{
				`{spec: {forwardingMethod: Node, ports: [{port: 80, targetPort: 8080}]}}`,
				`{spec: {forwardingMethod: DR, ports: [{port: 80}]}}`,
			},
			rejects: []string{`{spec: {forwardingMethod: DR, ports: [{port: 81}, {port: 80, targetPort: 8080}]}}`},
		},
		{
			at:      "VirtualServer.spec",
			message: "forwardingMethod Node does not support the schedulers dh, fo and ovf",
			accepts: append(patches(byNode, "wrr", "wlc", "mh", "sh"), `{spec: {forwardingMethod: DR, scheduler: fo}}`, `{spec: {scheduler: fo}}`),
			rejects: patches(byNode, "dh", "fo", "ovf"),
		},
		{
			at:      "VirtualServer.spec",
			message: "forwardingMethod ClusterProxy requires serviceName, and cannot be combined with realServers, podSelector or targetPort",
			accepts: []string{`{spec: {forwardingMethod: ClusterProxy, serviceName: web, realServers: null}}`},
			rejects: []string{
				`{spec: {forwardingMethod: ClusterProxy, serviceName: web}}`,
				`{spec: {forwardingMethod: ClusterProxy, podSelector: {}, realServers: null}}`,
				`{spec: {forwardingMethod: ClusterProxy, serviceName: web, podSelector: {}, realServers: null}}`,
				`{spec: {forwardingMethod: ClusterProxy, serviceName: web, realServers: null, ports: [{port: 80, targetPort: 8080}]}}`,
			},
		},
		{
			at: "VirtualServer.spec", message: "addresses is immutable: create a new VirtualServer",
			accepts: []string{
				`{} => {spec: {scheduler: rr, ports: [{port: 81}], realServers: []}}`,
				`{spec: {addresses: [192.168.11.200, 192.168.11.201]}} => {spec: {addresses: [192.168.11.201, 192.168.11.200]}}`,
			},
			rejects: []string{
				`{} => {spec: {addresses: [192.168.11.201]}}`,
				`{} => {spec: {addresses: [192.168.11.200, 192.168.11.201]}}`,
				`{spec: {addresses: [192.168.11.200, 192.168.11.201]}} => {}`,
			},
		},
		{
			at: "VirtualServer.spec", message: "directorPoolName is immutable: create a new VirtualServer",
			accepts: []string{`{spec: {directorPoolName: edge}} => {spec: {directorPoolName: edge}}`, `{} => {spec: {directorPoolName: default}}`},
			rejects: []string{`{} => {spec: {directorPoolName: edge}}`, `{spec: {directorPoolName: edge}} => {}`},
		},
		{
			at: "VirtualServer.spec", message: "sourceRanges must have an entry for the address family of every VIP; use 0.0.0.0/0 or ::/0 to allow all clients",
			accepts: []string{
				`{spec: {sourceRanges: [10.0.0.0/8, 192.168.11.7, "192.168.12.1-192.168.12.9"]}}`,
				`{spec: {addresses: ["fd00::1", "10.0.0.1"], realServers: [], sourceRanges: [10.0.0.0/8, "::/0"]}}`,
			},
			rejects: []string{
				`{spec: {sourceRanges: ["::/0"]}}`,
				`{spec: {addresses: ["fd00::1", "10.0.0.1"], realServers: [], sourceRanges: [10.0.0.0/8]}}`,
			},
		},
		{
			at: "VirtualServer.spec", message: "the product of the numbers of sourceRanges, ports and addresses must be at most 16384: split the VirtualServer",
			accepts: []string{clientsAndPorts("sourceRanges", 128)}, rejects: []string{clientsAndPorts("sourceRanges", 129)},
		},
		{
			at: "VirtualServer.spec", message: "the product of the numbers of deniedSources, ports and addresses must be at most 16384: split the VirtualServer",
			accepts: []string{clientsAndPorts("deniedSources", 128)}, rejects: []string{clientsAndPorts("deniedSources", 129)},
		},
		{
			at: "VirtualServer.spec", message: "schedulerFlags can be set only with the schedulers sh and mh",
			accepts: append(patches(schedulerFlag, "sh", "mh"), `{spec: {scheduler: rr, schedulerFlags: []}}`),
			rejects: append(patches(schedulerFlag, "rr", "wlc", "dh"), `{spec: {schedulerFlags: [Port]}}`),
		},
		{
			at: "VirtualServer.spec", message: "all realServers and addresses must have the same address family",
			accepts: []string{
				`{spec: {addresses: ["fd00::1"], realServers: [{address: "fd00::2"}]}}`,
				`{spec: {addresses: ["fd00::1", "10.0.0.1"], realServers: []}}`,
			},
			rejects: []string{
				`{spec: {addresses: ["fd00::1"], realServers: [{address: "10.0.0.2"}]}}`,
				`{spec: {realServers: [{address: "fd00::2"}]}}`,
				`{spec: {addresses: ["fd00::1", "10.0.0.1"], realServers: [{address: "10.0.0.2"}]}}`,
			},
		},
		{
			at: "VirtualServer.spec.ports", message: "port names must be unique",
			accepts: []string{
				`{spec: {ports: [{name: dns, port: 53}, {name: dns-udp, port: 53, protocol: UDP}]}}`,
				`{spec: {ports: [{port: 80}, {port: 443}]}}`,
			},
			rejects: []string{`{spec: {ports: [{name: web, port: 80}, {name: web, port: 443}]}}`},
		},
		{
			at: "VirtualServer.spec.persistence.timeout", message: notWholeSec,
			accepts: patches(persistence, "1s", "300s", "5m", "5m0s", "744h", "1h30m"),
			rejects: patches(persistence, "0s", "999ms", "1.5s", "1.5m", "1.0000001s", "2000ms", "744h1s", "745h"),
		},
	}
}

// clientsAndPorts returns a patch with the given number of ranges in a field, and 128 ports.
func clientsAndPorts(field string, clients int) string {
	patch := "{spec: {" + field + ": ["
	for i := range clients {
		patch += fmt.Sprintf("10.%d.0.0/16, ", i)
	}
	patch += "], ports: ["
	for i := range 128 {
		patch += fmt.Sprintf("{port: %d}, ", i+1)
	}
	return patch + "]}}"
}

const check = `{spec: {healthChecks: [{%s}]}}`

func healthCheckRules() []rule {
	return []rule{
		{
			at: "VirtualServer.spec.healthChecks[].interval", message: "must be from 100ms to 1h",
			accepts: patches(check, "interval: 100ms", "interval: 1h", "interval: 1.5s", "interval: 6s"),
			rejects: patches(check, "interval: 99ms", "interval: 0s", "interval: 1h1ms", "interval: 1h0.001s"),
		},
		{
			at: "VirtualServer.spec.healthChecks[].timeout", message: "must be from 10ms to 5m",
			accepts: patches(check, "timeout: 10ms", "timeout: 5m", "interval: 6s, timeout: 10s"),
			rejects: patches(check, "timeout: 9ms", "timeout: 0s", "timeout: 5m1s"),
		},
		{
			at: "VirtualServer.spec.healthChecks[].retryInterval", message: "must be from 10ms to 1h",
			accepts: patches(check, "retryInterval: 10ms", "retryInterval: 1h"),
			rejects: patches(check, "retryInterval: 9ms", "retryInterval: 0s", "retryInterval: 2h"),
		},
	}
}
