//go:build envtest

package crd

import (
	"fmt"
	"slices"
	"strings"
)

func egressRules() []rule {
	const egress = `{spec: {realServers: null, podSelector: {}, egress: %s}}`
	selecting := func(patch string) string {
		return fmt.Sprintf(egress, strings.TrimSuffix(strings.TrimPrefix(patch, "{spec: "), "}"))
	}
	return slices.Concat([]rule{
		{
			at: "VirtualServer.spec", message: "egress requires podSelector, or serviceName and egress.podSelector",
			accepts: patches(sourceOfPods, "podSelector: {}, egress: {}", "serviceName: a, egress: {podSelector: {}}"),
			rejects: append(patches(sourceOfPods, "serviceName: a, egress: {}"), `{spec: {egress: {podSelector: {}}}}`),
		},
		{
			at: "VirtualServer.spec.egress.podSelector", message: selectorTooLarge,
			accepts: []string{selecting(podLabels(64))}, rejects: []string{selecting(podLabels(65)), selecting(podExpressions(1, 65))},
		},
		{
			at: "VirtualServer.spec.egress.podSelector", message: invalidOperator,
			accepts: patches(selecting(expression), "key: a, operator: Exists"), rejects: patches(selecting(expression), "key: a, operator: In"),
		},
	},
		rangeRules("VirtualServer.spec.egress.destinations[]", patches(egress, `{destinations: ["%s"]}`)[0]),
		rangeRules("VirtualServer.spec.egress.except[]", patches(egress, `{except: ["%s"]}`)[0]),
		rangeRules("DirectorPool.spec.egress.podNetworks[]", `{spec: {egress: {podNetworks: ["%s"]}}}`))
}
