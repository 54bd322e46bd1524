#include "common/model/fields.h"

#include <string.h>

#include "common/model/field_rows.h"
#include "common/model/lease.h"
#include "common/model/limits.h"
#include "common/model/settings.h"
#include "common/model/vip.h"

#define DAY_S 86400u

bool field_was_given(const struct record *record, uint64_t given, const char *name)
{
	for (uint32_t i = 0; i < record->n_fields; i++)
		if (record->fields[i].name != NULL && strcmp(record->fields[i].name, name) == 0)
			return (given >> i & 1) != 0;
	return false;
}

// ---- limits ----

static const struct field vip_limits_fields[] = {
	{ "pps", NUMBER(vip_limits, pps), 1, LIMIT_VIP_PPS, 0, "packets/s", "200000",
	  "packets that each mux lets in; more are dropped (`drop_over_vip_pps`)", "0.1.0" },
	{ "bps", NUMBER(vip_limits, bps), LIMIT_VIP_BPS_MIN, LIMIT_VIP_BPS, 0, "bit/s", "1000000000",
	  "the same in bits, from the IP header on (`drop_over_vip_bps`)", "0.1.0" },
	{ "syn_per_s", NUMBER(vip_limits, syn_per_s), 1, LIMIT_VIP_PPS, 0, "connections/s", "5000",
	  "new TCP connections that each mux lets in (`drop_over_vip_syn`)", "0.1.0" },
	{ "burst_ms", NUMBER(vip_limits, burst_ms), 1, LIMIT_BURST_MS, BURST_DEFAULT_MS, "ms", "200",
	  "what was not used for so long may come at once", "0.1.0" },
};
const struct record vip_limits_record = { "limits", RECORD(vip_limits_fields) };

// ---- ports for outbound connections ----

static const struct field snat_policy_fields[] = {
	{ "range_size", NUMBER(snat_policy, range_size), SNAT_UNIT_PORTS, SNAT_RANGE_PORTS_MAX, 8, "ports", "64",
	  "ports of one lease: a power of two", "0.1.0" },
	{ "first_port", NUMBER(snat_policy, first_port), 1024, 65536 - SNAT_UNIT_PORTS, 1024, NULL, "2048",
	  "the lowest port that is leased: a multiple of `range_size`", "0.1.0" },
	{ "max_ports_per_dip", NUMBER(snat_policy, max_ports_per_dip), SNAT_UNIT_PORTS, 65536, 16384, "ports", "4096",
	  "what one DIP may hold of this VIP: at least `range_size`", "0.1.0" },
	{ "idle_s", NUMBER(snat_policy, idle_s), 1, DAY_S, 120, "s", "60",
	  "an agent returns a range that had no flow for so long", "0.1.0" },
	{ "prealloc_ports", NUMBER(snat_policy, prealloc_ports), 0, 65536, 160, "ports", "320",
	  "what a DIP is leased before it asks, and keeps when idle: at most `max_ports_per_dip`", "0.1.0",
	  .otherwise = "160 to 1024, by the number of DIPs" },
	{ .type = FIELD_FLAG, AT(snat_policy, prealloc_grows) },
};

// Nobody set prealloc_ports: there is as much of the default as the other fields leave room for, and more while there is plenty.
static int complete_snat(void *object, uint64_t given, struct error *err)
{
	struct snat_policy *p = object;
	p->prealloc_grows = !field_was_given(&snat_policy_record, given, "prealloc_ports");
	if (p->prealloc_grows && p->prealloc_ports > p->max_ports_per_dip)
		p->prealloc_ports = p->max_ports_per_dip;
	if (p->prealloc_grows && p->prealloc_ports > 65536u - p->first_port)
		p->prealloc_ports = 65536u - p->first_port;
	return 0;
}
const struct record snat_policy_record = { "a SNAT policy", RECORD(snat_policy_fields), complete_snat };

// ---- probes ----

const struct field_word probe_type_words[] = {
	{ "tcp", PROBE_TCP },     { "http", PROBE_HTTP },
	{ "udp", PROBE_UDP },     { "dns", PROBE_DNS },
	{ "ntp", PROBE_NTP },     { "tls", PROBE_TLS },
	{ "https", PROBE_HTTPS }, { "grpc", PROBE_GRPC },
	{ "grpcs", PROBE_GRPCS }, { NULL, 0 },
};

