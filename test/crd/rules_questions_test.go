//go:build envtest

package crd

import "strings"

// questionRules are about what health checks ask and expect.
func questionRules() []rule {
	const checks, page, body = "VirtualServer.spec.healthChecks[]", `{spec: {healthChecks: [{type: HTTP, http: {%s}}]}}`,
		`{spec: {healthChecks: [{type: HTTP, http: {body: {%s}}}]}}`
	var rules []rule
	for kind, block := range map[string]string{"HTTP": "http", "GRPC": "grpc", "SMTP": "smtp", "DNS": "dns", "UDP": "udp"} {
		rules = append(rules, rule{
			at: checks, message: block + " is only for type " + kind,
			accepts: patches(check, "type: "+kind+", "+block+": {}", "type: "+kind),
			refuses: patches(check, block+": {}", "type: ICMP, "+block+": {}"),
		})
	}
	expressions := []string{"matches", "matchesNot"}
	for _, name := range expressions {
		rules = append(rules, rule{
			at: checks + ".http.body." + name, message: "must be a regular expression (RE2)",
			accepts: patches(body, name+`: "^ok$"`, name+`: "(?i)a|b"`), refuses: patches(body, name+`: "("`, name+`: "a(?=b)"`),
		})
	}
	const endpoint = `{spec: {healthChecks: [{type: HTTP, port: 80, http: {endpoint: {address: "%s"}}}]}}`
	const hosts = "http.endpoint is only for realServers: leave out podSelector and serviceName"
	return append(rules, []rule{
		{
			at: "VirtualServer.spec", message: hosts,
			accepts: patches(check, "type: HTTP, port: 80, http: {endpoint: {serviceName: a}}"),
			refuses: []string{
				`{spec: {podSelector: {}, healthChecks: [{type: HTTP, port: 80, http: {endpoint: {serviceName: a}}}]}}`,
				`{spec: {serviceName: web, healthChecks: [{}, {name: b, type: HTTP, port: 80, http: {endpoint: {serviceName: a}}}]}}`,
			},
		},
		{
			at: checks + ".http.endpoint.address", message: notAnAddress,
			accepts: patches(endpoint, "192.168.11.150"), refuses: patches(endpoint, "a.example", "10.0.0.1/32", "fe80::1%eth0"),
		},
		{
			at: checks + ".http.endpoint.address", message: notCanonical,
			accepts: patches(endpoint, "fd00::2"), refuses: patches(endpoint, "fd00:0::2"),
		},
		{
			at: checks + ".http.endpoint.address", message: notOrdinary,
			accepts: patches(endpoint, "10.1.2.3"), refuses: patches(endpoint, "127.0.0.1", "0.0.0.0", "169.254.1.1"),
		},
		{
			at: checks, message: "http.endpoint needs a port",
			accepts: patches(check, "type: HTTP, port: 80, http: {endpoint: {address: 10.0.0.1}}"),
			refuses: patches(check, "type: HTTP, http: {endpoint: {address: 10.0.0.1}}"),
		},
		{
			at: checks + ".http.endpoint", message: "set either address or serviceName",
			accepts: patches(check, "type: HTTP, port: 80, http: {endpoint: {address: 10.0.0.1}}"),
			refuses: patches(check, "type: HTTP, port: 80, http: {endpoint: {}}", "type: HTTP, port: 80, http: {endpoint: {address: 10.0.0.1, serviceName: a}}"),
		},
		{
			at: checks + ".http.weight", message: "minimum must not be more than maximum",
			accepts: patches(page, "weight: {}", "weight: {minimum: 5, maximum: 5}"), refuses: patches(page, "weight: {minimum: 256}", "weight: {minimum: 5, maximum: 4}"),
		},
		{
			at: checks, message: "tls is only for types TCP, HTTP, GRPC and SMTP",
			accepts: patches(check, "tls: {}", "type: HTTP, tls: {}", "type: GRPC, tls: {}", "type: SMTP, tls: {}"),
			refuses: patches(check, "type: DNS, tls: {}", "type: UDP, tls: {}", "type: ICMP, tls: {}"),
		},
		{
			at: checks, message: "target VirtualAddress is only for type TCP, without port and tls",
			accepts: patches(check, "target: VirtualAddress", "target: RealServer, port: 80"),
			refuses: patches(check, "target: VirtualAddress, port: 80", "target: VirtualAddress, tls: {}", "target: VirtualAddress, type: HTTP"),
		},
		{
			at: checks, message: "type ICMP has no port",
			accepts: patches(check, "type: ICMP"), refuses: patches(check, "type: ICMP, port: 80"),
		},
		{
			at: checks + ".http.path", message: "must begin with / and have no spaces: /healthz, without http:// and the host",
			accepts: patches(page, "path: /", `path: "/a?b=c&d=%20"`, "path: /"+strings.Repeat("a", 1023)),
			refuses: patches(page, "path: a", "path: http://a/b", `path: "/a b"`, `path: "/a "`, `path: "/ä"`),
		},
		{
			at: checks + ".http.statuses[]", message: `must be a status from 100 to 599, or a range like "200-299"`,
			accepts: patches(page, "statuses: [200]", `statuses: ["200", 404, "300-399"]`, "statuses: [200-299]"),
			refuses: patches(page, "statuses: [99]", "statuses: [600]"),
		},
		{
			at: checks + ".tls.caBundle", message: "must be certificates as PEM text: -----BEGIN CERTIFICATE----- ...",
			accepts: patches(check, `tls: {caBundle: "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"}`),
			refuses: patches(check, `tls: {caBundle: "LS0tLS1CRUdJTg=="}`),
		},
	}...)
}
