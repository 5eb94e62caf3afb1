package keepalived

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
)

const (
	defaultPriority = 100
	ownerPriority   = 255
	maxRefresh      = 3600
)

// readRouters returns a copy of services for each director in the file. An instance that is defined
// again belongs to the next director, because people paste the MASTER's and BACKUP's files together.
func readRouters(root *node, services model.Config) (configs []*model.Config, err error) {
	routers, seen := [][]*node{nil}, map[string]int{}
	for _, n := range root.all("vrrp_instance") {
		i := seen[n.arg(0)]
		seen[n.arg(0)]++
		if i == maxHosts {
			return nil, fmt.Errorf("%s: the instance exceeds the limit of %d definitions", n.pos, maxHosts)
		}
		if i == len(routers) {
			n.warnf("the instance is defined again, so this definition is imported as another director's")
			routers = append(routers, nil)
		}
		routers[i] = append(routers[i], n)
	}
	for host, instances := range routers {
		config := services
		configs = append(configs, &config)
		err = cmp.Or(err, readVRRP(root, instances, findScripts(root, host), &config))
	}
	return configs, err
}

// readVRRP reads global_defs and the VRRP instances. A pool has one election, which follows the
// first instance by name, so that all files use the same one.
func readVRRP(root *node, instances []*node, defined scripts, config *model.Config) error {
	pool, refresh := &config.Pool, int32(0)
	for _, n := range root.all("global_defs") {
		readGlobals(n, pool)
		refresh = n.integer("vrrp_garp_master_refresh", refresh, 0, maxRefresh)
	}
	trackers, err := readTrackers(root, instances, defined)
	if err != nil {
		return err
	}
	readSync(root, instances, &pool.ConnectionSync)
	slices.SortStableFunc(instances, func(a, b *node) int { return cmp.Compare(a.arg(0), b.arg(0)) })
	for i, n := range instances {
		priority, preemption := readElection(n)
		if i == 0 {
			config.Priority = priority
			config.PriorityPos = n.pos
			pool.Election.Preemption = preemption
		} else if len(config.Services) > 0 && (priority != config.Priority || !reflect.DeepEqual(preemption, pool.Election.Preemption)) {
			n.warnf("%.40s gets the priority and preemption of %s, because all VIPs move together; "+
				"to spread them, set pool.election.groups before you install, and give no node the label %s",
				n.arg(0), config.PriorityPos, model.PriorityLabel)
		}
		refresh = n.integer("garp_master_refresh", refresh, 0, maxRefresh)
		instance := &model.Instance{Pos: n.pos, File: config.Pos.File, Priority: priority, Preemption: preemption, Trackers: trackers[n.arg(0)]}
		instance.Name = n.arg(0)
		instance.Master = n.text("state", "") == "MASTER"
		instance.NoAccept = slices.ContainsFunc(n.children, func(child *node) bool { return child.name == "no_accept" })
		readHosts(n, instance)
		for _, address := range readAddresses(n) {
			address.Instance = instance
			instance.HasGlobalAddress = instance.HasGlobalAddress || address.Prefix.Addr().IsGlobalUnicast()
			if err := config.AddFloating(address); err != nil {
				return err
			}
		}
	}
	pool.Announcement.RefreshInterval = model.Seconds(int(refresh))
	// The VIPs' interface is the default, whatever the nodes call it.
	if sync := pool.ConnectionSync.Interface; sync != nil && len(instances) > 0 &&
		slices.ContainsFunc(instances[0].children, func(n *node) bool { return n.name == "interface" && n.arg(0) == sync.Name }) {
		pool.ConnectionSync.Interface = nil
	}
	return nil
}

func readHosts(n *node, instance *model.Instance) {
	parse := func(at *node, text string) netip.Addr {
		host, _, _ := strings.Cut(text, "/") // keepalived ignores a prefix length.
		addr, err := netip.ParseAddr(host)
		if err != nil {
			at.warnf("%.60q is not an IP address, and is ignored", text)
		}
		return addr
	}
	for _, child := range n.settings("unicast_src_ip", "mcast_src_ip") {
		instance.Source = parse(child, child.arg(0))
	}
	// The keyword stays unread, so that it gets its note.
	for _, child := range n.children {
		if child.name == "interface" && len(child.args) > 0 {
			instance.Interface = child.args[0]
		}
	}
	for _, block := range n.all("unicast_peer") {
		for _, entry := range block.entries {
			if addr := parse(entry, entry.name); addr.IsValid() {
				instance.Peers = append(instance.Peers, addr)
			}
		}
	}
}