static const struct field probe_fields[] = {
	{ "type", .type = FIELD_WORD, AT(probe, type), .most = PROBE_GRPCS, .words = probe_type_words, .is_required = true,
	  .is_closed = true, .example = "\"http\"", .since = "0.1.0",
	  .text = "`tcp`: the port accepts a connection; `http`: GET is answered with an expected status. Since 0.2.0: "
	          "`udp`: a datagram is answered; `dns`: a query is answered; `ntp`: the server tells the time; `tls`: a "
	          "handshake completes; `https`: as `http`, over TLS; `grpc`: the health check says SERVING; `grpcs`: the "
	          "same over TLS" },
	{ "port", NUMBER(probe, port), 1, UINT16_MAX, 0, NULL, "8080",
	  "on the DIP; required for a probe over TCP of an endpoint that is not TCP, and where the endpoint has no single "
	  "port",
	  "0.1.0", .otherwise = "the DIP's port of the endpoint" },
	{ "path", .type = FIELD_TEXT, AT(probe, path), .example = "\"/health\"", .since = "0.1.0",
	  .text = "of `http` and `https`: what GET asks for; begins with `/`", .otherwise = "`/`" },
	{ "expect", .type = FIELD_RANGE, AT(probe, expect_min), 100, 599, 200, NULL, "\"200-299\"",
	  "of `http` and `https`: a status that means success, or a range of them", "0.1.0", .otherwise = "`200-399`" },
	{ NUMBER(probe, expect_max), .standard = 399 },
	{ "interval_ms", NUMBER(probe, interval_ms), 100, 3600000, 2000, "ms", "1000", "from one probe to the next",
	  "0.1.0" },
	{ "timeout_ms", NUMBER(probe, timeout_ms), 1, 3600000, 1000, "ms", "500",
	  "a probe without an answer for so long has failed: at most `interval_ms`, which is the default where it is "
	  "shorter",
	  "0.1.0" },
	{ "up", NUMBER(probe, up), 1, 100, 2, "probes", "2", "so many successes in a row make a DIP healthy", "0.1.0" },
	{ "down", NUMBER(probe, down), 1, 100, 2, "probes", "3", "so many failures in a row make it unhealthy", "0.1.0" },
	{ "send", .type = FIELD_TEXT, AT(probe, send), .is_alternative = true, .example = "\"ping\\\\x00\"",
	  .since = "0.2.0",
	  .text = "of `udp`: the datagram, in printable ASCII with the escapes `\\xNN`, `\\r`, `\\n`, `\\t` and `\\\\`; "
	          "JSON doubles each backslash",
	  .otherwise = "an empty datagram" },
	{ "expect_data", .type = FIELD_TEXT, AT(probe, expect_data), .is_alternative = true, .example = "\"pong\"",
	  .since = "0.2.0", .text = "of `udp`: bytes that the answer must contain, written like `send`",
	  .otherwise = "any answer" },
	{ "name", .type = FIELD_TEXT, AT(probe, name), .is_alternative = true, .example = "\"www.example.com\"",
	  .since = "0.2.0",
	  .text = "of `dns`: the name whose A record is asked for; without it any answer counts, also a refusal. Of `tls`, "
	          "`https`, `grpc` and `grpcs`: the server's name (SNI, Host, `:authority`). Since 0.3.0 also of `http`" },
	{ "service", .type = FIELD_TEXT, AT(probe, service), .is_alternative = true, .example = "\"shop.Cart\"",
	  .since = "0.2.0", .text = "of `grpc` and `grpcs`: the service whose health is asked for",
	  .otherwise = "the server as a whole" },
};

static int complete_probe(void *object, uint64_t given, struct error *err)
{
	static const char *const of_http[] = { "path", "expect" };
	struct probe *p = object;
	const bool is_http = p->type == PROBE_HTTP || p->type == PROBE_HTTPS;
	for (int i = 0; !is_http && i < 2; i++)
		if (field_was_given(&probe_record, given, of_http[i]))
			return error_set(err, ERR_INVALID, "%s: belongs to probes of type \"http\" or \"https\"", of_http[i]);
	if (is_http && !field_was_given(&probe_record, given, "path"))
		p->path[0] = '/';
	if (!field_was_given(&probe_record, given, "timeout_ms") && p->timeout_ms > p->interval_ms)
		p->timeout_ms = p->interval_ms;
	return 0;
}
const struct record probe_record = { "a probe", RECORD(probe_fields), complete_probe };

