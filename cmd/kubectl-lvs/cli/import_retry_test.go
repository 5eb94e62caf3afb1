package cli

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

const (
	pairHosts = " --vrrp-host 10.0.0.1=90,10.0.0.2=80"
	natServer = "virtual_server 10.0.0.9 80 {\nprotocol TCP\nlb_kind NAT\nreal_server 10.0.0.5 80 {\n}\n}\n"
	notifiers = "notify_master /bin/up\nnotify_stop /bin/down"

	kubeVIPPod = "apiVersion: v1\nkind: Pod\nmetadata: {name: v}\n" +
		"spec: {containers: [{name: kube-vip, env: [{name: svc_enable, value: 'true'}]}]}\n"
	metalLBPool = "---\napiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: lan}\nspec: {addresses: [10.0.0.16/28]}\n" +
		"---\napiVersion: metallb.io/v1beta1\nkind: L2Advertisement\nmetadata: {name: lan}\n"
)

func vrrpFile(script, lines string) string {
	return "vrrp_script s { script \"" + script + "\" }\n" +
		"vrrp_instance i {\npriority 90\nvirtual_ipaddress { 10.0.0.9 }\ntrack_script { s }\n" + lines + "\n}\n"
}

func requestingService(address, annotations string) string {
	return "---\napiVersion: v1\nkind: Service\nmetadata: {name: s, annotations: {" + annotations + "}}\n" +
		"spec: {type: LoadBalancer, selector: {app: s}, loadBalancerIP: " + address + "}\n"
}

// importText saves the input as the file a, and returns standard output followed by standard error.
func importText(t *testing.T, input, args string, wantStatus int) string {
	t.Helper()
	t.Chdir(t.TempDir())
	if err := os.WriteFile("a", []byte(input), 0o600); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if status := Run(t.Context(), strings.Fields("import --kubeconfig=missing "+args), &out, &out); status != wantStatus {
		t.Fatalf("%s: got the status %d, want %d:\n%s", args, status, wantStatus, &out)
	}
	return out.String()
}

func TestImportSucceedsWithThePrintedCommand(t *testing.T) {
	facts := strings.NewReplacer("ADDRESS=a", "10.0.0.1=a", "ADDRESS=90", "10.0.0.1=90", "ADDRESS:", "10.0.0.9:", "ADDRESS", "10.0.0.2",
		"PRIORITY", "80", "PORT", "25", "FIRST-LAST", "10.0.0.20-10.0.0.29", "CIDR", "10.244.0.0/16")
	opaque := vrrpFile("pidof exim", "")
	backup := strings.Replace(vrrpFile("nc -z localhost 26", ""), "90", "80", 1)
	for name, tc := range map[string]struct {
		input, args string
		status      int
	}{
		"hosts and check":     {opaque, "-o values -n mail --token s3cret", 1},
		"peer without source": {vrrpFile("pidof exim", "unicast_peer { 10.0.0.2 }"), "", 1},
		"two instances":       {opaque + "vrrp_instance j {\npriority 70\nvirtual_ipaddress { 10.0.0.8 }\n}\n", "", 1},
		"different scripts":   {vrrpFile("nc -z localhost 25", "") + backup, "", 1},
		"scripts and routes":  {vrrpFile("pidof exim", notifiers+"\nvirtual_routes { 10.1.0.0/16 dev eth0 }"), pairHosts, 1},
		"election tracker":    {opaque + natServer, "", 1},
		"default method":      {strings.Replace(natServer, "lb_kind NAT", "", 1), "", 1},
		"mark and threshold":  {"-A -f 7\n-a -f 7 -r 10.0.0.5 -x 10", "", 2},
		"callback":            {"callback=\"/bin/x\"\nvirtual=10.0.0.9:80\n\treal=10.0.0.5:80 gate\n", "", 1},
		"range":               {kubeVIPPod, "", 2},
		"UPnP":                {kubeVIPPod + requestingService("10.0.0.20", "kube-vip.io/forwardUPNP: 'true'"), "", 1},
		"pod network":         {kubeVIPPod + requestingService("10.0.0.20", "kube-vip.io/egress: 'true'"), "", 1},
	} {
		t.Run(name, func(t *testing.T) {
			out := importText(t, tc.input, "a "+tc.args, tc.status)
			_, command, found := strings.Cut(out, "\n  kubectl lvs import ")
			if !found || regexp.MustCompile(`Merge the output|then apply|s3cret`).MatchString(out) {
				t.Fatalf("want only the advice to import again, got:\n%s", out)
			}
			if strings.Contains(tc.args, "-n mail") && !strings.Contains(command, "--namespace mail --output values") {
				t.Errorf("the command lacks the given flags: %s", command)
			}
			importText(t, tc.input, facts.Replace(command), 0)
		})
	}
}

