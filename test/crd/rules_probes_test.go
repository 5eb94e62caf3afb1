//go:build envtest

package crd

import "strings"

// probeRules returns the test cases for the settings of each health check type.
func probeRules() []rule {
	const checks, page, body = "VirtualServer.spec.healthChecks[]", `{spec: {healthChecks: [{type: HTTP, http: {%s}}]}}`,
		`{spec: {healthChecks: [{type: HTTP, http: {body: {%s}}}]}}`
	var rules []rule
	for kind, block := range map[string]string{"HTTP": "http", "GRPC": "grpc", "SMTP": "smtp", "DNS": "dns", "UDP": "udp"} {
		rules = append(rules, rule{
			at: checks, message: block + " requires type " + kind,
			accepts: patches(check, "type: "+kind+", "+block+": {}", "type: "+kind),
			rejects: patches(check, block+": {}", "type: ICMP, "+block+": {}"),
		})
	}
	expressions := []string{"matches", "matchesNot"}
	for _, name := range expressions {
		rules = append(rules, rule{
			at: checks + ".http.body." + name, message: "must be a regular expression (RE2)",
			accepts: patches(body, name+`: "^ok$"`, name+`: "(?i)a|b"`), rejects: patches(body, name+`: "("`, name+`: "a(?=b)"`),
		})
	}
	const endpoint = `{spec: {healthChecks: [{type: HTTP, port: 80, http: {endpoint: {address: "%s"}}}]}}`
	const hosts = "http.endpoint cannot be combined with podSelector or serviceName"
	return append(rules, []rule{
		{
			at: "VirtualServer.spec", message: hosts,
			accepts: patches(check, "type: HTTP, port: 80, http: {endpoint: {serviceName: a}}"),
			rejects: []string{
				`{spec: {podSelector: {}, healthChecks: [{type: HTTP, port: 80, http: {endpoint: {serviceName: a}}}]}}`,
				`{spec: {serviceName: web, healthChecks: [{}, {name: b, type: HTTP, port: 80, http: {endpoint: {serviceName: a}}}]}}`,
			},
		},
		{
			at: checks + ".http.endpoint.address", message: notAnAddress,
			accepts: patches(endpoint, "192.168.11.150"), rejects: patches(endpoint, "a.example", "10.0.0.1/32", "fe80::1%eth0"),
		},
		{
			at: checks + ".http.endpoint.address", message: notCanonical,
			accepts: patches(endpoint, "fd00::2"), rejects: patches(endpoint, "fd00:0::2"),
		},
		{
			at: checks + ".http.endpoint.address", message: notUnicast,
			accepts: patches(endpoint, "10.1.2.3"), rejects: patches(endpoint, "127.0.0.1", "0.0.0.0", "169.254.1.1"),
		},
		{
			at: checks, message: "http.endpoint requires port",
			accepts: patches(check, "type: HTTP, port: 80, http: {endpoint: {address: 10.0.0.1}}"),
			rejects: patches(check, "type: HTTP, http: {endpoint: {address: 10.0.0.1}}"),
		},
		{
			at: checks + ".http.endpoint", message: "exactly one of address and serviceName is required",
			accepts: patches(check, "type: HTTP, port: 80, http: {endpoint: {address: 10.0.0.1}}"),
			rejects: patches(check, "type: HTTP, port: 80, http: {endpoint: {}}", "type: HTTP, port: 80, http: {endpoint: {address: 10.0.0.1, serviceName: a}}"),
		},
		{
			at: checks + ".http.weight", message: "minimum must not exceed maximum",
			accepts: patches(page, "weight: {}", "weight: {minimum: 5, maximum: 5}"), rejects: patches(page, "weight: {minimum: 256}", "weight: {minimum: 5, maximum: 4}"),
		},
		{
			at: checks, message: "tls requires type TCP, HTTP, GRPC or SMTP",
			accepts: patches(check, "tls: {}", "type: HTTP, tls: {}", "type: GRPC, tls: {}", "type: SMTP, tls: {}"),
			rejects: patches(check, "type: DNS, tls: {}", "type: UDP, tls: {}", "type: ICMP, tls: {}"),
		},
		{
			at: checks, message: "target VirtualAddress requires type TCP, without port or tls",
			accepts: patches(check, "target: VirtualAddress", "target: RealServer, port: 80"),
			rejects: patches(check, "target: VirtualAddress, port: 80", "target: VirtualAddress, tls: {}", "target: VirtualAddress, type: HTTP"),
		},
		{
			at: checks, message: "type VIP requires port, without target",
			accepts: patches(check, "type: VIP, port: 80"),
			rejects: patches(check, "type: VIP", "type: VIP, port: 80, target: RealServer"),
		},
		{
			at: checks, message: "port cannot be set for type ICMP",
			accepts: patches(check, "type: ICMP"), rejects: patches(check, "type: ICMP, port: 80"),
		},
		{
			at: checks + ".http.path", message: "must be a path that starts with / and contains only printable ASCII without spaces, such as /healthz",
			accepts: patches(page, "path: /", `path: "/a?b=c&d=%20"`, "path: /"+strings.Repeat("a", 1023)),
			rejects: patches(page, "path: a", "path: http://a/b", `path: "/a b"`, `path: "/a "`, `path: "/ä"`),
		},
		{
			at: checks + ".http.statuses[]", message: `must be a status from 100 to 599, or a range like "200-299"`,
			accepts: patches(page, "statuses: [200]", `statuses: ["200", 404, "300-399"]`, "statuses: [200-299]"),
			rejects: patches(page, "statuses: [99]", "statuses: [600]"),
		},
		{
			at: checks + ".tls.caBundle", message: "must contain PEM-encoded certificates",
			accepts: patches(check, `tls: {caBundle: "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"}`),
			rejects: patches(check, `tls: {caBundle: "LS0tLS1CRUdJTg=="}`),
		},
	}...)
}
