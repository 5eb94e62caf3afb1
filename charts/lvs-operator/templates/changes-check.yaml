{{- /*
Refuses values that would fail halfway or take VIPs down, before Helm applies anything. helm rollback renders
nothing, so it is never refused.
*/ -}}
{{- $api := "lvs-operator.io/v1alpha1" -}}
{{- $forced := eq (int .Values.forceRevision) (int .Release.Revision) -}}
{{- $problems := list -}}
{{- range list "portProblems" "resourceProblems" "poolProblems" -}}
{{- $problems = concat $problems (include (print "lvs-operator." .) $ | splitList "\n" | compact) -}}
{{- end -}}
{{- if and .Release.IsUpgrade (not $forced) (.Capabilities.APIVersions.Has (print $api "/VirtualServer")) -}}
{{- $namespace := .Release.Namespace -}}
{{- $livePool := include "lvs-operator.livePool" . | fromJson -}}
{{- $pool := include (print .Template.BasePath "/directorpool.yaml") . | fromYaml -}}
{{- $address := (.Values.controlPlane).address | default "" | trim | lower -}}

{{- /* Clients depend on the VIP if it is in use. If it does not work, a change may be its repair. */ -}}
{{- $vs := lookup $api "VirtualServer" $namespace "control-plane" -}}
{{- if ne (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $vs) .Release.Name }}{{ $vs = dict }}{{ end -}}
{{- $inUse := and $vs (ne (dig "metadata" "annotations" "lvs-operator.io/allow-uninstall" "" $vs) "true") -}}
{{- $works := $inUse -}}
{{- range ($vs.status).conditions -}}
{{- if and (eq .type "Accepted") (has .reason (list "AddressReserved" "AddressClaimed")) }}{{ $inUse = false }}{{ end -}}
{{- if or (not $inUse) (and (eq .type "Ready") (ne .reason "Ready")) }}{{ $works = false }}{{ end -}}
{{- end -}}

{{- if $vs -}}
{{- $vip := first $vs.spec.addresses -}}
{{- $steps := printf "First give %s to another owner, or its clients another endpoint, as in %s. Then run: kubectl -n %s delete virtualservers.lvs-operator.io control-plane" $vip (include "lvs-operator.cite" "docs/guides/control-plane.md#give-the-address-up") $namespace -}}
{{- if and $address (ne $address $vip) -}}
{{- $problems = append $problems (printf "controlPlane.address cannot change from %s to %s in place. %s" $vip $address $steps) -}}
{{- else if and $inUse (not $address) -}}
{{- $problems = append $problems (printf "controlPlane.address is missing, which would remove the API server's VIP. To keep the VIP, set it to %s. To remove it: %s" $vip $steps) -}}
{{- end -}}
{{- if and $address (ne .Values.pool.name $vs.spec.directorPoolName) -}}
{{- $problems = append $problems (printf "pool.name cannot change while the API server's VIP is in the pool. %s" $steps) -}}
{{- end -}}
{{- if and $works $address -}}
{{- $port := int (first $vs.spec.ports).port -}}
{{- if ne $port (int (.Values.controlPlane.port | default 6443)) -}}
{{- $problems = append $problems (printf "controlPlane.port would leave port %d, on which the API servers are ready. Add the new port to controlPlane.extraPorts, and move the servers and their clients first." $port) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- if and $works $livePool $pool -}}
{{- $interface := include "lvs-operator.interface" . -}}
{{- if and $interface (ne $interface (dig "interface" "name" "" $livePool.spec)) -}}
{{- range (lookup $api "Director" "" "").items -}}
{{- if and (eq .spec.directorPoolName $livePool.metadata.name) (or (ne (dig "status" "interface" $interface .) $interface) (.status).secondaryInterfaces) -}}
{{- $problems = append $problems (printf "pool.interface may move the API server's VIP off its network. Verify that %s is on that network on every director." $interface) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if eq (toString $pool.spec.guard) "Disabled" -}}
{{- $problems = append $problems "pool.guard must stay enabled, because the API server's VIP needs it." -}}
{{- end -}}
{{- with $livePool.spec.bgp -}}
{{- $kept := false -}}
{{- range $before := .peers }}{{ range ($pool.spec.bgp).peers -}}
{{- if deepEqual (pick . "address" "asn") (pick $before "address" "asn") }}{{ $kept = true }}{{ end -}}
{{- end }}{{ end -}}
{{- if not (and $kept (deepEqual .localASN ($pool.spec.bgp).localASN)) -}}
{{- $problems = append $problems "pool.bgp would end all sessions, and withdraw the API server's VIP. Add the new peers before you remove the old ones." -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- range .Values.pool.gateways -}}
{{- if eq (toString .address) $address -}}
{{- $problems = append $problems "pool.gateways contains the API server's VIP. Choose another gateway address." -}}
{{- end -}}
{{- end -}}

