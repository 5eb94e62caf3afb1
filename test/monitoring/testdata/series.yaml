# One sample a minute, in promtool's notation.
healthy:
  'lvs_director_ipvs_entries{instance="a"}': '16384x20'
  'lvs_director_ipvs_buckets{instance="a"}': '4096x20'
  'lvs_director_ipvs_max_entries{instance="a"}': '100000x20'
  'lvs_director_ipvs_capped_ports{instance="a"}': '0x20'
  'lvs_director_bgp_advertising{instance="a",pool="default"}': '1x20'
  'lvs_director_bgp_session_up{instance="a",pool="default",peer="router"}': '1x20'
  'lvs_director_active{instance="a",pool="default",group="0"}': '1x20'
  'lvs_director_active{instance="b",pool="default",group="0"}': '0x20'
  'lvs_director_lease_renewed_timestamp_seconds{instance="a",pool="default",group="0"}': '0+60x20'
  'lvs_virtualserver_ready_servers{instance="a",namespace="shop",virtualserver="web",vip="192.0.2.1",port="80",protocol="TCP"}': '2x20'
  'lvs_virtualserver_quorum_lost{instance="a",namespace="shop",virtualserver="web",vip="192.0.2.1",port="80",protocol="TCP"}': '0x20'
  'up{job="lvs-operator",instance="b"}': '1x20'
  'lvs_range_free_addresses{pool="default",range="services"}': '5x20'
  'lvs_director_transitions_total{instance="a",reason="Expired"}': '1x20'
  'lvs_director_gossip_members{instance="a"}': '1x20'
  'lvs_director_connection_sync{instance="a"}': '1x20'
  'lvs_realserver_tracked_connections{instance="a"}': '10x20'
  'lvs_realserver_tracked_connections_max{instance="a"}': '1000x20'
  'lvs_director_kernel_answers{instance="a"}': '0x20'
  'lvs_director_standbys{instance="a"}': '1x20'
  'lvs_director_standbys{instance="b"}': '1x20'
  'lvs_director_sync_expected_entries{instance="a",pool="default",group="0"}': '900x20'
  'lvs_director_sync_entries{instance="a",pool="default",group="0"}': '1000x20'
  'lvs_director_sync_entries{instance="b",pool="default",group="0"}': '950x20'
  'lvs_director_unseen_groups{instance="a"}': '0x20'
  'lvs_director_isolated{instance="a"}': '0x20'
  'lvs_director_cut_off_vips{instance="a"}': '0x20'
  'lvs_director_takeover_damped{instance="a"}': '0x20'
  'lvs_metrics_omitted_ports{instance="a"}': '0x20'
  'lvs_metrics_read_failed{instance="a"}': '0x20'
  'lvs_realserver_egress_ports{instance="a",namespace="shop",virtualserver="web",vip="192.0.2.1"}': '4096x20'
  'lvs_realserver_egress_replies_lost{instance="a",namespace="shop",virtualserver="web",vip="192.0.2.1"}': '0x20'
  'lvs_realserver_egress_ports_used{instance="a",namespace="shop",virtualserver="web",vip="192.0.2.1"}': '2800x20'