// ---- endpoints ----

const struct field_word protocol_words[] = { { "tcp", 6 }, { "udp", 17 }, { "any", 255 }, { NULL, 0 } };

static const struct field prefix_fields[] = {
	{ .type = FIELD_ADDR, AS("address", ip_prefix, addr), .is_required = true },
	{ NUMBER(ip_prefix, bits), 0, 128, .is_closed = true },
};
const struct record prefix_record = { "a prefix", RECORD(prefix_fields) };

static const char no_port[] = "of protocol `any`";
static const char any_has_no_port[] = "required, unless the endpoint has `ports` or the protocol `any`";

static const struct field endpoint_dip_fields[] = {
	{ "dip", .type = FIELD_ADDR, AT(endpoint_dip, dip), .is_required = true, .example = "\"10.1.1.11\"",
	  .since = "0.1.0", .text = "the VM's address, of the VIP's family" },
	{ "port", NUMBER(endpoint_dip, port), 1, UINT16_MAX, 0, NULL, "8080", "the VM's port", "0.1.0",
	  .zero = "with `ports`, or of protocol `any`", .otherwise = any_has_no_port },
	{ "weight", NUMBER(endpoint_dip, weight), 1, LIMIT_WEIGHT, 1, NULL, "2",
	  "share of new connections, relative to the other DIPs", "0.1.0" },
};
const struct record endpoint_dip_record = { "a DIP", RECORD(endpoint_dip_fields) };

static const struct field_word affinities[] = { { "none", AFFINITY_NONE }, { "client", AFFINITY_CLIENT }, { NULL, 0 } };

static const struct field_word all_ports[] = { { "all", 0 }, { NULL, 0 } };

static bool has_range(const void *endpoint)
{
	return ((const struct endpoint *)endpoint)->last_port != 0;
}

_Static_assert(offsetof(struct endpoint, last_port) == offsetof(struct endpoint, port) + 2, "the ends of a range");

static const struct field endpoint_fields[] = {
	{ "name", .type = FIELD_NAME, AT(endpoint, name), .is_required = true, .example = "\"web\"", .since = "0.1.0",
	  .text = "unique in the VIP" },
	{ "protocol", .type = FIELD_WORD, AT(endpoint, protocol), .words = protocol_words, .is_required = true,
	  .example = "\"tcp\"", .since = "0.1.0", .text = "`any`: all protocols but TCP, UDP, ICMP and IP-in-IP" },
	{ "port", NUMBER(endpoint, port), 1, UINT16_MAX, 0, NULL, "443", "the VIP's port", "0.1.0", .zero = no_port,
	  .otherwise = any_has_no_port, .is_replaced = has_range },
	{ "ports", .type = FIELD_RANGE, AS(NULL, endpoint, port), 1, UINT16_MAX, 0, "port", "\"5000-5999\"",
	  "instead of `port`: a range of the VIP's ports, or `all`. The DIPs get the port that the client asked for",
	  "0.2.0", .words = all_ports, .is_alternative = true },
	{ NUMBER(endpoint, last_port) },
	{ "dips", LIST(FIELD_LIST, endpoint, dips), 0, LIMIT_DIPS_PER_ENDPOINT, .unit = "DIP",
	  .record = &endpoint_dip_record, .is_required = true,
	  .text = "the VMs that serve it. With none (since 0.2.0) new connections are refused", .since = "0.1.0" },
	{ "affinity", .type = FIELD_WORD, AT(endpoint, affinity), .words = affinities, .example = "\"client\"",
	  .since = "0.2.0",
	  .text = "`client`: all connections of one client address go to one DIP, also those to other endpoints of the VIP "
	          "that have it and the same DIPs" },
	{ "slow_start_s", NUMBER(endpoint, slow_start_s), 1, DAY_S, 0, "s", "60",
	  "a DIP that is added or recovers begins with a fifth of its weight, and has all of it after so long", "0.2.0" },
	{ "passive_health", .type = FIELD_NOT, AT(endpoint, ignores_refusals), .example = "false", .since = "0.2.0",
	  .text = "of one `udp` port without a probe: a DIP that answers three clients with \"port unreachable\" gets no "
	          "new ones for 30 s" },
	{ "eject_after", NUMBER(endpoint, eject_after), 3, 100, 0, "connections", "5",
	  "passive health for one `tcp` port without a probe: a DIP that refuses or ignores this many connections in a row "
	  "gets no new ones for 30 s",
	  "0.3.0" },
	{ "follow_answers", .type = FIELD_NOT, AT(endpoint, answers_from_one_port), .example = "false", .since = "0.2.0",
	  .text = "of one `udp` port: a server's first answer may come from another port (TFTP); the client gets it from "
	          "the endpoint's" },
	{ "probe", .type = FIELD_BLOCK, AT(endpoint, probe), .record = &probe_record, .since = "0.1.0",
	  .text = "how agents find out whether a DIP serves; without it each is taken for healthy" },
	{ "allow", LIST_AS("allow", FIELD_ALLOW, endpoint, access), 0, LIMIT_ACCESS_RULES_PER_VIP, .unit = "prefix",
	  .record = &prefix_record, .example = "[\"192.0.2.0/24\"]", .since = "0.1.0",
	  .text = "sources that are answered; the longest prefix of both lists decides" },
	{ "deny", LIST_AS("deny", FIELD_DENY, endpoint, access), 0, LIMIT_ACCESS_RULES_PER_VIP, .unit = "prefix",
	  .record = &prefix_record, .example = "[\"192.0.2.66/32\"]", .since = "0.1.0",
	  .text = "sources that are not; what is in neither list is let in only where `allow` is empty" },
};