{{- /* A pool that has the rule is being repaired, and the Service must then lose the address. */ -}}
{{- $isNew := and $address (not $vs) -}}
{{- range ($livePool.spec).allow }}{{ if deepEqual .addresses (list $address) }}{{ $isNew = and $isNew (not .nodes) }}{{ end }}{{ end -}}
{{- if $isNew -}}
{{- range (lookup $api "AddressClaim" "" "").items -}}
{{- if and (eq .spec.address $address) .spec.holders -}}
{{- $holder := first .spec.holders -}}
{{- $problems = append $problems (printf "controlPlane.address would take %s from Service %s/%s. Choose another address, or move the Service first." $address $holder.namespace $holder.service) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- if and $livePool $pool -}}
{{- $name := $livePool.metadata.name -}}
{{- $migrate := printf "Create a second DirectorPool on other nodes, and move the VirtualServers and Services to it first. See %s." (include "lvs-operator.cite" "docs/guides/second-pool.md") -}}
{{- if ne $name $pool.metadata.name -}}
{{- if include "lvs-operator.poolIsUsed" $name -}}
{{- $problems = append $problems (printf "pool.name would delete the DirectorPool %s, which VirtualServers use. %s" $name $migrate) -}}
{{- end -}}
{{- else if ne (int (dig "election" "groups" 1 $pool.spec)) (int $livePool.spec.election.groups) -}}
{{- $problems = append $problems (printf "pool.election.groups is immutable, and is %v. First replace the pool: %s" $livePool.spec.election.groups (include "lvs-operator.cite" "docs/guides/sizing.md#change-the-number-of-groups")) -}}
{{- end -}}
{{- end -}}

{{- $daemonSets := dict "director" (include "lvs-operator.director" .) "realServer" (include "lvs-operator.realserver" .) -}}
{{- range $key, $name := $daemonSets -}}
{{- $after := get $.Values $key | default dict | deepCopy -}}
{{- $culprits := printf "%s.nodeSelector and %s.tolerations would remove the pods from" $key $key -}}
{{- with $before := (((lookup "apps/v1" "DaemonSet" $namespace $name).spec).template).spec -}}
{{- if eq $key "director" -}}
{{- $_ := set $before "poolSelector" ($livePool.spec).nodeSelector -}}
{{- $_ := set $after "poolSelector" ($pool.spec).nodeSelector -}}
{{- $culprits = "director.nodeSelector, director.affinity, director.tolerations and pool.nodeSelector would remove the pool's directors from" -}}
{{- end -}}
{{- with include "lvs-operator.abandonedNodes" (dict "before" $before "after" $after "controlPlane" $inUse) -}}
{{- if or $works (and (eq $key "director") (not $inUse) (include "lvs-operator.poolIsUsed" (($pool.metadata).name | default $.Values.pool.name))) -}}
{{- $problems = append $problems (printf "%s all of %s at once. First make one of these nodes match, with kubectl label node." $culprits .) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- with include "lvs-operator.liveDirectors" . | fromJson -}}
{{- if ne .metadata.name $daemonSets.director -}}
{{- $problems = append $problems (printf "fullnameOverride would rename the DaemonSets, which stops all directors at once. Set it to %s, or uninstall first." (trimSuffix "-director" .metadata.name)) -}}
{{- end -}}
{{- $count := int (.status).desiredNumberScheduled -}}
{{- $strategy := include "lvs-operator.updateStrategy" (list $.Values.director.updateStrategy 1) | fromYaml -}}
{{- $limit := ($strategy.rollingUpdate).maxUnavailable | default 1 | toString -}}
{{- $atOnce := trimSuffix "%" $limit | int -}}
{{- if hasSuffix "%" $limit }}{{ $atOnce = div (add (mul $atOnce $count) 99) 100 }}{{ end -}}
{{- if and (gt $count 1) (ge $atOnce $count) -}}
{{- $problems = append $problems (printf "director.updateStrategy would replace all %d directors at once. Lower maxUnavailable." $count) -}}
{{- end -}}
{{- $running := (first .spec.template.spec.containers).image | splitList "@" -}}
{{- $next := include "lvs-operator.image" $ | splitList "@" -}}
{{- $tag := ":[^:/]+$" -}}
{{- if and (eq (last $running) (last $next)) (regexFind $tag (first $running)) $.Values.image.tag (ne (regexFind $tag (first $running)) (regexFind $tag (first $next))) -}}
{{- $problems = append $problems "image.tag has changed, but image.digest still selects the running image. Change or clear the digest." -}}
{{- end -}}
{{- /* Flux never forgets values, and its post-renderers can replace the image after this check. */ -}}
{{- $fromFlux := hasKey (.metadata.labels | default dict) "helm.toolkit.fluxcd.io/name" -}}
{{- if and (ne (first $running) (first $next)) (not $fromFlux) (include "lvs-operator.lacksPlaceholder" $) -}}
{{- $problems = append $problems (printf "the image %s would be replaced by the placeholder %s, which no node lists. Pass your file with --values, or add --reset-then-reuse-values. If your nodes have imported the placeholder, or a post-renderer replaces it, set image.tag=dev." (join "@" $running) (first $next)) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- if and $problems (not $forced) -}}
{{- $action := ternary "upgrade" "installation" .Release.IsUpgrade -}}
{{- $override := printf "To skip these checks for one %s, add --set forceRevision=%d" $action .Release.Revision -}}
{{- fail (printf "the %s is refused, and nothing was changed.\n- %s\n%s" $action (uniq $problems | join "\n- ") $override) -}}
{{- end -}}