func TestImportResults(t *testing.T) {
	const (
		check    = pairHosts + " --vrrp-check "
		vipCheck = `port: 25\n[^-]*type: VIP`
		gateway  = `10.0.0.9 cannot also be a gateway`
	)
	onVIP := func(lines string) string { return vrrpFile("nc -z 10.0.0.9 25", lines) }
	opaque := vrrpFile("pidof exim", "")
	inRange := requestingService("10.0.0.20", "")
	withBGP := strings.Replace(kubeVIPPod, "env: [",
		"env: [{name: bgp_enable, value: 'true'}, {name: bgp_peers, value: '10.0.0.1:65001::false'}, ", 1)
	onlyAPI := strings.Replace(kubeVIPPod, "{name: svc_enable", "{name: address, value: 10.0.0.9}, {name: cp_enable", 1)
	selective := strings.Replace(metalLBPool, "/28]",
		"/28], serviceAllocation: {namespaceSelectors: [{matchExpressions: [{key: tier, operator: NotIn, values: [prod]}]}]}", 1)
	forNamespaces := func(names string) string {
		return kubeVIPPod + strings.Replace(metalLBPool, "/28]", "/28], serviceAllocation: {namespaces: ["+names+"]}", 1)
	}
	twoAddresses := onVIP("") + "vrrp_instance web {\npriority 90\nvirtual_ipaddress { 10.0.0.8 }\n}\n"
	both := kubeVIPPod + metalLBPool
	for name, tc := range map[string]struct {
		input, args    string
		status         int
		want, unwanted string
	}{
		"script tests the VIP":   {onVIP(""), pairHosts, 0, vipCheck, "type: TCP"},
		"and a flag":             {onVIP("track_process { p }"), check + "25", 0, vipCheck, "type: TCP"},
		"replaced by a flag":     {onVIP(""), check + "10.0.0.9=25", 0, "type: TCP", "type: VIP"},
		"the same port by flag":  {onVIP(""), check + "25", 0, vipCheck, "type: TCP"},
		"another port by flag":   {onVIP(""), check + "8404", 0, "port: 8404.*type: TCP", "type: VIP"},
		"second port of the VIP": {onVIP("track_process { p }"), check + "vip:143", 0, vipCheck + ".*port: 143", "type: TCP"},
		"flag for another VIP":   {twoAddresses, check + "vip:80", 0, vipCheck, "replaces"},
		"range of the namespace": {forNamespaces("default") + inRange, "-o values", 0, "ranges: 1,", "requested"},
		"range of several":       {forNamespaces("a, default") + inRange, "-o values", 0, "ranges: 1,", "requested"},
		"range of another one":   {forNamespaces("a") + inRange, "-o values", 0, "requested", "error:"},
		"range for all by flag":  {forNamespaces("a"), "-o values --range 10.0.0.16/28", 0, "ranges: 2,", "error:"},
		"range with BGP":         {withBGP + metalLBPool + inRange, "-o values", 0, `10.0.0.20\s+announce:`, "error:"},
		"range without Services": {onlyAPI + metalLBPool, "-o values --range 10.0.0.16/28", 0, "kube-vip-class", "error:"},
		"range with a selector":  {kubeVIPPod + selective + inRange, "-o values", 0, "requested", "error:"},
		"page of the VIP":        {vrrpFile("curl https://10.0.0.9:25/", ""), pairHosts, 0, vipCheck + ".*not the response", "tls:"},
		"pipeline with the VIP":  {vrrpFile("curl 10.0.0.9:25 | grep ok", ""), check + "25", 0, vipCheck, "type: TCP"},
		"similar address":        {vrrpFile("probe 10.0.0.99 25", ""), check + "25", 0, "type: TCP.*vip:25", "type: VIP"},
		"another VIP":            {onVIP("virtual_ipaddress { 10.0.0.8 }"), pairHosts, 1, "10.0.0.8=vip:PORT", "10.0.0.9=vip"},
		"VIP by flag":            {opaque, check + "vip:25", 0, vipCheck + ".*is a director", "type: TCP"},
		"own address by flag":    {opaque, check + "25", 0, "type: TCP.*own address.*vip:25", "type: VIP"},
		"one error for scripts":  {onVIP(notifiers), pairHosts, 1, "--accept notify", "error:.*error:"},
		"accepted":               {onVIP(notifiers), pairHosts + " --accept notify", 0, "warning: the notification script", "error:"},
		"another loss accepted":  {onVIP(notifiers), pairHosts + " --accept ops", 1, "--accept ops has no effect", "Merge"},
		"faulty input":           {natServer + "include missing.conf", "-o values", 1, "incomplete. No flag", "Merge the output|--accept"},
		"MetalLB's range":        {both, "-o values", 0, "import the Services too.*ranges: 1,", "no valid range"},
		"repeated range":         {both, "-o values --range 10.0.0.16-10.0.0.31", 0, "ranges: 1,", "\nrange:"},
		"Service in the range":   {both + requestingService("10.0.0.20", ""), "-o values", 0, "ranges: 1,", "requested"},
		"Service outside":        {both + requestingService("10.0.0.40", ""), "-o values", 0, "requested.*ranges: 2,", "error:"},
		"VIP as gateway":         {"vrrp_instance i { virtual_ipaddress { 10.0.0.9/24 } }\n" + natServer, "", 0, gateway, "add their gateway"},
		"VIP without VRRP":       {natServer, "", 0, gateway, "add their gateway"},
		"VIP beside a gateway":   {"vrrp_instance i { virtual_ipaddress { 10.0.0.9\n10.0.0.8 } }\n" + natServer, "", 0, gateway, "Masqueraded"},
		"VIP elsewhere":          {"vrrp_instance i { virtual_ipaddress { 10.0.0.9/29 } }\n" + natServer, "", 0, "add their gateway", gateway},
		"keys of lists":          {onVIP(""), pairHosts, 0, `name: vip\n.*protocol: TCP.*address: 10.0.0.1\s+port: 0\n`, "status:"},
	} {
		t.Run(name, func(t *testing.T) {
			out := importText(t, tc.input, "a "+tc.args, tc.status)
			matches := func(pattern string) bool { return regexp.MustCompile("(?s)" + pattern).MatchString(out) }
			if !matches(tc.want) || matches(tc.unwanted) {
				t.Errorf("want %q without %q, got:\n%s", tc.want, tc.unwanted, out)
			}
		})
	}
}

func TestImportQuotesThePrintedCommand(t *testing.T) {
	got := importCall{files: []string{"a.conf", "Bob's $HOME"}}.commandWith(nil)
	if want := `kubectl lvs import a.conf 'Bob'\''s $HOME'`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