static int complete_endpoint(void *object, uint64_t given, struct error *err)
{
	if (field_was_given(&endpoint_record, given, "port") && field_was_given(&endpoint_record, given, "ports"))
		return error_set(err, ERR_INVALID, "ports: cannot stand beside \"port\"");
	return 0;
}
const struct record endpoint_record = { "an endpoint", RECORD(endpoint_fields), complete_endpoint };

// ---- the whole address ----

static const struct field vip_vm_fields[] = {
	{ "dip", .type = FIELD_ADDR, AT(vip_vm, dip), .is_required = true, .example = "\"10.1.1.11\"", .since = "0.2.0",
	  .text = "the VM's address, of the VIP's family" },
	{ "as_is", .type = FIELD_FLAG, AT(vip_vm, as_is), .example = "true", .since = "0.2.0",
	  .text = "the VM has the VIP on its interface and may send from it; nothing is rewritten" },
	{ "prefix_length", NUMBER(vip_vm, prefix_bits), VM_PREFIX_BITS_MIN, VM_PREFIX_BITS_MAX, 0, "bits", "64",
	  "of IPv6, with `as_is`: the VM has the whole prefix. `\"vip\": \"2001:db8:f:50::/64\"` says the same", "0.2.0",
	  .is_alternative = true },
	{ "direct", .type = FIELD_FLAG, AT(vip_vm, is_direct), .example = "true", .since = "0.2.0",
	  .text = "the VM's host announces the VIP by BGP, and no mux does" },
	{ "allow", LIST_AS("allow", FIELD_ALLOW, vip_vm, access), 0, LIMIT_ACCESS_RULES_PER_VIP, .unit = "prefix",
	  .record = &prefix_record, .example = "[\"192.0.2.0/24\"]", .since = "0.2.0",
	  .text = "as of an endpoint, but for each packet: also for replies to the VM's own connections" },
	{ "deny", LIST_AS("deny", FIELD_DENY, vip_vm, access), 0, LIMIT_ACCESS_RULES_PER_VIP, .unit = "prefix",
	  .record = &prefix_record, .example = "[\"192.0.2.66/32\"]", .since = "0.2.0", .text = "likewise" },
};
const struct record vip_vm_record = { "a VM", RECORD(vip_vm_fields) };

// ---- VIPs ----

const struct field_word overload_policy_words[] = {
	{ "police", OVERLOAD_POLICE }, { "divert", OVERLOAD_DIVERT }, { "blackhole", OVERLOAD_BLACKHOLE }, { NULL, 0 }
};
static const struct field_word when_all_down[] = { { "send", false }, { "refuse", true }, { NULL, 0 } };
static const struct field_word when_no_endpoint[] = { { "drop", false }, { "refuse", true }, { NULL, 0 } };

