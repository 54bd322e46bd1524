// The rows of faults, the worst first. `anantactl status` lists them in this order, and `doctor` adds the repairs.
//
//   FINDING(NAME, word, severity, subject, repair)                   the client concludes it from the cluster's facts
//   TROUBLE(NAME, word, severity, subject, repair, nodes, meaning)   a mux or an agent reports it about itself
//
// docs/reference/events.md is printed from the troubles. UNKNOWN stands for the words of newer programs.
#pragma once

#define LOOK_THERE "run `anantactl doctor --local` there to see whether the program is stopped or cut off"

// The format of a repair, which takes a VIP.
#define KEEP_AT_HOLDER \
	"keep the connections at the server that holds the address: `anantactl vip set %s --serve holder`"

// clang-format off
#define FAULTS(FINDING, TROUBLE) \
	FINDING(SITE_SPLIT, "site-split", FAIL, MANAGERS, \
	  "choose the side that stays with `anantactl cluster keep MANAGER`: docs/guides/recovery.md") \
	FINDING(ROLLED_BACK, "rolled-back", FAIL, MANAGERS, \
	  "start the manager with the newer data, or apply the missing changes and run `anantactl cluster reset-nodes --yes`") \
	FINDING(NO_MANAGER, "no-manager", FAIL, MANAGERS, \
	  "start ananta-manager; check --managers, and that its port is open from here") \
	FINDING(NO_LEADER, "no-leader", FAIL, MANAGERS, \
	  "more than half of the managers must run and reach each other's raft addresses: `anantactl doctor --local` on " \
	  "each checks that") \
	FINDING(NO_ANSWER, "no-answer", FAIL, MANAGERS, \
	  "try again; `anantactl cluster status --verbose` shows the leader's queues") \
	FINDING(RESTORE_NEEDED, "restore-needed", FAIL, MANAGERS, \
	  "run `anantactl cluster restore FILE`; the nodes serve their old state until then") \
	FINDING(FOREIGN_NODES, "foreign-nodes", FAIL, MANAGERS, \
	  "`anantactl events` names the nodes; if they belong elsewhere, correct `managers` in their configuration") \
	FINDING(NO_MUX, "no-mux", FAIL, MUXES, "start a mux, or end its drain with `anantactl mux undrain`") \
	FINDING(ROUTER_DOWN, "router-down", FAIL, GATEWAYS, "check the router's power, and its links to these nodes") \
	FINDING(VIP_UNANNOUNCED, "vip-unannounced", FAIL, VIPS, \
	  "use \"announce\": \"segment\" inside the muxes' subnet, and BGP outside it: docs/guides/segment.md") \
	FINDING(VIP_UNDELIVERED, "vip-undelivered", FAIL, VIPS, \
	  "let the routers accept its route from the muxes: check their prefix lists, import policies and address " \
	  "families") \
	TROUBLE(VIP_CONFLICT, "vip-conflict", FAIL, ADDRESSES, \
	  "give the VIP or that machine another address. Only the servers of an as_is endpoint may have its VIP on lo", \
	  "mux", "another machine answers for a [segment VIP](../guides/segment.md). A mux names up to 8 such VIPs") \
	FINDING(ENDPOINT_DOWN, "endpoint-down", FAIL, VIPS, \
	  "attach the DIPs with `anantactl host attach`, or fix the cause of their failed probes") \
	FINDING(VIP_WITHDRAWN, "vip-withdrawn", FAIL, VIPS, "repair or add a backend, and the muxes announce the VIP again") \
	FINDING(VM_DOWN, "vm-down", FAIL, VIPS, \
	  "start or attach the VM, or give the VIP to another one with `anantactl vip give`") \
	TROUBLE(NO_CLIENT_ROUTE, "no-client-route", FAIL, OTHERS, \
	  "give that server a route to its clients by the shared interface: docs/guides/interfaces.md", "host", \
	  "in the last minute a client got no replies for want of [a usable route](../guides/interfaces.md#no-route-to-" \
	  "a-client)") \
	FINDING(CLIENTS_REFUSED, "clients-refused", FAIL, VIPS, \
	  "correct the backend's port in the VIP's document, or start the service on the DIP's address") \
	FINDING(CLIENTS_UNANSWERED, "clients-unanswered", FAIL, VIPS, \
	  "check that the server or VM runs, has its address and a default route, and that its firewall opens the port") \
	FINDING(NO_RETURN_PATH, "no-return-path", FAIL, VIPS, \
	  "let the routers accept the VIP as a source from hosts (uRPF, filters), and check the host's gateway") \
	FINDING(PORT_BLOCKED, "port-blocked", FAIL, VIPS, \
	  "add a rule for the backend's port, not the VIP's, to one of its security groups") \
	FINDING(DIP_LIMITED, "dip-limited", FAIL, VIPS, \
	  "raise the DIP's egress limit or the agent's flow limits, or add backends on other hosts") \
	FINDING(VIP_LIMITED, "vip-limited", FAIL, VIPS, \
	  "raise limits.pps, limits.bps, limits.syn_per_s or limits.burst_ms in the VIP's document") \
	TROUBLE(NOT_ANNOUNCED, "not-announced", FAIL, BGP, \
	  "add \"bgp\" to the host's /etc/ananta/agent.json, or apply the VIP without vm.direct", "host", \
	  "a VIP has `vm.direct`, but its host [cannot announce it](../guides/addresses.md#hosts-that-announce)") \
	TROUBLE(FILTERS_BYPASSED, "filters-bypassed", FAIL, OTHERS, \
	  "run `anantactl doctor --local` there to see what runs before the filters: docs/guides/other-software.md", \
	  "mux, host", \
	  "the shared interface carries packets, but the [filters see " \
	  "none](../guides/other-software.md#other-packet-filters)") \
	TROUBLE(NETWORK_BROKEN, "network-broken", FAIL, OTHERS, \
	  "remove what another program has put in its place on that machine", "mux, host", \
	  "the node cannot restore its network configuration") \
	FINDING(ISOLATED, "isolated", FAIL, BGP, \
	  "repair the BGP sessions of the mux: `birdc show protocols` there has the details") \
	TROUBLE(BIRD_DOWN, "bird-down", FAIL, BGP, \
	  "start BIRD on the node: `systemctl restart bird`; its log says why it stopped", "mux, host", \
	  "BIRD does not answer") \
	TROUBLE(UPLINK_DOWN, "uplink-down", FAIL, GATEWAYS, \
	  "set the interface up, or check the cable, the module, and the speed and FEC mode of the switch port", \
	  "mux, host", \
	  "its DPDK device or shared interface has had [no link](../guides/nics.md#check-the-uplink) for 3 s") \
	TROUBLE(NO_GATEWAY, "no-gateway", FAIL, GATEWAYS, \
	  "make the router answer ARP or Neighbor Discovery, or correct `gateways` in the node's configuration", \
	  "mux, host", \
	  "a [gateway does not answer](../guides/uplinks.md#gateways). The cause says whether others do") \
	TROUBLE(DUPLICATE_ADDRESS, "duplicate-address", FAIL, ADDRESSES, \
	  "remove the address from one of the two machines", "host", \
	  "[another machine](../guides/vms.md#safeguards) has the address of the host or a VM") \
	FINDING(ROUTE_MISSING, "route-missing", FAIL, ROUTES, "give the routers a route for the host's DIPs via the host") \
	FINDING(PATH_BROKEN, "path-broken", FAIL, PATHS, \
	  "let IP protocols 4 and 41 pass between muxes and hosts: routers, switches and firewalls. The host also needs " \
	  "a gateway for each of its address families") \
	TROUBLE(FAMILY_MISSING, "family-missing", FAIL, ROUTES, \
	  "give the hosts, muxes and routers that family (docs/guides/maintenance.md), or take it out of the " \
	  "VMs' network", \
	  "mux", "this host lacks the [address family](routers.md#unreached-prefixes) of some of its VMs. Up to 4 hosts") \
	TROUBLE(PREFIX_UNREACHED, "prefix-unreached", FAIL, ROUTES, \
	  "let every router accept that route from the host (`--vm-prefixes` of `anantactl router config`), and let IP " \
	  "protocols 4 and 41 pass to it. With locators, give the host a prefix of that family: " \
	  "`anantactl host prefix add`", \
	  "mux", "its probes do not reach one of this host's prefixes. Up to 4 hosts") \
	TROUBLE(NETWORKS_UNROUTED, "networks-unrouted", FAIL, ROUTES, \
	  "let the routers accept that prefix from the muxes (`--network-prefixes` of `anantactl router config`)", "mux", \
	  "its pings to this one of `networks.prefixes` reach no mux") \
	FINDING(DIPS_UNREACHED, "dips-unreached", FAIL, ROUTES, \
	  "let the routers accept the routes of these DIPs from their hosts, and let IP protocols 4 and 41 pass to them") \
	TROUBLE(PACKETS_TOO_BIG, "packets-too-big", FAIL, PATHS, \
	  "raise the MTU of that router's links to at least that of the uplinks", "mux", \
	  "it loses probes of full size, and this router reports by ICMP that its tunnels' packets are too big") \
	FINDING(HOST_GONE, "host-gone", FAIL, HOSTS, \
	  LOOK_THERE ". If the machine is lost, run `anantactl server replace --stop-vms` with its name, which keeps the " \
	  "addresses of its VMs. If it is retired, run `anantactl host remove`") \
	FINDING(MUX_LOSSY, "mux-lossy", FAIL, PATHS, \
	  "check the mux's load, NIC, cable and switch port; `anantactl mux drain` takes it out of service") \
	FINDING(HOST_LOSSY, "host-lossy", FAIL, PATHS, \
	  "check the host's load, NIC, cable and switch port; `anantactl host drain` takes it out of service") \
	TROUBLE(PATH_LOSSY, "path-lossy", FAIL, PATHS, \
	  "check the error and drop counters of the links between the mux and the host", "mux", \
	  "about 8 % or more of its probes to this host are lost. Up to 8 hosts") \
	TROUBLE(SNAT_EXHAUSTED, "snat-exhausted", FAIL, VIPS, \
	  "raise snat.max_ports_per_dip, add a VIP, or let the VM reuse connections; see `anantactl snat show`", "host", \
	  "this DIP found no port in the last 30 s. Up to 8 DIPs") \
	FINDING(LARGE_PACKETS_LOST, "large-packets-lost", FAIL, PATHS, \
	  "raise the MTU of the links between muxes and hosts to at least that of the uplinks") \
	TROUBLE(BGP_DOWN, "bgp-down", FAIL, BGP, \
	  "compare address, AS number and password with the router's; TCP port 179 must be open. On a node that " \
	  "`join` has set up, `anantactl doctor --local` tests whether the router lacks the password", "mux, host", \
	  "a [BGP session](../guides/routers.md#sessions) is down") \
	TROUBLE(BFD_DOWN, "bfd-down", FAIL, BGP, "enable BFD on the router; UDP port 3784 must be open", "mux, host", \
	  "a BFD session is down") \
	FINDING(MUX_DOWN, "mux-down", FAIL, MUXES, LOOK_THERE) \
	FINDING(MUX_WITHDRAWN, "mux-withdrawn", FAIL, MUXES, \
	  "see the mux's log: it is not applying the managers' updates") \
	FINDING(DISK_FULL, "disk-full", FAIL, MANAGERS, "make room on the disk that holds the manager's data_dir") \
	FINDING(CERTIFICATE_EXPIRED, "certificate-expired", FAIL, CERTIFICATES, \
	  "issue a new one with `anantactl pki issue`") \
	TROUBLE(ATTACHMENT_UNDONE, "attachment-undone", FAIL, HOSTS, \
	  "the host needs this interface itself: attach the DIP to the VM's own, or detach it", "host", \
	  "an attachment [cut off the managers](../guides/vms.md#safeguards), so the agent undid it") \
	TROUBLE(START_REFUSED, "start-refused", FAIL, HOSTS, \
	  "the VM started without a leader: stop it, or remove the cause of the refusal", "host", \
	  "a VM [started without a leader](../guides/owners.md#without-a-leader), and the leader refuses its address") \
	TROUBLE(INTERFACE_REFUSED, "interface-refused", FAIL, HOSTS, \
	  "attach the DIP to the VM's own interface: `anantactl host attach --interface`", "host", \
	  "a DIP is attached to [the host's own interface](../guides/vms.md#safeguards)") \
	TROUBLE(REFUSED, "refused", FAIL, CERTIFICATES, \
	  "issue a matching certificate with `anantactl pki issue`; `anantactl doctor --local` there checks it", \
	  "mux, host", "the managers refuse its connection. The leader reports this one, and raises no event for it") \
	FINDING(AUTHORITY_ENDS, "authority-ends", FAIL, CERTIFICATES, \
	  "replace the CA before it expires: docs/guides/security.md") \
	TROUBLE(CERTIFICATE_UNUSABLE, "certificate-unusable", FAIL, CERTIFICATES, \
	  "replace the files with those of `anantactl pki issue`; `anantactl doctor --local` there checks them", \
	  "mux, host", "its new certificate files are unusable, so it keeps the old certificate") \
	FINDING(CLIENTS_FAILING, "clients-failing", FAIL, VIPS, \
	  "`anantactl check` follows a connection to the VIP, and says where it fails") \
	TROUBLE(MOVE_BLOCKED, "move-blocked", FAIL, HOSTS, \
	  "remove the cause, or call the move off with `anantactl host detach` at this host", "host", \
	  "a VM is expected here, and for 5 s its move has [not been ready](../guides/moves.md#checks-before-the-switch)") \
	TROUBLE(MOVES_NOT_LISTENING, "moves-not-listening", FAIL, HOSTS, "free TCP port 7404 on the host's address", \
	  "host", "the agent cannot listen on TCP 7404 for [moves](../guides/moves.md)") \
	TROUBLE(WORKERS_MISSING, "workers-missing", FAIL, HOSTS, \
	  "make room in the agent's state_dir, or lower `workers`, and restart the agent", "host", \
	  "fewer workers run than configured, because `state_dir` is too small") \
	FINDING(UNKNOWN, "", FAIL, OTHERS, "see the events and the log of the program") \
	FINDING(VIP_UNKNOWN, "vip-unknown", WARN, VIPS, \
	  "try the VIP from a client, and bring a leader back: docs/guides/recovery.md") \
	FINDING(DIPS_DOWN, "dips-down", WARN, VIPS, \
	  "attach the DIPs with `anantactl host attach`, or fix the cause of their failed probes") \
	TROUBLE(UPLINK_DEGRADED, "uplink-degraded", WARN, OTHERS, \
	  "repair the cable, the switch port or the bond before the other link fails: docs/guides/uplinks.md", \
	  "mux, host", "one of [two uplinks](../guides/uplinks.md#see-a-lost-link) is lost, or a bond cannot fail over") \
	TROUBLE(BGP_POLICY, "bgp-policy", WARN, BGP, \
	  "make the pool's \"announce\" agree with \"bgp\" in the mux's configuration: docs/guides/bgp.md", "mux", \
	  "it cannot announce a route [as its pool says](../guides/bgp.md)") \
	TROUBLE(BFD_PORT_SHARED, "bfd-port-shared", WARN, BGP, \
	  "switch BFD off in the other program, or set bgp.bfd to false", "mux, host", \
	  "[another program](../guides/bgp.md) listens on BFD's port, and only one gets the packets") \
	TROUBLE(GATEWAY_UNUSED, "gateway-unused", WARN, GATEWAYS, \
	  "check the router's links to its spines, and its BGP and BFD sessions", "mux, host", \
	  "a [gateway](../guides/uplinks.md#gateways) is alive but may not deliver, so the node uses the others") \
	TROUBLE(GATEWAY_DRAINED, "gateway-drained", WARN, GATEWAYS, \
	  "end the router's graceful shutdown after its maintenance", "mux, host", \
	  "a gateway [is drained](../guides/routers.md#drain-a-leaf), or has stopped since, so the node prefers " \
	  "the others") \
	FINDING(HOST_AWAY, "host-away", WARN, HOSTS, LOOK_THERE) \
	FINDING(HOST_AWAITED, "host-awaited", WARN, HOSTS, \
	  "start ananta-agent there, with the name and address that `anantactl host show` prints") \
	FINDING(FAIL_STATIC, "fail-static", WARN, HOSTS, "check the network between the managers and the hosts") \
	FINDING(MANAGER_DOWN, "manager-down", WARN, MANAGERS, \
	  "start ananta-manager there, or replace it: docs/guides/recovery.md") \
	FINDING(DISK_LOW, "disk-low", WARN, MANAGERS, "make room on the disk that holds the manager's data_dir") \
	FINDING(BACKUP_FAILING, "backup-failing", WARN, MANAGERS, \
	  "see `backup-failed` in the manager's log, and make room in the directory of its backups") \
	FINDING(FEW_DESCRIPTORS, "few-descriptors", WARN, MANAGERS, \
	  "raise the manager's limit of open files (LimitNOFILE=524288 in its unit), and restart it") \
	TROUBLE(CARD_RESET, "card-reset", WARN, OTHERS, \
	  "if it lasts or recurs, see the kernel's log for the NIC's physical function", "mux, host", \
	  "the NIC is being [reset](../guides/nics.md#resets-and-refused-frames), or was in the last 30 s") \
	TROUBLE(MTU_TOO_SMALL, "mtu-too-small", WARN, PATHS, \
	  "raise the MTU of the link, or lower `mtu` in the node's configuration to it", "mux, host", \
	  "the uplink refused frames in the last minute, and its MTU is below `mtu`") \
	TROUBLE(LONG_FRAMES_LOST, "long-frames-lost", WARN, PATHS, \
	  "change the setting that the message names. If the gateway only ignores long pings, set `uplink.proof` to false", \
	  "mux, host", "the [proof of the uplink](../guides/nics.md#check-the-uplink) has failed") \
	TROUBLE(NETWORK_CHANGED, "network-changed", WARN, OTHERS, \
	  "tell the machine's network tools to leave it alone: docs/guides/other-software.md", "mux, host", \
	  "the node has [restored its network configuration](../guides/other-software.md)") \
	TROUBLE(VIP_OVERLAP, "vip-overlap", WARN, ADDRESSES, \
	  "remove the address from that server once the VIP serves its ports and nothing else uses it, or give the VIP " \
	  "another address", "mux", \
	  "its machine [has a VIP's address](../guides/other-software.md#a-vip-on-an-address-of-a-server), too. Up to 8 " \
	  "VIPs") \
	TROUBLE(FOREIGN_MEMBER, "foreign-member", WARN, ADDRESSES, \
	  "find the machine with that MAC. If it belongs to another site, give the sites different `networks.prefixes`", \
	  "mux, host", \
	  "in the last minute it has dropped frames of a machine that [poses as a member](../guides/networks.md#the-" \
	  "border-on-a-segment)") \
	TROUBLE(FAMILY_UNTESTED, "family-untested", WARN, ROUTES, \
	  "give the muxes an address of that family: docs/guides/maintenance.md", "mux", \
	  "VMs use a family that no mux has") \
	FINDING(NEXT_HOP_DOWN, "next-hop-down", WARN, VIPS, \
	  "start the VM that has this address, or change the route with `anantactl network apply`") \
	FINDING(RESOLVER_DOWN, "resolver-down", WARN, OTHERS, \
	  "read `journalctl -u ananta-resolver` on that machine, or take it out with `anantactl resolver disable`") \
	TROUBLE(NO_FLOW_CACHE, "no-flow-cache", WARN, OTHERS, \
	  "give the program more memory or a newer kernel, and restart it; or set `uplink.cache_entries` to 0", \
	  "mux, host", \
	  "the kernel has refused the [flow cache](../internals/flow-cache.md) of its shared uplink, so forwarding takes " \
	  "more CPU time") \
	TROUBLE(NO_XDP, "no-xdp", WARN, OTHERS, \
	  "remove the cause, or take `uplink.xdp` out of the mux's configuration: docs/guides/xdp.md", "mux", \
	  "it has `uplink.xdp`, but [cannot use XDP](../guides/xdp.md#when-the-mux-falls-back-to-tc), so its tc filter " \
	  "carries the packets") \
	TROUBLE(STATE_DIR_FULL, "state-dir-full", WARN, HOSTS, \
	  "make room in the file system of the agent's `state_dir`, which is usually /run", "host", \
	  "its `state_dir` has no room for more flows") \
	TROUBLE(FLOWS_REFUSED, "flows-refused", WARN, HOSTS, \
	  "raise the limit that the cause names, or add backends on other hosts", "host", \
	  "its [flow table](flows.md#when-the-table-fills) has refused new flows in the last minute") \
	TROUBLE(USAGE_NOT_SAVED, "usage-not-saved", WARN, HOSTS, \
	  "make room in the agent's `state_dir` and in its `tls` directory", "host", \
	  "it cannot write a file of its [usage meters](../guides/billing.md), so a crash or a power cut may lose traffic") \
	TROUBLE(MUX_BEHIND, "mux-behind", WARN, MUXES, \
	  "if it lasts, check the mux's log and load, and the leader's with `anantactl cluster status --verbose`", "mux", \
	  "it lacks changes that are more than 3 s old. The leader reports this one, and raises no event for it") \
	FINDING(MUX_OVERLOADED, "mux-overloaded", WARN, MUXES, \
	  "find the busiest VIPs, give the mux more workers, or add muxes") \
	FINDING(VIP_AWAY, "vip-away", WARN, VIPS, "when the flood is over: `anantactl vip restore`") \
	FINDING(POOL_FULL, "pool-full", WARN, VIPS, "add addresses with `anantactl pool set`, or delete VIPs") \
	FINDING(PREFIX_FULL, "prefix-nearly-full", WARN, HOSTS, \
	  "add a prefix with `anantactl host prefix add`, or free the addresses of old VMs with `anantactl vm delete`") \
	TROUBLE(VM_NOT_ATTACHED, "vm-not-attached", WARN, HOSTS, \
	  "correct the VM's definition in its orchestrator, or remove the cause of the refusal", "host", \
	  "a VM of [an orchestrator's list](vm-list.md) cannot be attached as it is listed") \
	FINDING(SEGMENT_PARTED, "segment-parted", WARN, MUXES, \
	  "let UDP port 7405 pass between the muxes, and check the switch for port isolation") \
	TROUBLE(INTERFACE_UNUSABLE, "interface-unusable", WARN, OTHERS, \
	  "bring the interface up, or limit the pool to the `muxes` that have it and set `serve: holder` in its VIPs: " \
	  "docs/guides/interfaces.md", "mux, host", \
	  "it cannot use an interface on which a pool is announced. A mux does not answer there, and a host's replies " \
	  "take another way") \
	TROUBLE(MLD_FAILED, "mld-failed", WARN, MUXES, \
	  "switch MLD snooping off on the segment, or announce some IPv6 addresses by BGP", "mux, host", \
	  "it has not joined the multicast group of an IPv6 segment VIP, or of a DIP with `proxy_arp`. A switch with MLD " \
	  "snooping requires that") \
	FINDING(MUX_UNUSED, "mux-unused", WARN, ECMP, \
	  "make the routers spread traffic over all routes of a VIP (ECMP, BGP multipath)") \
	FINDING(ISSUER_OUTGOING, "issuer-outgoing", WARN, CERTIFICATES, "run `anantactl pki rotate`") \
	FINDING(CLOCK_DIFFERS, "clock-differs", WARN, CLOCKS, "run chrony or systemd-timesyncd on all machines") \
	FINDING(CERTIFICATE_ENDS, "certificate-ends", WARN, CERTIFICATES, "issue a new one with `anantactl pki issue`")
// clang-format on