# Each fault replaces or adds series. It must fire the alert of its name, and no other.
faults:
  LVSNoRoutes:
    'lvs_director_bgp_advertising{instance="a",pool="default"}': '0x20'
  LVSBGPSessionDown:
    'lvs_director_bgp_session_up{instance="a",pool="default",peer="router"}': '0x20'
  LVSDirectorsAbsent:
    'lvs_director_active{instance="a",pool="default",group="0"}': '_'
    'lvs_director_active{instance="b",pool="default",group="0"}': '_'
  LVSNoActiveDirector:
    'lvs_director_active{instance="a",pool="default",group="0"}': '0x20'
    'lvs_director_lease_renewed_timestamp_seconds{instance="a",pool="default",group="0"}': '0x20'
  LVSSplitBrain:
    'lvs_director_active{instance="b",pool="default",group="0"}': '1x20'
  LVSPortFailing:
    'lvs_virtualserver_failing{instance="a",namespace="shop",virtualserver="web",vip="192.0.2.1",port="80",protocol="TCP",reason="TargetPortClosed"}': '1x20'
    'lvs_director_failing_ports{instance="a",reason="TargetPortClosed"}': '1x20'
  LVSNoRealServers:
    'lvs_virtualserver_failing{instance="a",namespace="shop",virtualserver="web",vip="192.0.2.1",port="80",protocol="TCP",reason="AllRealServersDown"}': '1x20'
    'lvs_director_failing_ports{instance="a",reason="AllRealServersDown"}': '1x20'
    'lvs_virtualserver_ready_servers{instance="a",namespace="shop",virtualserver="web",vip="192.0.2.1",port="80",protocol="TCP"}': '0x20'
    'lvs_virtualserver_quorum_lost{instance="a",namespace="shop",virtualserver="web",vip="192.0.2.1",port="80",protocol="TCP"}': '1x20'
    'lvs_server_state{instance="a",namespace="shop",virtualserver="web",vip="192.0.2.1",port="80",protocol="TCP",server="192.0.2.9:80",state="Down"}': '1x20'
  LVSQuorumLost:
    'lvs_virtualserver_failing{instance="a",namespace="shop",virtualserver="web",vip="192.0.2.1",port="80",protocol="TCP",reason="QuorumLost"}': '1x20'
    'lvs_director_failing_ports{instance="a",reason="QuorumLost"}': '1x20'
    'lvs_virtualserver_ready_servers{instance="a",namespace="shop",virtualserver="web",vip="192.0.2.1",port="80",protocol="TCP"}': '1x20'
    'lvs_virtualserver_quorum_lost{instance="a",namespace="shop",virtualserver="web",vip="192.0.2.1",port="80",protocol="TCP"}': '1x20'
    'lvs_server_state{instance="a",namespace="shop",virtualserver="web",vip="192.0.2.1",port="80",protocol="TCP",server="192.0.2.9:80",state="Down"}': '1x20'
  LVSRealServerDown:
    'lvs_virtualserver_ready_servers{instance="a",namespace="shop",virtualserver="web",vip="192.0.2.1",port="80",protocol="TCP"}': '1x20'
    'lvs_server_state{instance="a",namespace="shop",virtualserver="web",vip="192.0.2.1",port="80",protocol="TCP",server="192.0.2.9:80",state="Down"}': '1x20'
  LVSComponentDown:
    'up{job="lvs-operator",instance="b"}': '0x20'
  LVSNoStandby:
    'lvs_director_standbys{instance="a"}': '0x20'
  LVSLeaseNotRenewed:
    'lvs_director_lease_renewed_timestamp_seconds{instance="a",pool="default",group="0"}': '0x20'
  LVSGossipBlocked:
    'lvs_director_gossip_members{instance="a"}': '0x20'
  LVSConnectionSyncDown:
    'lvs_director_connection_sync{instance="a"}': '0x20'
  LVSConnectionsNotSynced:
    'lvs_director_sync_entries{instance="b",pool="default",group="0"}': '150x20'
  LVSAnnouncementsNotSeen:
    'lvs_director_unseen_groups{instance="a"}': '1x20'
  LVSDirectorIsolated:
    'lvs_director_isolated{instance="a"}': '1x20'
  LVSDirectorCutOff:
    'lvs_director_cut_off_vips{instance="a"}': '2x20'
  LVSDirectorOverloaded:
    'lvs_director_takeover_damped{instance="a"}': '1x20'
  LVSVIPsFlapping:
    'lvs_director_transitions_total{instance="a",reason="Expired"}': '0+1x20'
  LVSConntrackTableFull:
    'lvs_realserver_tracked_connections{instance="a"}': '900x20'
  LVSEgressPortsExhausted:
    'lvs_realserver_egress_ports_used{instance="a",namespace="shop",virtualserver="web",vip="192.0.2.1"}': '3500x20'
  LVSEgressRepliesLost:
    'lvs_realserver_egress_replies_lost{instance="a",namespace="shop",virtualserver="web",vip="192.0.2.1"}': '1x20'
  LVSConnectionTableFilling:
    'lvs_director_ipvs_max_entries{instance="a"}': '32000x20'
  LVSConnectionTableFull:
    'lvs_director_ipvs_capped_ports{instance="a"}': '1x20'
  LVSHashTableTooSmall:
    'lvs_director_ipvs_entries{instance="a"}': '20000x20'
  LVSRangeExhausted:
    'lvs_range_free_addresses{pool="default",range="services"}': '0x20'
  LVSMetricsIncomplete:
    'lvs_metrics_omitted_ports{instance="a"}': '3x20'
