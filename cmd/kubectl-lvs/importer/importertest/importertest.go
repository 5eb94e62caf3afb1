// Package importertest has input for imports, and checks their output with the directors' planner
// and an API server.
package importertest

import (
	"bytes"
	"context"
	_ "embed" // For Classic.
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"testing/fstest"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// Classic is the MASTER's keepalived.conf of the classic setup, for tests that run in a guest.
//
//go:embed testdata/classic/master.conf
var Classic string

// Import imports one file with the given text, named "f".
func Import(text string) (importer.Result, error) {
	return importer.Import([]string{"f"}, Options(fstest.MapFS{"f": {Data: []byte(text)}}))
}

// Options returns the options for the test data, in which firewall mark 1 is passive FTP.
func Options(files fs.FS) importer.Options {
	ports := []v1alpha1.Port{{Protocol: v1alpha1.ProtocolTCP, Port: 21}, {Protocol: v1alpha1.ProtocolTCP, Port: 50000, EndPort: 50100}}
	return importer.Options{FS: files, Options: model.Options{Marks: model.Marks{1: {netip.MustParseAddr("192.0.2.1"): ports}}}}
}

// Apply creates the objects of a manifest, and fails on unknown fields.
func Apply(ctx context.Context, c client.Client, manifest []byte, options ...client.CreateOption) error {
	for document := range bytes.SplitSeq(manifest, []byte("\n---\n")) {
		object := &unstructured.Unstructured{}
		err := yaml.UnmarshalStrict(document, &object.Object)
		if err == nil && len(document) > 0 {
			err = client.WithFieldValidation(c, "Strict").Create(ctx, object, options...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Table returns the IPVS table that directors plan while all servers are healthy, as the sorted
// lines of ipvsadm -S -n. Port ranges appear as port 0. It fails if the planner rejects anything.
func Table(result importer.Result) (rules []string, err error) {
	byVIP := map[netstate.Key][]v1alpha1.VirtualServer{}
	for _, vs := range result.VirtualServers {
		key := plan.Keys(&vs)[0]
		byVIP[key] = append(byVIP[key], vs)
	}
	s := plan.Snapshot{Pool: result.Pool, NamespaceLabels: map[string]map[string]string{"default": {corev1.LabelMetadataName: "default"}}}
	for _, gateway := range plan.GatewayKeys(result.Pool) {
		s.LocalNode.Connected = append(s.LocalNode.Connected, netstate.Network{Link: "eth0", Address: netip.PrefixFrom(gateway.Addr, 8)})
	}
	for s.Key, s.VirtualServers = range byVIP {
		desired, rejections := plan.For(s)
		if len(rejections) > 0 {
			return nil, fmt.Errorf("rejected: %v", rejections)
		}
		for key, server := range desired.Servers {
			if server.Reason != "" {
				return nil, fmt.Errorf("%v is excluded: %s", key, server.Message)
			}
		}
		rules = append(rules, render(desired.State)...)
	}
	slices.Sort(rules)
	return rules, nil
}

var (
	protocolOptions = map[netstate.Protocol]string{netstate.TCP: "-t", netstate.UDP: "-u", netstate.SCTP: "--sctp-service"}
	methodOptions   = map[netstate.Method]string{netstate.DR: "-g", netstate.NAT: "-m", netstate.TUN: "-i"}
)

func render(state netstate.State) (rules []string) {
	endpoint := func(service netstate.ServiceKey, addr netip.Addr, port uint16) string {
		if ports := state.PortsOf(service); len(ports) > 1 || ports[0].First != ports[0].Last {
			port = 0
		}
		return netip.AddrPortFrom(addr, port).String()
	}
	name := func(k netstate.ServiceKey) string {
		return protocolOptions[k.Protocol] + " " + endpoint(k, k.Key.Addr, k.Port)
	}
	for k, service := range state.Services {
		rules = append(rules, "-A "+name(k)+serviceOptions(service, k.Key.Addr))
	}
	for k, d := range state.Destinations {
		rules = append(rules, fmt.Sprintf("-a %s -r %s %s -w %d", name(k.Service), endpoint(k.Service, k.Addr, k.Port), methodOptions[d.Method], d.Weight))
	}
	return rules
}

func serviceOptions(s netstate.Service, vip netip.Addr) string {
	text := " -s " + s.Scheduler
	if s.Persistence > 0 {
		text += fmt.Sprintf(" -p %.0f", s.Persistence.Seconds())
	}
	if bits := int(s.PersistencePrefix); vip.Is4() && bits < 32 {
		text += " -M " + net.IP(net.CIDRMask(bits, 32)).String()
	} else if vip.Is6() && bits < 128 {
		text += " -M " + strconv.Itoa(bits)
	}
	separator := " -b "
	if s.Flags&netstate.Fallback != 0 {
		text, separator = text+separator+s.Scheduler+"-fallback", ","
	}
	if s.Flags&netstate.Port != 0 {
		text += separator + s.Scheduler + "-port"
	}
	return text
}