func readElection(n *node) (priority int32, preemption v1alpha1.Preemption) {
	master := n.text("state", "") == "MASTER"
	priority = defaultPriority
	if master {
		priority = ownerPriority
	}
	priority = n.integer("priority", priority, 1, ownerPriority)
	for _, child := range n.all("preempt", "nopreempt") {
		preemption.Policy = ""
		if child.name == "nopreempt" {
			preemption.Policy = v1alpha1.PreemptNever
		}
	}
	if delay := n.duration("preempt_delay", 0, 0); delay > 1000*time.Second {
		n.warnf("preempt_delay is ignored: keepalived's maximum is 1000")
	} else if delay > 0 {
		preemption.Delay = &metav1.Duration{Duration: delay}
	}
	if (master || priority == ownerPriority) && preemption != (v1alpha1.Preemption{}) {
		n.warnf(`keepalived ignores nopreempt and preempt_delay with "state MASTER" or priority 255; they need "state BACKUP"`)
		return priority, v1alpha1.Preemption{}
	}
	return priority, preemption
}

func readAddresses(instance *node) (addresses []model.Floating) {
	for _, block := range instance.all("virtual_ipaddress", "virtual_ipaddress_excluded") {
		for _, n := range block.entries {
			prefix, _ := netip.ParsePrefix(n.name)
			if addr, err := netip.ParseAddr(n.name); err == nil {
				prefix = netip.PrefixFrom(addr, addr.BitLen())
			}
			if !prefix.IsValid() {
				n.errorf("%.60q is not an IP address", n.name)
				continue
			}
			if strings.ContainsAny(n.arg(0), ".:") {
				n.errorf("%.60q is not imported: write one address per line", n.arg(0))
			} else if len(n.args) > 0 {
				n.report.Notef(n.pos, "the address's options are not imported: directors announce it on the interface whose network contains it")
			}
			addresses = append(addresses, model.Floating{Pos: n.pos, Prefix: prefix})
		}
	}
	return addresses
}

func readGlobals(globals *node, pool *v1alpha1.DirectorPoolSpec) {
	timeouts := map[string]*metav1.Duration{"tcp": &pool.IPVS.TCPTimeout, "tcpfin": &pool.IPVS.TCPFinTimeout, "udp": &pool.IPVS.UDPTimeout}
	for _, n := range globals.all("lvs_timeouts") {
		for i := 0; i < len(n.allArgs()); i += 2 {
			if field := timeouts[n.arg(i)]; field == nil {
				n.errorf("lvs_timeouts: %.40q is not tcp, tcpfin or udp", n.arg(i))
			} else if seconds, ok := n.number(i+1, wholeInteger, 0, maxTimeout); ok {
				*field = model.Seconds(int(seconds))
			}
		}
	}
}

// readSync reads the first setting for connection sync in the file. keepalived ignores later ones.
func readSync(root *node, instances []*node, sync *v1alpha1.ConnectionSync) {
	var settings []*node
	for _, block := range root.children {
		found := block.all("lvs_sync_daemon", "lvs_sync_daemon_interface")
		if len(found) > 0 && (block.name == "global_defs" || slices.Contains(instances, block)) {
			settings = append(settings, found...)
		}
	}
	if len(settings) == 0 {
		return
	}
	first := settings[0]
	readSyncInterface(first, sync)
	if first.name == "lvs_sync_daemon" {
		readSyncOptions(first, sync)
	}
	for _, n := range settings[1:] {
		if !slices.Equal(n.allArgs(), first.args) {
			n.warnf("keepalived ignores %s %.40q, and keeps the setting of %s", n.name, n.arg(0), first.pos)
		}
	}
}

func readSyncInterface(n *node, sync *v1alpha1.ConnectionSync) {
	if model.IsInterface(n.arg(0)) {
		sync.Interface = &v1alpha1.Interface{Name: n.arg(0)}
	} else {
		n.errorf("%.40q cannot be the interface for connection sync", n.arg(0))
	}
}

func readSyncOptions(n *node, sync *v1alpha1.ConnectionSync) {
	for i := 1; i < len(n.allArgs()); i += 2 {
		switch option := n.arg(i); option {
		case "id":
			if id, ok := n.number(i+1, wholeInteger, 0, math.MaxUint8); ok {
				sync.SyncID = new(int32(id))
			}
		case "port":
			sync.Port, _ = n.port(i + 1)
		case "group":
			if group, _ := netip.ParseAddr(n.arg(i + 1)); group.Is4() && group.IsMulticast() {
				sync.Group = group.String()
			} else {
				n.warnf("the group is not imported: connection sync needs an IPv4 multicast address")
			}
		default:
			n.report.Notef(n.pos, "lvs_sync_daemon: %.40q is not imported: every director sends and receives, with the kernel's packet size and TTL", option)
			if option != "inst" && option != "maxlen" && option != "ttl" {
				i-- // The old syntax names the instance without a keyword.
			}
		}
	}
}
