//go:build envtest

package crd

const (
	claimed      = `{spec: {address: "%s"}}`
	serviceRange = `{spec: {allow: [{name: office, services: %s}]}}`
)

// serviceRules returns the test cases for AddressClaims and for Service ranges in a DirectorPool.
func serviceRules() []rule {
	return []rule{
		{
			at: "AddressClaim.spec", message: "address is immutable",
			accepts: []string{`{} => {spec: {directorPoolName: edge}}`}, rejects: []string{`{} => {spec: {address: 192.168.11.201}}`},
		},
		{
			at: "AddressClaim.spec.address", message: notAnAddress,
			accepts: patches(claimed, "192.168.11.200", "fd00::1"), rejects: patches(claimed, "web", "10.0.0.1/32"),
		},
		{
			at: "AddressClaim.spec.address", message: notCanonical,
			accepts: patches(claimed, "fd00::1"), rejects: patches(claimed, "fd00:0::1", "FD00::1"),
		},
		{
			at: "AddressClaim.spec.address", message: notUnicast,
			accepts: patches(claimed, "8.8.8.8"), rejects: patches(claimed, "127.0.0.1", "ff02::1"),
		},
		{
			at: "DirectorPool.spec.allow[]", message: "name is required if services is Automatic or OnRequest",
			accepts: append(patches(serviceRange, "Automatic", "OnRequest", "Never"), `{spec: {allow: [{services: Never}]}}`),
			rejects: []string{`{spec: {allow: [{services: Automatic}]}}`, `{spec: {allow: [{services: OnRequest}]}}`},
		},
		{
			at: "DirectorPool.spec.allow", message: "entry names must be unique",
			accepts: []string{`{spec: {allow: [{name: a}, {name: b}, {}, {}]}}`},
			rejects: []string{`{spec: {allow: [{name: a}, {}, {name: a}]}}`},
		},
	}
}
