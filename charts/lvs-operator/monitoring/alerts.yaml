# Prometheus rules. The chart's PrometheusRule contains this file; rule_files can also load it.
groups:
- name: lvs-operator
  rules:
  - alert: LVSDirectorsAbsent
    expr: absent(lvs_director_active)
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: 'No director is running, or Prometheus reaches none.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsdirectorsabsent
  - alert: LVSNoActiveDirector
    expr: sum by (pool, group) (lvs_director_active) == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: 'No director announces group {{ $labels.group }} of pool {{ $labels.pool }}.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsnoactivedirector
  - alert: LVSNoRoutes
    expr: max by (pool) (lvs_director_bgp_advertising) == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: 'No router receives the routes of pool {{ $labels.pool }}.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsnoroutes
  - alert: LVSBGPSessionDown
    expr: lvs_director_bgp_session_up == 0 or lvs_director_bgp_bfd_up == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: 'The BGP or BFD session from {{ $labels.instance }} to {{ $labels.peer }} is down.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsbgpsessiondown
  - alert: LVSSplitBrain
    expr: sum by (pool, group) (lvs_director_active) > 1
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: 'Several directors announce group {{ $labels.group }} of pool {{ $labels.pool }}.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvssplitbrain
  - alert: LVSNoRealServers
    expr: max by (namespace, virtualserver, vip, port, protocol) (lvs_virtualserver_ready_servers) == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: 'No real server gets connections for port {{ $labels.port }} of {{ $labels.namespace }}/{{ $labels.virtualserver }}.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsnorealservers
  # It omits the failures that have an alert of their own. The count stands in for ports without series.
  - alert: LVSPortFailing
    expr: >-
      max by (namespace, virtualserver, vip, port, protocol) (lvs_virtualserver_failing{reason!~"QuorumLost|ConnectionTableFull"}
      unless on (vip, port, protocol) (lvs_virtualserver_ready_servers == 0 or lvs_virtualserver_quorum_lost == 1))
      or max by (instance) (lvs_director_failing_ports{reason!~"QuorumLost|ConnectionTableFull"}
      > on (instance, reason) (count by (instance, reason) (lvs_virtualserver_failing) or on (instance, reason) 0 * lvs_director_failing_ports))
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: >-
        Clients cannot use {{ if $labels.port }}port {{ $labels.port }} of {{ $labels.namespace }}/{{ $labels.virtualserver }}{{ else }}a port
        that {{ $labels.instance }} announces{{ end }}.
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsportfailing
  - alert: LVSQuorumLost
    expr: max by (namespace, virtualserver, vip, port, protocol) (lvs_virtualserver_quorum_lost == 1 and lvs_virtualserver_ready_servers > 0)
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: 'Too few real servers are up for port {{ $labels.port }} of {{ $labels.namespace }}/{{ $labels.virtualserver }}.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsquorumlost
  - alert: LVSRealServerDown
    expr: max by (namespace, virtualserver, server, pod) (lvs_server_state{state="Down"} unless on (vip, port, protocol) lvs_virtualserver_quorum_lost == 1)
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: 'The real server {{ $labels.server }} of {{ $labels.namespace }}/{{ $labels.virtualserver }} is down.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsrealserverdown
  - alert: LVSComponentDown
    expr: up{job="lvs-operator"} == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: 'Prometheus cannot scrape {{ $labels.instance }}.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvscomponentdown
  - alert: LVSNoStandby
    expr: lvs_director_standbys == 0 and on (instance) lvs_director_active == 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: 'No director could take over from {{ $labels.instance }}.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsnostandby
  - alert: LVSLeaseNotRenewed
    expr: timestamp(lvs_director_lease_renewed_timestamp_seconds) - lvs_director_lease_renewed_timestamp_seconds > 60 and lvs_director_active == 1
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: '{{ $labels.instance }} forwards traffic, but cannot renew its Lease.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsleasenotrenewed
  - alert: LVSGossipBlocked
    expr: lvs_director_gossip_members < on (instance) group_left max by (instance) (lvs_director_active * 0 + on (pool, group) group_left count by (pool, group) (lvs_director_active)) - 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: '{{ $labels.instance }} receives no gossip from a running director, so failover is slow.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsgossipblocked
  - alert: LVSConnectionSyncDown
    expr: lvs_director_connection_sync == 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: 'Connection sync does not run on {{ $labels.instance }}, so a takeover may reset connections.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsconnectionsyncdown
  - alert: LVSConnectionsNotSynced
    expr: lvs_director_sync_entries < on (pool, group, rack) group_left max by (pool, group, rack) (lvs_director_sync_expected_entries >= 100) / 2
    # After a reboot, a standby needs time to receive the open connections.
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: '{{ $labels.instance }} lacks most connections of group {{ $labels.group }} of pool {{ $labels.pool }}, so a takeover would reset them.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsconnectionsnotsynced
  - alert: LVSAnnouncementsNotSeen
    expr: lvs_director_unseen_groups > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: 'Announcements do not reach {{ $labels.instance }}, so clients may not follow a takeover.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsannouncementsnotseen
  - alert: LVSDirectorIsolated
    expr: lvs_director_isolated == 1
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: '{{ $labels.instance }} is cut off from the network of the VIPs.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsdirectorisolated
  - alert: LVSDirectorCutOff
    expr: lvs_director_cut_off_vips > 0
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: '{{ $labels.instance }} cannot reach real servers that another director reaches.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsdirectorcutoff
  - alert: LVSDirectorOverloaded
    expr: max by (instance, node) (lvs_director_takeover_damped) == 1
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: '{{ $labels.instance }} lacks CPU time, or the API server is slow.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsdirectoroverloaded
  - alert: LVSVIPsFlapping
    expr: sum by (instance, node) (increase(lvs_director_transitions_total[10m])) / count by (instance, node) (lvs_director_active) > 4
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: '{{ $labels.instance }} keeps changing its role.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsvipsflapping
  - alert: LVSConntrackTableFull
    expr: lvs_realserver_tracked_connections / lvs_realserver_tracked_connections_max > 0.8
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: 'The conntrack table of {{ $labels.instance }} is almost full.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsconntracktablefull
  - alert: LVSEgressPortsExhausted
    expr: lvs_realserver_egress_ports_used / lvs_realserver_egress_ports > 0.8
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: '{{ $labels.instance }} has few source ports of {{ $labels.vip }} left for one server.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsegressportsexhausted
  - alert: LVSEgressRepliesLost
    expr: lvs_realserver_egress_replies_lost == 1
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: 'The pods of {{ $labels.instance }} get no replies to their connections from {{ $labels.vip }}.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsegressreplieslost
  - alert: LVSConnectionTableFilling
    expr: lvs_director_ipvs_entries / (lvs_director_ipvs_max_entries > 0) > 0.5
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: '{{ $labels.instance }} uses more than half of the IPVS entries that it may have.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsconnectiontablefilling
  - alert: LVSConnectionTableFull
    expr: lvs_director_ipvs_capped_ports > 0 and on (instance) (lvs_director_active == 1 or lvs_director_bgp_advertising == 1)
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: '{{ $labels.instance }} refuses new connections to its largest ports, because its IPVS table is full.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsconnectiontablefull
  - alert: LVSHashTableTooSmall
    expr: lvs_director_ipvs_entries / lvs_director_ipvs_buckets > 4
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: 'The IPVS hash table of {{ $labels.instance }} is too small. Raise conn_tab_bits of the module ip_vs.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvshashtabletoosmall
  - alert: LVSRangeExhausted
    expr: max by (pool, range) (lvs_range_free_addresses) == 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: 'The range {{ $labels.range }} of pool {{ $labels.pool }} has no free address.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsrangeexhausted
  - alert: LVSMetricsIncomplete
    expr: lvs_metrics_omitted_ports + lvs_metrics_read_failed > 0
    for: 10m
    labels: {severity: info}
    annotations:
      summary: '{{ $labels.instance }} omits traffic series.'
      runbook_url: https://github.com/lvs-operator/lvs-operator/blob/main/docs/runbooks.md#lvsmetricsincomplete