static const struct field vip_fields[] = {
	{ "vip", .type = FIELD_ADDR, AT(vip_config, vip), .is_required = true, .example = "\"203.0.113.10\"",
	  .since = "0.1.0", .text = "the address that muxes announce" },
	{ "tenant", .type = FIELD_NAME, AT(vip_config, tenant), .is_required = true, .example = "\"shop\"",
	  .since = "0.1.0", .text = "whose VIP it is; another tenant's document cannot replace it" },
	{ "drain_s", NUMBER(vip_config, drain_s), 1, LIMIT_DRAIN_S, DRAIN_DEFAULT_S, "s", "600",
	  "how long connections of DIPs that were removed or drained are still found", "0.1.0" },
	{ "when_all_down", .type = FIELD_WORD, AT(vip_config, refuses_when_down), .words = when_all_down, .is_shown = true,
	  .example = "\"refuse\"", .since = "0.1.0",
	  .text = "new connections to an endpoint without a DIP that is fit for them: `send` them to those that are there, "
	          "or `refuse` them" },
	{ "when_no_endpoint", .type = FIELD_WORD, AT(vip_config, refuses_other_ports), .words = when_no_endpoint,
	  .example = "\"refuse\"", .since = "0.2.0",
	  .text = "new connections to a port or protocol without an endpoint: `drop` them in silence, or `refuse` them" },
	{ "tcp_s", NUMBER(vip_config, idle_tcp_s), LIMIT_IDLE_MIN_S, LIMIT_IDLE_S, 0, "s", "600",
	  "agents forget an established TCP connection after so long without a packet", "0.1.0", .group = "idle",
	  .otherwise = "7440" },
	{ "udp_s", NUMBER(vip_config, idle_udp_s), LIMIT_IDLE_MIN_S, LIMIT_IDLE_S, 0, "s", "60",
	  "the same for UDP and other protocols without connections", "0.1.0", .group = "idle", .otherwise = "300" },
	{ "reset", .type = FIELD_FLAG, AT(vip_config, idle_resets), .group = "idle", .example = "true", .since = "0.1.0",
	  .text = "both ends of such a TCP connection get a RST" },
	{ "weight", NUMBER(vip_config, weight), 1, LIMIT_VIP_WEIGHT, 0, NULL, "20",
	  "the VIP's part of an overloaded mux, relative to other VIPs", "0.1.0",
	  .otherwise = "the most DIPs with a running VM in one of its lists" },
	{ "on_overload", .type = FIELD_WORD, AT(vip_config, on_overload), .words = overload_policy_words,
	  .most = OVERLOAD_BLACKHOLE, .is_closed = true, .example = "\"divert\"", .since = "0.1.0",
	  .text = "a VIP that keeps muxes overloaded: `police` keeps it to its share, `divert` has routers send its "
	          "packets to be "
	          "scrubbed, `blackhole` withdraws it for a while" },
	{ "limits", .type = FIELD_BLOCK, AT(vip_config, limits), .record = &vip_limits_record, .since = "0.1.0",
	  .text = "what each mux lets in at most" },
	{ "fastpath", .type = FIELD_NOT, AT(vip_config, avoids_fastpath), .example = "false", .since = "0.1.0",
	  .text = "`false`: its connections go through muxes also inside the data centre" },
	{ "endpoints", LIST(FIELD_LIST, vip_config, endpoints), 1, LIMIT_ENDPOINTS_PER_VIP, .unit = "endpoint",
	  .record = &endpoint_record, .since = "0.1.0",
	  .text = "what is load balanced; may be left out where there is `snat` or `vm`" },
	{ "dips", LIST(FIELD_ADDRS, vip_config, snat_dips), 1, LIMIT_SNAT_DIPS_PER_VIP, .unit = "DIP", .group = "snat",
	  .is_required = true, .example = "[\"10.1.1.11\"]", .since = "0.1.0",
	  .text = "the VMs whose outbound connections leave with the VIP" },
	{ "snat", .type = FIELD_BLOCK, AT(vip_config, snat), .record = &snat_policy_record, .since = "0.1.0",
	  .text = "how the VIP's ports are leased to them" },
	{ "vm", .type = FIELD_BLOCK, AT(vip_config, vm), .record = &vip_vm_record, .is_alternative = true, .since = "0.2.0",
	  .text = "instead of `snat`: the VM that has the whole address, but for the ports of endpoints" },
};

