//go:build envtest

package crd

func bgpRules() []rule {
	const (
		peer      = `{spec: {bgp: {localASN: 4294967294, peers: [{name: a, asn: 1, %s}]}}}`
		community = `{spec: {bgp: {localASN: 1, peers: [{name: a, asn: 1}], communities: ["%s"]}}}`
	)
	peerRule := func(field, message, valid string, invalid ...string) rule {
		return rule{"DirectorPool.spec.bgp.peers[]." + field, message, patches(peer, valid), patches(peer, invalid...)}
	}
	return []rule{
		peerRule("address", notAnAddress, "address: 10.0.0.1", "address: router"),
		peerRule("address", notCanonical, `address: "fd00::1"`, `address: "fd00:0::1"`),
		peerRule("address", notUnicast, "address: 10.0.0.1", `address: "fe80::1"`),
		peerRule("sourceNetwork", "must be a network in CIDR notation", "sourceNetwork: 10.0.0.0/8", "sourceNetwork: 10.0.0.1"),
		peerRule("holdTime", "must be from 3s to 240s", "holdTime: 4m0s", "holdTime: 2s", "holdTime: 241s"),
		peerRule("bfd.interval", "must be from 50ms to 10s", "bfd: {}", "bfd: {interval: 49ms}", "bfd: {interval: 11s}"),
		peerRule("gracefulRestart.restartTime", "must be from 10s to 1h", "gracefulRestart: {restartTime: 1h0m0s}",
			"gracefulRestart: {restartTime: 9s}", "gracefulRestart: {restartTime: 3601s}"),
		{
			"DirectorPool.spec.bgp.peers[]", "gracefulRestart cannot be combined with bfd",
			patches(peer, "gracefulRestart: {}", "bfd: {}"), patches(peer, "gracefulRestart: {}, bfd: {}"),
		},
		communityRule("", community),
	}
}

func communityRule(parent, format string) rule {
	return rule{
		"DirectorPool.spec.bgp." + parent + "communities[]", "must be A:B with numbers up to 65535, A:B:C with numbers up to 4294967295, no-export or no-advertise",
		patches(format, "65535:0", "4294967295:1:2", "no-export"), patches(format, "65536:0", "1:2:4294967296", "1:2:3:4", "local-as"),
	}
}

func bgpRangeRules() []rule {
	const (
		at   = "DirectorPool.spec.bgp"
		bare = `{spec: {bgp: {localASN: 1, peers: [{name: a, asn: 1}], ranges: [{%s}]}}}`
	)
	with := func(fields ...string) []string {
		return patches(bare, patches("addresses: [10.0.0.1], %s", fields...)...)
	}
	aggregate := func(field string) []string { return with("aggregate: {ipv4PrefixLength: 24, " + field + "}") }
	return append(rangeRules(at+".ranges[].addresses[]", patches(bare, `addresses: ["%s"]`)[0]),
		rule{at, "ranges[].peers must be names in peers", with("peers: [a]"), with("peers: [a, b]")},
		rule{at, "ranges[].aggregate.peers must be names in peers", aggregate("peers: [a]"), aggregate("peers: [b]")},
		rule{at + ".ranges[]", "announce L2 cannot be combined with settings for routes", with("announce: L2"), with("announce: L2, peers: [a]")},
		rule{at + ".ranges[].aggregate", "ipv4PrefixLength or ipv6PrefixLength is required", aggregate(""), with("aggregate: {}")},
		communityRule("ranges[].", with(`communities: ["%s"]`)[0]),
		communityRule("ranges[].aggregate.", aggregate(`communities: ["%s"]`)[0]),
	)
}