# Each case also replaces or adds series. It must fire exactly one instance of the alert in "fires", or none.
cases:
  a failing port without series of its own:
    fires: LVSPortFailing
    series:
      'lvs_director_failing_ports{instance="a",reason="TargetPortClosed"}': '1x20'
  a connection table without a budget:
    series:
      'lvs_director_ipvs_max_entries{instance="a"}': '0x20'
  a standby with a cap, which refuses no client:
    series:
      'lvs_director_ipvs_capped_ports{instance="b"}': '1x20'
  a lone director with two groups:
    fires: LVSNoStandby
    series:
      'lvs_director_standbys{instance="a"}': '0x20'
      'lvs_director_active{instance="a",pool="default",group="1"}': '1x20'
  only the standby has no standby:
    series:
      'lvs_director_standbys{instance="b"}': '0x20'
  a slow rolling update:
    series:
      'lvs_director_standbys{instance="a"}': '1x3 0x4 1 0x10'
  a SYN flood, whose entries are not synced:
    series:
      'lvs_director_sync_entries{instance="a",pool="default",group="0"}': '16000x20'
  few entries:
    series:
      'lvs_director_sync_expected_entries{instance="a",pool="default",group="0"}': '99x20'
      'lvs_director_sync_entries{instance="b",pool="default",group="0"}': '0x20'
  a standby that does not report entries, because sync is off:
    series:
      'lvs_director_sync_entries{instance="b",pool="default",group="0"}': '_'
  a standby that lacks idle connections until they expire:
    series:
      'lvs_director_sync_entries{instance="b",pool="default",group="0"}': '_ 10x13 950x6'
  an idle group beside a busy one:
    series:
      'lvs_director_sync_expected_entries{instance="b",pool="default",group="1"}': '5x20'
      'lvs_director_sync_entries{instance="a",pool="default",group="1"}': '5x20'
      'lvs_director_sync_entries{instance="b",pool="default",group="1"}': '5x20'
  one of two groups is not synced:
    fires: LVSConnectionsNotSynced
    series:
      'lvs_director_sync_expected_entries{instance="b",pool="default",group="1"}': '200x20'
      'lvs_director_sync_entries{instance="a",pool="default",group="1"}': '0x20'
      'lvs_director_sync_entries{instance="b",pool="default",group="1"}': '200x20'
  an idle pool beside a busy one:
    series:
      'lvs_director_sync_expected_entries{instance="c",pool="other",group="0"}': '0x20'
      'lvs_director_sync_entries{instance="c",pool="other",group="0"}': '0x20'
  an idle rack beside a busy one:
    series:
      'lvs_director_sync_expected_entries{instance="c",pool="racks",group="0",rack="one"}': '900x20'
      'lvs_director_sync_entries{instance="c",pool="racks",group="0",rack="one"}': '900x20'
      'lvs_director_sync_entries{instance="d",pool="racks",group="0",rack="one"}': '900x20'
      'lvs_director_sync_entries{instance="e",pool="racks",group="0",rack="two"}': '3x20'
  two directors report as active during a handover:
    fires: LVSConnectionsNotSynced
    series:
      'lvs_director_sync_expected_entries{instance="c",pool="default",group="0"}': '_x7 900 stale'
      'lvs_director_sync_entries{instance="b",pool="default",group="0"}': '0x20'