static int complete_vip(void *object, uint64_t given, struct error *err)
{
	const struct vip_config *vip = object;
	if (field_was_given(&vip_record, given, "limits") && !vip_limits_are_set(&vip->limits))
		return error_set(err, ERR_INVALID, "limits: must hold a limit, such as pps");
	return 0;
}
const struct record vip_record = { "a VIP", RECORD(vip_fields), complete_vip };

// ---- settings of the cluster ----

#define PREFIXES(prefixes, limit)                                                                             \
	LIST(FIELD_ARRAY, cluster_settings, prefixes), .most = limit, .unit = "prefix", .record = &prefix_record, \
												   .is_shown = true

static const struct field_word walls[] = {
	{ "default", WALL_DEFAULT }, { "closed", WALL_CLOSED }, { "open", WALL_OPEN }, { NULL, 0 }
};
static const struct field_word hashes6[] = {
	{ "default", HASH6_DEFAULT }, { "keyed", HASH6_KEYED }, { "plain", HASH6_PLAIN }, { NULL, 0 }
};
static const struct field_word ownerships[] = {
	{ "default", OWNERSHIP_DEFAULT }, { "enforced", OWNERSHIP_ENFORCED }, { "open", OWNERSHIP_OPEN }, { NULL, 0 }
};
static const char wall_default[] = "`default`: closed, but open in a cluster that began with 0.1.0";

static const struct field open_service_fields[] = {
	TRAFFIC_ROWS(open_service, traffic, "the machines that offer it", true),
};
static const struct record open_service_record = { "an open service", RECORD(open_service_fields) };

