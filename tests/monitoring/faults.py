"""What the metrics look like in a cluster that is well, what changes with a fault, and which alerts fire then."""

MINUTES = 20  # that the metrics last; a sample each 15 s

HEALTHY = {
    'ananta_up{instance="a"}': "1",
    'ananta_up{instance="b"}': "1",  # two servers of the same metrics
    'ananta_mux_up{instance="a",mux="mux1"}': "1",
    'ananta_mux_up{instance="a",mux="mux2"}': "1",
    'ananta_mux_state{instance="a",mux="mux1",state="announcing"}': "1",
    'ananta_mux_state{instance="b",mux="mux1",state="announcing"}': "1",
    'ananta_mux_state{instance="a",mux="mux2",state="announcing"}': "1",
    'ananta_mux_lag{mux="mux1"}': "0",
    'ananta_mux_overloaded{mux="mux1"}': "0",
    'ananta_mux_rx_missed_total{mux="mux1"}': "7",
    'ananta_mux_hosts_small_only{mux="mux1"}': "0",
    'ananta_mux_hosts_host_only{mux="mux1"}': "0",
    'ananta_host_up{host="host1"}': "1",
    'ananta_host_flows{host="host1"}': "500",
    'ananta_host_flow_capacity{host="host1"}': "1000",
    'ananta_host_drops_total{host="host1",reason="snat_exhausted"}': "7",
    'ananta_host_drops_total{host="host1",reason="encap_ecn"}': "7",
    'ananta_vip_endpoints_down{vip="203.0.113.10"}': "0",
    'ananta_vip_snat_ports{vip="203.0.113.10"}': "1000",
    'ananta_vip_snat_leased_ports{vip="203.0.113.10"}': "800",
    'ananta_vip_snat_ports{vip="203.0.113.11"}': "0",  # without SNAT
    'ananta_vip_snat_leased_ports{vip="203.0.113.11"}': "0",
    'ananta_manager_up{manager="1"}': "1",
    'ananta_manager_foreign_nodes{manager="1"}': "0",
    'ananta_manager_fail_static{manager="1"}': "0",
    'ananta_manager_hosts_silent{manager="1"}': "0",
    'ananta_manager_log_room_bytes{manager="1"}': "8000000",
    'ananta_manager_queue_refused_total{manager="1",queue="changes"}': "7",
    'ananta_manager_certificate_left_seconds{manager="1"}': "7776000",
    'ananta_mux_certificate_left_seconds{mux="mux1"}': "7776000",
    'ananta_host_certificate_left_seconds{host="host1"}': "7776000",
    'ananta_manager_refused_certificate_total{manager="1"}': "7",
}

GROWS = "0+30"  # with each sample
GONE = None

# The changes of HEALTHY, and the alerts, each with its labels.
FAULTS = [
    ("all is well", {}, []),
    ("the metrics end", {'ananta_up{instance="a"}': GONE, 'ananta_up{instance="b"}': GONE}, ["AnantaMetricsMissing"]),
    ("one server of the metrics is cut off", {'ananta_up{instance="b"}': "0"}, []),
    ("the file is not written", {'node_textfile_mtime_seconds{file="/x/ananta.prom"}': "0"}, ['AnantaMetricsOld{file="/x/ananta.prom"}']),
    ("no leader", {key: "0" if key.startswith("ananta_up") else GONE for key in HEALTHY if not key.startswith("ananta_manager")}, ["AnantaNoLeader"]),
    ("a VIP is down", {'ananta_vip_endpoints_down{vip="203.0.113.10"}': "1"}, ['AnantaVipDown{vip="203.0.113.10"}']),
    ("a mux is drained", {'ananta_mux_state{instance="a",mux="mux2",state="announcing"}': GONE}, ["AnantaTooFewMuxes"]),
    ("no mux announces", {key: GONE for key in HEALTHY if key.startswith("ananta_mux_state")}, ["AnantaTooFewMuxes"]),
    ("the managers have lost their data", {'ananta_manager_foreign_nodes{manager="1"}': "5"}, ["AnantaRestoreNeeded"]),
    ("most hosts are away", {'ananta_manager_fail_static{manager="1"}': "1"}, ["AnantaFailStatic"]),
    ("a mux's certificate ends", {'ananta_mux_certificate_left_seconds{mux="mux1"}': "864000"}, ['AnantaCertificateEnds{mux="mux1"}']),
    ("a host's certificate ends", {'ananta_host_certificate_left_seconds{host="host1"}': "86400"},
     ['AnantaCertificateEnds{host="host1"}', 'AnantaCertificateEndsNow{host="host1"}']),
    ("a manager is down", {'ananta_manager_up{manager="3"}': "0"}, ['AnantaManagerDown{manager="3"}']),
    ("a mux is down", {'ananta_mux_up{instance="a",mux="mux2"}': "0"}, ['AnantaMuxDown{mux="mux2"}']),
    ("an agent is down", {'ananta_host_up{host="host1"}': "0"}, ['AnantaHostDown{host="host1"}']),
    ("a mux has a trouble", {'ananta_mux_trouble{mux="mux1",trouble="bgp-down"}': "2"}, ['AnantaMuxTrouble{mux="mux1",trouble="bgp-down"}']),
    ("a host has a trouble", {'ananta_host_trouble{host="host1",trouble="duplicate-address"}': "1"},
     ['AnantaHostTrouble{host="host1",trouble="duplicate-address"}']),
    ("a host is silent", {'ananta_manager_hosts_silent{manager="1"}': "1"}, ["AnantaHostsSilent"]),
    ("large packets are lost", {'ananta_mux_hosts_small_only{mux="mux1"}': "1"}, ['AnantaPathBroken{mux="mux1"}']),
    ("a mux lags", {'ananta_mux_lag{mux="mux1"}': "3"}, ['AnantaMuxLags{mux="mux1"}']),
    ("a mux is overloaded", {'ananta_mux_overloaded{mux="mux1"}': "1"}, ['AnantaMuxOverloaded{mux="mux1"}']),
    ("a mux misses frames", {'ananta_mux_rx_missed_total{mux="mux1"}': GROWS}, ['AnantaMuxMissesFrames{mux="mux1"}']),
    ("ports run out", {'ananta_vip_snat_leased_ports{vip="203.0.113.10"}': "801"}, ['AnantaSnatPortsRunOut{vip="203.0.113.10"}']),
    ("no port is left", {'ananta_host_drops_total{host="host1",reason="snat_exhausted"}': GROWS}, ['AnantaSnatExhausted{host="host1"}']),
    ("a switch marks packets", {'ananta_host_drops_total{host="host1",reason="encap_ecn"}': GROWS}, ['AnantaCongestionDrops{host="host1"}']),
    ("a flow table is full", {'ananta_host_flows{host="host1"}': "901"}, ['AnantaFlowTableFull{host="host1"}']),
    ("a disk is full", {'ananta_manager_log_room_bytes{manager="1"}': "0"}, ['AnantaManagerDiskFull{manager="1"}']),
    ("the leader is overloaded", {'ananta_manager_queue_refused_total{manager="1",queue="changes"}': GROWS}, ['AnantaManagerOverloaded{queue="changes"}']),
    ("a certificate is refused", {'ananta_manager_refused_certificate_total{manager="1"}': GROWS}, ['AnantaCertificateRefused{manager="1"}']),
]
