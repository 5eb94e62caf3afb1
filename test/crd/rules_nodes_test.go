//go:build envtest

package crd

import (
	"strings"
)

func nodeRules() []rule {
	const (
		nodes      = "realServers: null, nodeSelector: {}, "
		floating   = "floating: {}, healthChecks: [{type: TCP}], "
		expression = `{spec: {realServers: null, nodeSelector: {matchExpressions: [{key: a, %s}]}}}`
		granted    = `{spec: {allow: [{addresses: [10.0.0.1], nodes: {ports: [{%s}]}}]}}`
	)
	spec := func(fields ...string) []string { return patches(`{spec: {%s}}`, fields...) }
	values := func(count int) []string {
		return patches(expression, "operator: In, values: ["+strings.Repeat("b,", count)+"]")
	}
	return []rule{
		{"VirtualServer.spec.nodeSelector", selectorTooLarge, values(64), values(65)},
		{"VirtualServer.spec.nodeSelector", invalidOperator, patches(expression, "operator: Exists"), patches(expression, "operator: In")},
		{
			"VirtualServer.spec", "nodeSelector cannot be combined with realServers, podSelector or serviceName",
			spec(nodes), spec("nodeSelector: {}, realServers: []", nodes+"podSelector: {}", nodes+"serviceName: web"),
		},
		{
			"VirtualServer.spec", "nodeSelector supports only forwardingMethod Node, and not the schedulers dh, fo and ovf",
			spec(nodes + "forwardingMethod: Node"), spec(nodes+"forwardingMethod: DR", nodes+"scheduler: fo"),
		},
		{
			"VirtualServer.spec", "floating cannot be combined with podSelector, serviceName, persistence, slowStart or a scheduler",
			spec(floating, floating+nodes), spec(floating+"podSelector: {}", floating+"persistence: {}", floating+"scheduler: rr"),
		},
		{"VirtualServer.spec", "floating requires a health check", spec(floating), spec("floating: {}")},
		{
			"DirectorPool.spec.allow[].nodes.ports[]", "endPort must not be less than port",
			patches(granted, "port: 80", "port: 80, endPort: 80"), patches(granted, "port: 80, endPort: 79"),
		},
	}
}