static const struct field settings_fields[] = {
	{ "never", PREFIXES(no_snat, LIMIT_NO_SNAT_PREFIXES), .group = "snat", .example = "[\"10.0.0.0/8\"]",
	  .since = "0.1.0", .text = "destinations that VMs reach with their own address; `[]`: none",
	  .otherwise = "RFC 1918, RFC 6598 and link-local prefixes" },
	{ "quarantine_s", NUMBER(cluster_settings, snat_quarantine_s), 0, DAY_S, 60, "s", "120",
	  "from the end of a lease until its range may be granted again", "0.1.0", .group = "snat" },
	{ "log_s", NUMBER(cluster_settings, snat_log_s), 0, 366 * DAY_S, 7 * DAY_S, "s", "2592000",
	  "how long the log remembers leases that have ended", "0.1.0", .group = "snat" },
	{ "gone_s", NUMBER(cluster_settings, snat_gone_s), 0, 366 * DAY_S, DAY_S, "s", "3600",
	  "a host that is not connected for so long loses its leases; 0: never", "0.1.0", .group = "snat" },
	{ "dip_requests_per_s", NUMBER(cluster_settings, snat_dip_requests_per_s), 1, 10000, 20, "requests/s", "50",
	  "requests of one DIP that are served; others wait", "0.1.0", .group = "snat" },
	{ "host_gone_ms", NUMBER(cluster_settings, host_gone_ms), 500, 3600000, 2000, "ms", "5000",
	  "a host whose agent is not connected for so long gets no new connections", "0.1.0", .group = "health",
	  .zero = "never" },
	{ "host_dead_s", NUMBER(cluster_settings, host_dead_s), 5, 3600, 15, "s", "30",
	  "the connections of a host that neither managers nor muxes reach for so long are given up: their clients get a "
	  "RST",
	  "0.2.0", .group = "health", .zero = "never" },
	{ "fail_static_percent", NUMBER(cluster_settings, fail_static_percent), 1, 100, 50, "%", "30",
	  "when more than this share of all hosts is not connected, the managers are cut off, and no host is taken for "
	  "gone",
	  "0.1.0", .group = "health" },
	{ "withdraw_percent", NUMBER(cluster_settings, mux_withdraw_percent), 0, 100, 50, "%", "25",
	  "the largest share of all muxes that managers take out of service at a time", "0.1.0", .group = "mux" },
	{ "restore_s", NUMBER(cluster_settings, overload_restore_s), 1, DAY_S, 60, "s", "300",
	  "a VIP that was taken away from overloaded muxes comes back after so long, the first time", "0.1.0",
	  .group = "overload" },
	{ "enabled", .type = FIELD_FLAG, AS(NULL, cluster_settings, fastpath_is_on), .standard = true, .group = "fastpath",
	  .is_shown = true, .example = "false", .since = "0.1.0",
	  .text = "`false`: every packet to a VIP goes through a mux" },
	{ "prefixes", PREFIXES(fastpath, LIMIT_FASTPATH_PREFIXES), .group = "fastpath", .example = "[\"203.0.113.0/24\"]",
	  .since = "0.1.0", .text = "VIPs that may leave the muxes, as sources and destinations", .otherwise = "none" },
	{ "rotate_s", NUMBER(cluster_settings, keys_rotate_s), 60, 366 * DAY_S, DAY_S, "s", "3600",
	  "how often the cluster's keys are replaced", "0.1.0", .group = "keys", .zero = "never" },
	{ "infrastructure", .type = FIELD_WORD, AT(cluster_settings, infrastructure), .words = walls, .group = "walls",
	  .example = "\"closed\"", .since = "0.2.0", .otherwise = wall_default,
	  .text = "`closed`: VMs cannot begin connections to managers, muxes, hosts and their host's gateways" },
	{ "prefixes", LIST(FIELD_ARRAY, cluster_settings, closed), .most = LIMIT_CLOSED_PREFIXES, .unit = "prefix",
	  .record = &prefix_record, .group = "walls", .example = "[\"10.0.0.0/16\"]", .since = "0.2.0",
	  .text = "further addresses that count as infrastructure", .otherwise = "none" },
	{ "open", LIST(FIELD_ARRAY, cluster_settings, open), .most = LIMIT_OPEN_SERVICES, .unit = "service",
	  .record = &open_service_record, .group = "walls", .since = "0.2.0",
	  .text = "services of a closed infrastructure that VMs may use", .otherwise = "none" },
	{ "dips", .type = FIELD_WORD, AT(cluster_settings, dip_access), .words = walls, .group = "walls",
	  .example = "\"closed\"", .since = "0.2.0", .otherwise = wall_default,
	  .text = "`closed`: an endpoint's `allow` and `deny` also hold for packets that are sent to its DIPs directly" },
	{ "link_local", .type = FIELD_WORD, AT(cluster_settings, link_local), .words = walls, .group = "walls",
	  .example = "\"closed\"", .since = "0.3.0", .otherwise = "`default`: open",
	  .text = "`closed`: VMs cannot begin connections to 169.254.0.0/16, except to the services in `open`" },
	{ "egress_pps", NUMBER(cluster_settings, egress_pps), 1, LIMIT_EGRESS_PPS, 0, "packets/s", "500000",
	  "what a DIP may send, unless it has a limit of its own (`drop_over_dip_pps`)", "0.2.0", .group = "walls" },
	{ "egress_bps", NUMBER(cluster_settings, egress_bps), LIMIT_EGRESS_BPS_MIN, LIMIT_EGRESS_BPS, 0, "bit/s",
	  "2000000000", "the same in bits, from the IP header on (`drop_over_dip_bps`)", "0.2.0", .group = "walls" },
	{ "enabled", .type = FIELD_NOT, AT(cluster_settings, dhcp_is_off), .group = "dhcp", .example = "false",
	  .since = "0.2.0", .text = "`false`: agents do not answer their VMs' DHCP and DHCPv6 requests" },
	{ "ownership", .type = FIELD_WORD, AT(cluster_settings, ownership), .words = ownerships, .group = "security",
	  .example = "\"enforced\"", .since = "0.2.0",
	  .otherwise = "`default`: enforced, but open in a cluster that began before schema 4",
	  .text = "`enforced`: a host attaches only the DIPs of its grant, keeps its address, and signs with a key of its "
	          "own" },
	{ "ip6_hash", .type = FIELD_WORD, AT(cluster_settings, ip6_hash), .words = hashes6, .group = "security",
	  .example = "\"keyed\"", .since = "0.2.0",
	  .otherwise = "`default`: keyed, but plain in a cluster that began before schema 4",
	  .text = "`keyed`: no client can choose IPv6 addresses that meet at one DIP; changes only while there is no IPv6 "
	          "VIP" },
	{ "prefixes", LIST(FIELD_ARRAY, cluster_settings, host_prefixes), .most = LIMIT_HOST_PREFIXES, .unit = "prefix",
	  .record = &prefix_record, .group = "hosts", .example = "[\"10.0.0.0/24\"]", .since = "0.3.0",
	  .text = "networks that hold only hosts, muxes and routers; agents are not told of each host in them",
	  .otherwise = "none" },
	{ UNKNOWN(cluster_settings) },
};
const struct record settings_record = { "settings", RECORD(settings_fields) };
