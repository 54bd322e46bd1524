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
		if (record->fields[i].name != nullptr && strcmp(record->fields[i].name, name) == 0)
			return (given >> i & 1) != 0;
	return false;
}

// ---- limits ----

// What a null means in fields that restrict something.
static const char no_limit[] = "no limit applies; if that is intended, omit it";
static const char none_denied[] = "no source is denied; if that is intended, omit it or write []";
static const char stays[] = "the setting stays as it is; omit it, or write \"default\" to reset it";

static const struct field vip_limits_fields[] = {
	{ "pps", NUMBER(vip_limits, pps), 1, LIMIT_VIP_PPS, 0, "packets/s", "200000",
	  "the maximum packet rate (`drop_over_vip_pps`)", .if_null = no_limit },
	{ "bps", NUMBER(vip_limits, bps), LIMIT_VIP_BPS_MIN, LIMIT_VIP_BPS, 0, "bit/s", "1000000000",
	  "the maximum bit rate, counted from the IP header (`drop_over_vip_bps`)", .if_null = no_limit },
	{ "syn_per_s", NUMBER(vip_limits, syn_per_s), 1, LIMIT_VIP_PPS, 0, "connections/s", "5000",
	  "the maximum rate of new TCP connections (`drop_over_vip_syn`)", .if_null = no_limit },
	{ "burst_ms", NUMBER(vip_limits, burst_ms), 1, LIMIT_BURST_MS, BURST_DEFAULT_MS, "ms", "200",
	  "the burst size, as time at the full rate" },
};
const struct record vip_limits_record = { "limits", RECORD(vip_limits_fields) };

// ---- ports for outbound connections ----

static const struct field snat_policy_fields[] = {
	{ "range_size", NUMBER(snat_policy, range_size), SNAT_UNIT_PORTS, SNAT_RANGE_PORTS_MAX, 8, "ports", "64",
	  "ports of one lease: a power of two" },
	{ "first_port", NUMBER(snat_policy, first_port), 1024, 65536 - SNAT_UNIT_PORTS, 1024, nullptr, "2048",
	  "the lowest port that is leased: a multiple of `range_size`" },
	{ "max_ports_per_dip", NUMBER(snat_policy, max_ports_per_dip), SNAT_UNIT_PORTS, 65536, 16384, "ports", "4096",
	  "the most ports of this VIP that one DIP may lease: at least `range_size`" },
	{ "idle_s", NUMBER(snat_policy, idle_s), 1, DAY_S, 120, "s", "60",
	  "the idle time after which an agent returns a range" },
	{ "prealloc_ports", NUMBER(snat_policy, prealloc_ports), 0, 65536, 160, "ports", "320",
	  "ports that each DIP gets in advance, and keeps while idle: at most `max_ports_per_dip`",
	  .otherwise = "160 to 1024, by the number of DIPs; with `as_is` at most 160" },
	{ .type = FIELD_FLAG, AT(snat_policy, prealloc_grows) },
	{ "as_is", .type = FIELD_FLAG, AT(snat_policy, as_is), .example = "true", .is_alternative = true,
	  .text = "translates only the port, and only of connections that a DIP opens from the VIP itself. Servers may "
	          "be listed" },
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
	{ "tcp", PROBE_TCP },     { "http", PROBE_HTTP }, { "udp", PROBE_UDP },     { "dns", PROBE_DNS },
	{ "ntp", PROBE_NTP },     { "tls", PROBE_TLS },   { "https", PROBE_HTTPS }, { "grpc", PROBE_GRPC },
	{ "grpcs", PROBE_GRPCS }, { "none", PROBE_NONE }, { nullptr, 0 },
};

static const struct field probe_fields[] = {
	{ "type", .type = FIELD_WORD, AT(probe, type), .most = PROBE_GRPCS, .words = probe_type_words, .is_required = true,
	  .is_closed = true, .example = "\"http\"",
	  .text = "the [protocol of the check](../guides/probes.md#types). `probe: none` is short for the type `none`" },
	{ "port", NUMBER(probe, port), 1, UINT16_MAX, 0, nullptr, "8080",
	  "the port to probe. Required if the endpoint has no single port, or if the probe uses TCP and the endpoint does "
	  "not",
	  .otherwise = "the backend's port of the endpoint" },
	{ "path", .type = FIELD_TEXT, AT(probe, path), .example = "\"/health\"", .is_lenient = true,
	  .text = "for `http` and `https`: the path to GET, beginning with `/`", .otherwise = "`/`" },
	{ "expect", .type = FIELD_RANGE, AT(probe, expect_min), 100, 599, 200, nullptr, "\"200-299\"",
	  "for `http` and `https`: the status code, or range of codes, that means success", .otherwise = "`200-399`" },
	{ NUMBER(probe, expect_max), .standard = 399 },
	{ "interval_ms", NUMBER(probe, interval_ms), 100, 3600000, 2000, "ms", "1000", "the time between probes" },
	{ "timeout_ms", NUMBER(probe, timeout_ms), 1, 3600000, PROBE_TIMEOUT_DEFAULT_MS, "ms", "500",
	  "the time to wait for an answer. It cannot exceed `interval_ms`, which also caps the default" },
	{ "up", NUMBER(probe, up), 1, 100, 2, "probes", "2", "consecutive successes that make a backend healthy" },
	{ "down", NUMBER(probe, down), 1, 100, 2, "probes", "3", "consecutive failures that make a backend unhealthy" },
	{ "send", .type = FIELD_TEXT, AT(probe, send), .is_alternative = true, .example = "\"ping\\\\x00\"",
	  .text = "for `udp`: the payload, in printable ASCII with the escapes `\\xNN`, `\\r`, `\\n`, `\\t` and `\\\\`. "
	          "Double each backslash in JSON",
	  .otherwise = "an empty datagram" },
	{ "expect_data", .type = FIELD_TEXT, AT(probe, expect_data), .is_alternative = true, .example = "\"pong\"",
	  .text = "for `udp`: bytes that the answer must contain, written like `send`", .otherwise = "any answer" },
	{ "name", .type = FIELD_TEXT, AT(probe, name), .is_alternative = true, .example = "\"www.example.com\"",
	  .text = "for `dns`: the name to query for an A record. Without it, even a refusal counts as success. For `tls`, "
	          "`https`, `grpc`, `grpcs` and `http`: the server's name (SNI, Host, `:authority`)" },
	{ "service", .type = FIELD_TEXT, AT(probe, service), .is_alternative = true, .example = "\"shop.Cart\"",
	  .text = "for `grpc` and `grpcs`: the service to check", .otherwise = "the server as a whole" },
};

static int complete_probe(void *object, uint64_t given, struct error *err)
{
	static const char *const of_http[] = { "path", "expect" };
	struct probe *p = object;
	if (p->type == PROBE_NONE) {
		*p = (struct probe){};
		return given == 1 ? 0 : error_set(err, ERR_INVALID, "type: is \"none\", so the probe takes no other field");
	}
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

const struct field_word protocol_words[] = { { "tcp", 6 }, { "udp", 17 }, { "any", 255 }, { nullptr, 0 } };

static const struct field prefix_fields[] = {
	{ .type = FIELD_ADDR, AS("address", ip_prefix, addr), .is_required = true },
	{ NUMBER(ip_prefix, bits), 0, 128, .is_closed = true },
};
const struct record prefix_record = { "a prefix", RECORD(prefix_fields) };

static const char no_port[] = "of protocol `any`";

static const struct field_word declined[] = { { "none", 0 }, { nullptr, 0 } };

static bool has_later_priority(const void *dip)
{
	return ((const struct endpoint_dip *)dip)->priority != 0;
}

static const struct field endpoint_dip_fields[] = {
	{ "dip", .type = FIELD_ADDR, AT(endpoint_dip, dip), .is_required = true, .example = "\"10.1.1.11\"",
	  .text = "the backend's address, of the VIP's family, or its name" },
	{ "port", NUMBER(endpoint_dip, port), 1, UINT16_MAX, 0, nullptr, "8080", "the backend's port",
	  .zero = "with `ports`, or of protocol `any`",
	  .otherwise = "required, unless the endpoint has `ports`, `as_is` or the protocol `any`" },
	{ "weight", NUMBER(endpoint_dip, weight), 1, LIMIT_WEIGHT, 1, nullptr, "2",
	  "share of new connections, relative to the other backends" },
	{ "priority", NUMBER(endpoint_dip, priority), 1, LIMIT_PRIORITY, 0, nullptr, "3",
	  "the lowest [priority](../guides/endpoints.md#backups) with enough eligible backends gets the new "
	  "connections",
	  .otherwise = "1", .is_alternative = true, .feature = FEATURE_PRIORITIES },
	{ "backup", .type = FIELD_FLAG, AT(endpoint_dip, is_backup), .example = "true", .is_alternative = true,
	  .text = "short for `priority: 2`", .is_replaced = has_later_priority },
	{ "probe", NUMBER(endpoint_dip, own_probe), 1, LIMIT_OWN_PROBES, .record = &probe_record, .words = declined,
	  .example = "{\"type\": \"tcp\"}", .text = "its own health check, written like the endpoint's",
	  .otherwise = "the endpoint's", .is_alternative = true, .feature = FEATURE_PRIORITIES },
};

static int complete_endpoint_dip(void *object, uint64_t given, struct error *err)
{
	const struct endpoint_dip *d = object;
	if (d->priority != 0 && field_was_given(&endpoint_dip_record, given, "backup") &&
	    d->is_backup != (d->priority == 2))
		return error_set(err, ERR_INVALID,
		                 "priority: contradicts \"backup\", which means priority 2; remove one of them");
	return 0;
}
const struct record endpoint_dip_record = { "a DIP", RECORD(endpoint_dip_fields), complete_endpoint_dip };

static const struct field_word affinities[] = { { "none", AFFINITY_NONE },
	                                            { "client", AFFINITY_CLIENT },
	                                            { nullptr, 0 } };

static const struct field_word balances[] = { { "hash", BALANCE_HASH }, { "load", BALANCE_LOAD }, { nullptr, 0 } };

static const struct field_word all_ports[] = { { "all", 0 }, { nullptr, 0 } };

static bool has_range(const void *endpoint)
{
	return ((const struct endpoint *)endpoint)->last_port != 0;
}

static_assert(offsetof(struct endpoint, last_port) == offsetof(struct endpoint, port) + 2, "the ends of a range");

static const struct field endpoint_fields[] = {
	{ "name", .type = FIELD_NAME, AT(endpoint, name), .is_required = true, .example = "\"web\"",
	  .text = "unique in the VIP" },
	{ "protocol", .type = FIELD_WORD, AT(endpoint, protocol), .words = protocol_words, .is_required = true,
	  .example = "\"tcp\"", .text = "`any`: all protocols but TCP, UDP, ICMP and IP-in-IP" },
	{ "port", NUMBER(endpoint, port), 1, UINT16_MAX, 0, nullptr, "443", "the VIP's port", .zero = no_port,
	  .otherwise = "required, unless the endpoint has `ports` or the protocol `any`", .is_replaced = has_range },
	{ "ports", .type = FIELD_RANGE, AS(nullptr, endpoint, port), 1, UINT16_MAX, 0, "port", "\"5000-5999\"",
	  "instead of `port`: a range of the VIP's ports, or `all`. The backends get the port that the client asked for",
	  .words = all_ports, .is_alternative = true },
	{ NUMBER(endpoint, last_port) },
	{ "dips", LIST(FIELD_LIST, endpoint, dips), 0, LIMIT_DIPS_PER_ENDPOINT, .unit = "DIP",
	  .record = &endpoint_dip_record, .is_required = true,
	  .text = "the backends that serve it, where an address may have several ports. With none, new connections are "
	          "refused" },
	{ LIST(FIELD_LIST, endpoint, own_probes), 0, LIMIT_OWN_PROBES, .unit = "probe", .record = &probe_record,
	  .feature = FEATURE_PRIORITIES },
	{ "as_is", .type = FIELD_FLAG, AT(endpoint, as_is), .example = "true", .is_alternative = true,
	  .text = "disables translation: the backends get packets for the VIP and its port, and answer from them" },
	{ "affinity", .type = FIELD_WORD, AT(endpoint, affinity), .words = affinities, .example = "\"client\"",
	  .text = "`client`: all connections from one address go to one backend, across all endpoints of the VIP that have "
	          "affinity and the same backends" },
	{ "affinity_timeout_s", NUMBER(endpoint, affinity_timeout_s), 1, DAY_S, 0, "s", "600",
	  "with `affinity`: how long a backend keeps a client after its last connection", .is_alternative = true,
	  .feature = FEATURE_CONNECTION_RULES },
	{ "max_connections", NUMBER(endpoint, max_connections), 1, 100'000'000, 0, "connections", "500",
	  "the most open connections of each backend", .otherwise = "no limit", .is_alternative = true, .if_null = no_limit,
	  .feature = FEATURE_CONNECTION_RULES },
	{ "max_client_connections", NUMBER(endpoint, max_client_connections), 1, 100'000'000, 0, "connections", "20",
	  "the most open connections of one client address at each backend", .otherwise = "no limit",
	  .is_alternative = true, .if_null = no_limit, .feature = FEATURE_CONNECTION_RULES },
	{ "balance", .type = FIELD_WORD, AT(endpoint, balance), .words = balances, .example = "\"load\"",
	  .is_alternative = true,
	  .text = "`load`: a busy backend passes a new `tcp` connection to another one that has fewer open connections" },
	{ "min_backends", NUMBER(endpoint, min_backends), 1, LIMIT_DIPS_PER_ENDPOINT, 0, "DIPs", "2",
	  "the next priority also gets new connections while fewer backends than this are eligible", .otherwise = "1",
	  .is_alternative = true },
	{ "slow_start_s", NUMBER(endpoint, slow_start_s), 1, DAY_S, 0, "s", "60",
	  "the time in which a new or recovered backend ramps up from a fifth of its weight to all of it" },
	{ "passive_health", .type = FIELD_NOT, AT(endpoint, ignores_refusals), .example = "false",
	  .text =
	      "`false`: a backend keeps its share even if it [fails its clients](../guides/endpoints.md#passive-health)" },
	{ "eject_after", NUMBER(endpoint, eject_after), 3, 100, 0, "connections", "5",
	  "passive health for one `tcp` port without a probe: a backend that refuses or ignores this many connections in a "
	  "row "
	  "gets no new ones for 30 s",
	  .is_alternative = true },
	{ "follow_answers", .type = FIELD_NOT, AT(endpoint, answers_from_one_port), .example = "false",
	  .text = "for a single `udp` port: a server may send its first reply from another port (TFTP), and the client "
	          "still sees the endpoint's port" },
	{ "probe", .type = FIELD_BLOCK, AT(endpoint, probe), .record = &probe_record, .words = declined,
	  .text = "the health check. If it is omitted, a stored endpoint keeps its own",
	  .otherwise = "`tcp` for a new endpoint with one TCP port, but `eject_after: 3` with `as_is`" },
	{ "allow", LIST_AS("allow", FIELD_ALLOW, endpoint, access), 0, LIMIT_ACCESS_RULES_PER_VIP, .unit = "prefix",
	  .record = &prefix_record, .example = "[\"192.0.2.0/24\"]", .is_lenient = true,
	  .text = "allowed sources. The longest matching prefix of both lists decides" },
	{ "deny", LIST_AS("deny", FIELD_DENY, endpoint, access), 0, LIMIT_ACCESS_RULES_PER_VIP, .unit = "prefix",
	  .record = &prefix_record, .example = "[\"192.0.2.66/32\"]", .is_lenient = true, .if_null = none_denied,
	  .text = "denied sources. A source in neither list is allowed only if there is no `allow` list" },
};

static int complete_endpoint(void *object, uint64_t given, struct error *err)
{
	if (field_was_given(&endpoint_record, given, "port") && field_was_given(&endpoint_record, given, "ports"))
		return error_set(err, ERR_INVALID, "ports: cannot be combined with \"port\"");
	return 0;
}
const struct record endpoint_record = { "an endpoint", RECORD(endpoint_fields), complete_endpoint };

// ---- the whole address ----

static const struct field open_port_fields[] = {
	{ "protocol", .type = FIELD_WORD, AS("protocol", open_port, traffic.protocol), .words = traffic_protocols,
	  .standard = TRAFFIC_ANY, .least = 1, .most = TRAFFIC_ANY - 1, .unit = "IP protocol", .example = "\"tcp\"",
	  .text = "as in a rule of a security group", .if_null = "every protocol is open" },
	{ "ports", .type = FIELD_RANGE, AS("first_port", open_port, traffic.first_port), 1, UINT16_MAX, 0, "port",
	  "\"5000-5999\"", "for `tcp` and `udp`: the port or port range", .otherwise = "all",
	  .if_null = "every port is open" },
	{ .type = FIELD_NUMBER, AS("last_port", open_port, traffic.last_port) },
	{ "prefix", .type = FIELD_PREFIX, AS("prefix", open_port, traffic.peers), .example = "\"192.0.2.0/24\"",
	  .text = "the clients. Without it, anybody may connect", .if_null = "anybody may connect" },
};
const struct record open_port_record = { "an open port", RECORD(open_port_fields) };

static const struct field vip_vm_fields[] = {
	{ "dip", .type = FIELD_ADDR, AT(vip_vm, dip), .is_required = true, .example = "\"10.1.1.11\"",
	  .text = "the VM's address, of the VIP's family" },
	{ "as_is", .type = FIELD_FLAG, AT(vip_vm, as_is), .example = "true",
	  .text = "disables translation: the VM has the VIP on its interface, and may send from it" },
	{ "prefix_length", NUMBER(vip_vm, prefix_bits), VM_PREFIX_BITS_MIN, VM_PREFIX_BITS_MAX, 0, "bits", "64",
	  "for IPv6 with `as_is`: the VM gets the whole prefix. `\"vip\": \"2001:db8:f:50::/64\"` is equivalent",
	  .is_alternative = true },
	{ "direct", .type = FIELD_FLAG, AT(vip_vm, is_direct), .example = "true",
	  .text = "the VM's host announces the VIP, by BGP or else by ARP or ND, and no mux does" },
	{ "dhcp", .type = FIELD_FLAG, AT(vip_vm, by_dhcp), .example = "true",
	  .text = "with `as_is`: DHCP gives the VM the VIP instead of its DIP" },
	{ "allow", LIST_AS("allow", FIELD_ALLOW, vip_vm, access), 0, LIMIT_ACCESS_RULES_PER_VIP, .unit = "prefix",
	  .record = &prefix_record, .example = "[\"192.0.2.0/24\"]",
	  .text = "like an endpoint's `allow`, but it also filters replies to the VM's own connections" },
	{ "deny", LIST_AS("deny", FIELD_DENY, vip_vm, access), 0, LIMIT_ACCESS_RULES_PER_VIP, .unit = "prefix",
	  .record = &prefix_record, .example = "[\"192.0.2.66/32\"]",
	  .text = "like an endpoint's `deny`, but it also filters replies to the VM's own connections",
	  .if_null = none_denied },
	{ "open", LIST(FIELD_LIST, vip_vm, open), 0, LIMIT_OPEN_PORTS, .unit = "port", .record = &open_port_record,
	  .text =
	      "the connections that a closed VM admits. Each has the `protocol`, `ports` and `prefix` of a group's rule",
	  .otherwise = "none", .feature = FEATURE_CLOSED_VMS },
};
const struct record vip_vm_record = { "a VM", RECORD(vip_vm_fields) };

// ---- VIPs ----

const struct field_word overload_policy_words[] = {
	{ "police", OVERLOAD_POLICE }, { "divert", OVERLOAD_DIVERT }, { "blackhole", OVERLOAD_BLACKHOLE }, { nullptr, 0 }
};
static const struct field_word when_all_down[] = {
	{ "send", ALL_DOWN_SEND }, { "refuse", ALL_DOWN_REFUSE }, { "withdraw", ALL_DOWN_WITHDRAW }, { nullptr, 0 }
};
static const struct field_word announce_words[] = { { "default", ANNOUNCE_DEFAULT },
	                                                ANNOUNCE_WORDS(ANNOUNCE_BGP, ANNOUNCE_SEGMENT),
	                                                { nullptr, 0 } };
static const struct field_word serve_words[] = { { "all", false }, { "holder", true }, { nullptr, 0 } };
static const struct field_word failover_words[] = { { "keep", false }, { "close", true }, { nullptr, 0 } };
static const struct field_word failback_words[] = { { "auto", false }, { "manual", true }, { nullptr, 0 } };
static const struct field_word self_source_words[] = { { "link-local", false }, { "vip", true }, { nullptr, 0 } };
static const struct field_word assign_words[] = { { "never", false }, { "active", true }, { nullptr, 0 } };
static const struct field_word log_words[] = { { "none", false }, { "all", true }, { nullptr, 0 } };
static const struct field_word when_no_endpoint[] = { { "drop", false }, { "refuse", true }, { nullptr, 0 } };

static const struct field name_fields[] = { { .type = FIELD_TEXT, AT(listed_name, name) } };
const struct record name_record = { "a name", RECORD(name_fields) };

static const struct field label_fields[] = {
	{ .type = FIELD_TEXT, AT(label, key) },
	{ .type = FIELD_TEXT, AT(label, value) },
};
const struct record label_record = { "a label", RECORD(label_fields) };

static const struct field_word families[] = { { "auto", 0 }, { "ipv4", 4 }, { "ipv6", 6 }, { nullptr, 0 } };

static const struct field_word private_words[] = { { "auto", true },
	                                               { nullptr, 0 } }; // vip_json.c reads addresses, too

static const struct field vip_fields[] = {
	{ "vip", .type = FIELD_ADDR, AT(vip_config, vip), .is_required = true, .example = "\"203.0.113.10\"",
	  .otherwise = "an address of `pool`",
	  .text = "the address that muxes announce. Without it and `name`, a tenant gets the next free one of its grant" },
	{ "tenant", .type = FIELD_NAME, AT(vip_config, tenant), .is_required = true, .example = "\"shop\"",
	  .text = "the tenant that it belongs to. Another tenant's document cannot replace it" },
	{ "announce", .type = FIELD_WORD, AT(vip_config, announce), .words = announce_words, .example = "\"segment\"",
	  .otherwise = "`default`: the setting `vips.announce`",
	  .if_null = "the setting vips.announce decides where it is announced; if that is intended, omit it",
	  .text = "`bgp`: muxes announce a route. `segment`: one mux [answers ARP or ND](../guides/segment.md)" },
	{ "serve", .type = FIELD_WORD, AT(vip_config, stays_at_holder), .words = serve_words, .example = "\"holder\"",
	  .is_alternative = true,
	  .if_null = "all backends get connections, and none stands by; if that is intended, omit it",
	  .text = "`holder`: only the server that holds the address [gets new connections](../guides/holder.md), and the "
	          "others stand by. It cannot be combined with `snat` or `vm`" },
	{ "prefer", .type = FIELD_TEXT, AT(vip_config, preferred), .example = "\"db1\"", .is_alternative = true,
	  .otherwise = "the address stays where it is", .if_null = "no server is preferred; if that is intended, omit it",
	  .text = "with `serve: holder`: the server that holds the address whenever it can serve. `server replace` "
	          "passes this on to the successor. The name of a removed or unknown server has no effect" },
	{ "sync_group", .type = FIELD_TEXT, AT(vip_config, sync_group), .example = "\"db\"", .is_alternative = true,
	  .otherwise = "the VIP's name",
	  .if_null = "the VIP may be active on another server than its group; if that is intended, omit it",
	  .text = "with `serve: holder`: a tenant's VIPs of one group have the same active server" },
	{ "on_failover", .type = FIELD_WORD, AT(vip_config, closes_on_failover), .words = failover_words,
	  .example = "\"close\"",
	  .text = "if a backend becomes unhealthy or a standby, or another priority serves: `keep` its connections, or "
	          "`close` them" },
	{ "failback", .type = FIELD_WORD, AT(vip_config, has_manual_failback), .words = failback_words,
	  .example = "\"manual\"", .is_alternative = true, .feature = FEATURE_PRIORITIES,
	  .text = "`manual`: the priority that serves goes on serving when a better one returns" },
	{ "self_source", .type = FIELD_WORD, AT(vip_config, calls_itself_as_vip), .words = self_source_words,
	  .example = "\"vip\"",
	  .text = "the client address that a server sees if it reaches itself through the VIP: a `link-local` one, or the "
	          "`vip`" },
	{ "assign_address", .type = FIELD_WORD, AT(vip_config, assigns_address), .words = assign_words,
	  .example = "\"active\"", .is_alternative = true,
	  .text =
	      "for endpoints with `as_is`: the agent of each `active` server puts the VIP on an interface, or `never`" },
	{ "name", .type = FIELD_TEXT, AT(vip_config, name), .example = "\"prod/shop/web\"",
	  .text = "A-Z a-z 0-9 . _ - / with at least one letter. A tenant has one VIP of each family under a name" },
	{ "pool", .type = FIELD_TEXT, AT(vip_config, pool), .is_alternative = true, .example = "\"public\"",
	  .otherwise = "`default`, if there is `name` but no `vip`",
	  .text = "the [pool](../guides/pools.md) that gives the address. It needs `name`",
	  .if_null = "a VIP without `vip` gets an address of the pool \"default\"; if that is intended, omit it" },
	{ "family", .type = FIELD_WORD, AS(nullptr, vip_config, family), .words = families, .is_alternative = true,
	  .example = "\"ipv6\"",
	  .text = "the family of the address from the pool. `auto` follows the DIPs, and needs one" },
	{ "owner", .type = FIELD_TEXT, AT(vip_config, owner), .example = "\"terraform\"",
	  .text = "the tool or team that manages the VIP. Another owner's document replaces it only with "
	          "`anantactl apply --take-over`" },
	{ "labels", LIST(FIELD_LIST, vip_config, labels), 0, LIMIT_LABELS, .unit = "label", .record = &label_record,
	  .example = "{\"env\": \"prod\"}",
	  .text = "for selectors: keys of up to 127 and values of up to 63 of A-Z a-z 0-9 . _ - /" },
	{ "in", .type = FIELD_TEXT, AT(vip_config, network), .is_alternative = true, .example = "\"prod\"",
	  .text = "the private network of the VIP's VMs. The document then lists their private addresses",
	  .if_null = "the DIPs are outside all private networks; if that is intended, omit it" },
	{ "private", .type = FIELD_WORD, AT(vip_config, is_private), .words = private_words, .is_alternative = true,
	  .example = "\"auto\"", .otherwise = "a public VIP",
	  .text = "instead of `vip` and `pool`: an address of the network `in`, which only its members reach. `auto` "
	          "takes a free one, and needs `name`",
	  .if_null = "the VIP is public; if that is intended, omit it" },
	{ "reserved", .type = FIELD_FLAG, AT(vip_config, is_reserved), .example = "true",
	  .text = "the tenant keeps the address while nothing uses it, so `endpoints`, `snat` and `vm` may all be absent" },
	{ "drain_s", NUMBER(vip_config, drain_s), 1, LIMIT_DRAIN_S, DRAIN_DEFAULT_S, "s", "600",
	  "how long established connections survive after their backend is removed or drained" },
	{ "after_drain", .type = FIELD_WORD, AT(vip_config, closes_after_drain), .words = failover_words,
	  .example = "\"close\"", .feature = FEATURE_CONNECTION_RULES,
	  .text = "`close`: both ends of a connection get a reset if its backend still has it after `drain_s`" },
	{ "when_all_down", .type = FIELD_WORD, AS(nullptr, vip_config, when_all_down), .words = when_all_down,
	  .is_shown = true, .example = "\"refuse\"",
	  .text =
	      "if an endpoint has no eligible backend: `send` new connections to the remaining backends, or `refuse` them. "
	      "`withdraw` sends them, but stops announcing the VIP while all its endpoints are down" },
	{ "when_no_endpoint", .type = FIELD_WORD, AT(vip_config, refuses_other_ports), .words = when_no_endpoint,
	  .example = "\"refuse\"",
	  .text = "if a port or protocol has no endpoint: `drop` new connections silently, or `refuse` them" },
	{ "connection_log", .type = FIELD_WORD, AT(vip_config, logs_connections), .words = log_words, .example = "\"all\"",
	  .feature = FEATURE_CONNECTION_LOG,
	  .text = "`all`: agents [log](../guides/connection-log.md) the VIP's connections" },
	{ "tcp_s", NUMBER(vip_config, idle_tcp_s), LIMIT_IDLE_MIN_S, LIMIT_IDLE_S, 0, "s", "600",
	  "the idle timeout of established TCP connections", .group = "idle", .otherwise = "7440" },
	{ "udp_s", NUMBER(vip_config, idle_udp_s), LIMIT_IDLE_MIN_S, LIMIT_IDLE_S, 0, "s", "60",
	  "the idle timeout of UDP and other connectionless protocols", .group = "idle", .otherwise = "300" },
	{ "reset", .type = FIELD_FLAG, AT(vip_config, idle_resets), .group = "idle", .example = "true",
	  .text = "send a RST to both ends when a TCP connection times out" },
	{ "weight", NUMBER(vip_config, weight), 1, LIMIT_VIP_WEIGHT, 0, nullptr, "20",
	  "the VIP's share of an overloaded mux, relative to other VIPs",
	  .otherwise = "the most DIPs with a running VM in one of its lists" },
	{ "on_overload", .type = FIELD_WORD, AT(vip_config, on_overload), .words = overload_policy_words,
	  .most = OVERLOAD_BLACKHOLE, .is_closed = true, .example = "\"divert\"",
	  .text = "if the VIP keeps muxes overloaded: `police` limits it to its share, `divert` routes it to a scrubbing "
	          "service, and `blackhole` withdraws it temporarily" },
	{ "limits", .type = FIELD_BLOCK, AT(vip_config, limits), .record = &vip_limits_record,
	  .text = "rate limits, which apply at each mux separately", .if_null = no_limit },
	{ "fastpath", .type = FIELD_NOT, AT(vip_config, avoids_fastpath), .example = "false",
	  .text = "`false`: its connections use the muxes even inside the data centre" },
	{ "endpoints", LIST(FIELD_LIST, vip_config, endpoints), 1, LIMIT_ENDPOINTS_PER_VIP, .unit = "endpoint",
	  .record = &endpoint_record, .text = "the load-balanced services. Optional with `snat`, `vm` or `reserved`" },
	{ "dips", LIST(FIELD_ADDRS, vip_config, snat_dips), 1, LIMIT_SNAT_DIPS_PER_VIP, .unit = "DIP", .group = "snat",
	  .is_required = true, .example = "[\"10.1.1.11\"]",
	  .text = "the VMs whose outbound connections leave with the VIP. With `in`, an IPv4 subnet of up to /20 stands "
	          "for all its addresses" },
	{ "snat", .type = FIELD_BLOCK, AT(vip_config, snat), .record = &snat_policy_record,
	  .text = "outbound NAT and its port leases" },
	{ "vm", .type = FIELD_BLOCK, AT(vip_config, vm), .record = &vip_vm_record, .is_alternative = true,
	  .text = "instead of `snat`: the VM that gets the whole address, except the ports of endpoints" },
};

static int complete_vip(void *object, uint64_t given, struct error *err)
{
	const struct vip_config *vip = object;
	if (field_was_given(&vip_record, given, "limits") && !vip_limits_are_set(&vip->limits))
		return error_set(err, ERR_INVALID, "limits: must contain a limit, such as pps");
	return 0;
}
const struct record vip_record = { "a VIP", RECORD(vip_fields), complete_vip };

// ---- settings of the cluster ----

#define PREFIXES(prefixes, limit)                                                                             \
	LIST(FIELD_ARRAY, cluster_settings, prefixes), .most = limit, .unit = "prefix", .record = &prefix_record, \
												   .is_shown = true

static const struct field_word walls[] = {
	{ "default", WALL_DEFAULT }, { "closed", WALL_CLOSED }, { "open", WALL_OPEN }, { nullptr, 0 }
};
static const struct field_word spreads[] = {
	{ "default", SPREAD_DEFAULT }, { "on", SPREAD_ON }, { "off", SPREAD_OFF }, { nullptr, 0 }
};
static const struct field_word restarts[] = {
	{ "default", RESTART_DEFAULT }, { "on", RESTART_ON }, { "off", RESTART_OFF }, { nullptr, 0 }
};
static const struct field_word host_tenants[] = { { "granted", HOST_TENANTS_GRANTED },
	                                              { "all", HOST_TENANTS_ALL },
	                                              { nullptr, 0 } };
static const struct field_word summaries[] = {
	{ "default", SUMMARIES_DEFAULT }, { "on", SUMMARIES_ON }, { "off", SUMMARIES_OFF }, { nullptr, 0 }
};
static const struct field_word hashes6[] = {
	{ "default", HASH6_DEFAULT }, { "keyed", HASH6_KEYED }, { "plain", HASH6_PLAIN }, { nullptr, 0 }
};
static const struct field_word ownerships[] = {
	{ "default", OWNERSHIP_DEFAULT }, { "enforced", OWNERSHIP_ENFORCED }, { "open", OWNERSHIP_OPEN }, { nullptr, 0 }
};
const struct field_word default_announce_words[] = { ANNOUNCE_WORDS(false, true), { nullptr, 0 } };
static const char wall_default[] = "`default`: closed";

static const struct field open_service_fields[] = {
	TRAFFIC_ROWS(open_service, traffic, "the machines that offer it", true),
};
static const struct record open_service_record = { "an open service", RECORD(open_service_fields) };

// These are TRAFFIC_ROWS with warnings that also suit a rule that forbids.
static const struct field blocked_service_fields[] = {
	{ "protocol", .type = FIELD_WORD, AS("protocol", open_service, traffic.protocol), .words = traffic_protocols,
	  .standard = TRAFFIC_ANY, .least = 1, .most = TRAFFIC_ANY - 1, .unit = "IP protocol", .example = "\"tcp\"",
	  .text = "as in `walls.open`", .if_null = "the entry matches all protocols" },
	{ "ports", .type = FIELD_RANGE, AS("first_port", open_service, traffic.first_port), 1, UINT16_MAX, 0, "port",
	  "\"25\"", "as in `walls.open`", .otherwise = "all", .if_null = "the entry matches all ports" },
	{ .type = FIELD_NUMBER, AS("last_port", open_service, traffic.last_port) },
	{ "prefix", .type = FIELD_PREFIX, AS("prefix", open_service, traffic.peers), .example = "\"192.0.2.0/24\"",
	  .text = "the destinations", .otherwise = "all", .if_null = "the entry matches all addresses" },
};
static const struct record blocked_service_record = { "a blocked service", RECORD(blocked_service_fields) };

static const struct field resolver_fields[] = {
	{ "address", .type = FIELD_ADDR, AT(site_resolver, address), .is_required = true, .example = "\"192.0.2.11\"",
	  .text = "members may reach its port 53" },
};
static const struct record resolver_record = { "a resolver", RECORD(resolver_fields) };

static const struct field settings_fields[] = {
	{ "never", PREFIXES(no_snat, LIMIT_NO_SNAT_PREFIXES), .group = "snat", .example = "[\"10.0.0.0/8\"]",
	  .is_lenient = true, .text = "destinations that VMs reach without SNAT. `[]` exempts none",
	  .otherwise = "RFC 1918, RFC 6598 and link-local prefixes" },
	{ "quarantine_s", NUMBER(cluster_settings, snat_quarantine_s), 0, DAY_S, 60, "s", "120",
	  "the time before the range of an ended lease can be granted again", .group = "snat" },
	{ "log_s", NUMBER(cluster_settings, snat_log_s), 0, 366 * DAY_S, 7 * DAY_S, "s", "2592000",
	  "how long the log keeps ended leases", .group = "snat" },
	{ "gone_s", NUMBER(cluster_settings, snat_gone_s), 0, 366 * DAY_S, DAY_S, "s", "3600",
	  "the time after which a disconnected host loses its leases. 0: never", .group = "snat" },
	{ "dip_requests_per_s", NUMBER(cluster_settings, snat_dip_requests_per_s), 1, 10000, 20, "requests/s", "50",
	  "the rate limit for each DIP's port requests. Further requests wait", .group = "snat" },
	{ "host_gone_ms", NUMBER(cluster_settings, host_gone_ms), 500, 3600000, 2000, "ms", "5000",
	  "the time after which a disconnected host gets no new connections", .group = "health", .zero = "never" },
	{ "host_dead_s", NUMBER(cluster_settings, host_dead_s), 5, 3600, 15, "s", "30",
	  "if neither managers nor muxes reach a host for this long, its clients get a RST", .group = "health",
	  .zero = "never" },
	{ "agent_ping_ms", NUMBER(cluster_settings, agent_ping_ms), 500, 1000, 0, "ms", "1000",
	  "how often an idle agent pings the leader. With more than 500, a dead host is gone after three times as long at "
	  "the earliest",
	  .group = "health", .otherwise = "500; with over 10,000 hosts, 1000" },
	{ "event_summaries", .type = FIELD_WORD, AT(cluster_settings, event_summaries), .words = summaries,
	  .group = "health", .example = "\"on\"", .otherwise = "`default`: on",
	  .text = "`on`: when many hosts fail or return together, a few [summaries](events.md#summaries) replace their "
	          "events" },
	{ "fail_static_percent", NUMBER(cluster_settings, fail_static_percent), 1, 100, 50, "%", "30",
	  "if more than this share of the hosts is disconnected, the managers assume that they are cut off, and mark no "
	  "host as gone",
	  .group = "health" },
	{ "withdraw_percent", NUMBER(cluster_settings, mux_withdraw_percent), 0, 100, 50, "%", "25",
	  "the largest share of all muxes that managers take out of service at a time", .group = "mux" },
	{ "spread", .type = FIELD_WORD, AT(cluster_settings, spread), .words = spreads, .group = "mux", .example = "\"on\"",
	  .otherwise = "`default`: on",
	  .text = "`on`: a mux on a shared uplink spreads its tunnels over 16 link-local sources, where probes show that "
	          "they reach every host" },
	{ "restore_s", NUMBER(cluster_settings, overload_restore_s), 1, DAY_S, 60, "s", "300",
	  "the initial duration of an automatic diversion or black hole", .group = "overload" },
	{ "enabled", .type = FIELD_FLAG, AS(nullptr, cluster_settings, fastpath_is_on), .standard = true,
	  .group = "fastpath", .is_shown = true, .example = "false",
	  .text = "`false`: every packet to a VIP goes through a mux" },
	{ "prefixes", PREFIXES(fastpath, LIMIT_FASTPATH_PREFIXES), .group = "fastpath", .example = "[\"203.0.113.0/24\"]",
	  .is_lenient = true, .text = "the VIPs that may use Fastpath, as sources and destinations", .otherwise = "none" },
	{ "rotate_s", NUMBER(cluster_settings, keys_rotate_s), 60, 366 * DAY_S, DAY_S, "s", "3600",
	  "how often the site's keys are replaced", .group = "keys", .zero = "never" },
	{ "infrastructure", .type = FIELD_WORD, AT(cluster_settings, infrastructure), .words = walls, .group = "walls",
	  .example = "\"closed\"", .otherwise = wall_default, .if_null = stays,
	  .text = "`closed`: VMs cannot begin connections to managers, muxes, hosts and their host's gateways" },
	{ "prefixes", LIST(FIELD_ARRAY, cluster_settings, closed), .most = LIMIT_CLOSED_PREFIXES, .unit = "prefix",
	  .record = &prefix_record, .group = "walls", .example = "[\"10.0.0.0/16\"]",
	  .text = "further addresses that count as infrastructure", .otherwise = "none", .if_null = stays },
	{ "open", LIST(FIELD_ARRAY, cluster_settings, open), .most = LIMIT_OPEN_SERVICES, .unit = "service",
	  .record = &open_service_record, .group = "walls", .text = "services of a closed infrastructure that VMs may use",
	  .otherwise = "none" },
	{ "dips", .type = FIELD_WORD, AT(cluster_settings, dip_access), .words = walls, .group = "walls",
	  .example = "\"closed\"", .otherwise = wall_default, .if_null = stays,
	  .text = "`closed`: an endpoint's `allow` and `deny` also apply to packets sent directly to its DIPs" },
	{ "link_local", .type = FIELD_WORD, AT(cluster_settings, link_local), .words = walls, .group = "walls",
	  .example = "\"closed\"", .otherwise = wall_default, .if_null = stays,
	  .text = "`closed`: VMs cannot begin connections to 169.254.0.0/16, except to the services in `open`" },
	{ "other_addresses", .type = FIELD_WORD, AT(cluster_settings, other_addresses), .words = walls, .group = "walls",
	  .example = "\"closed\"", .otherwise = wall_default, .if_null = stays, .feature = FEATURE_OTHER_ADDRESSES,
	  .is_alternative = true,
	  .text =
	      "`closed`: the infrastructure includes the other addresses of muxes and hosts, such as their login NICs" },
	{ "blocked", LIST(FIELD_ARRAY, cluster_settings, blocked), .most = LIMIT_BLOCKED_SERVICES, .unit = "service",
	  .record = &blocked_service_record, .group = "walls", .otherwise = "none", .if_null = stays,
	  .feature = FEATURE_OPERATOR_RULES, .is_alternative = true,
	  .text = "connections that no VM may begin, whatever its security groups allow" },
	{ "exempt", LIST(FIELD_ARRAY, cluster_settings, exempt), .most = LIMIT_EXEMPTIONS, .unit = "exemption",
	  .record = &blocked_service_record, .group = "walls", .otherwise = "none", .feature = FEATURE_OPERATOR_RULES,
	  .is_alternative = true, .text = "connections that every VM may begin in spite of `blocked`" },
	{ "egress_pps", NUMBER(cluster_settings, egress_pps), 1, LIMIT_EGRESS_PPS, 0, "packets/s", "500000",
	  "the maximum packet rate of each DIP that has no limit of its own (`drop_over_dip_pps`). The DIPs of one "
	  "interface and address family share it",
	  .group = "walls", .if_null = stays },
	{ "egress_bps", NUMBER(cluster_settings, egress_bps), LIMIT_EGRESS_BPS_MIN, LIMIT_EGRESS_BPS, 0, "bit/s",
	  "2000000000", "the maximum bit rate of such a DIP, counted from the IP header (`drop_over_dip_bps`)",
	  .group = "walls", .if_null = stays },
	{ "enabled", .type = FIELD_NOT, AT(cluster_settings, dhcp_is_off), .group = "dhcp", .example = "false",
	  .text = "`false`: agents do not answer their VMs' DHCP and DHCPv6 requests" },
	{ "renew_s", NUMBER(cluster_settings, dhcp_renew_s), 2, DAY_S / 2, 0, "s", "60",
	  "how often guests renew their leases, and so how soon they learn a floating IP with `vm.dhcp`", .group = "dhcp",
	  .otherwise = "43200; a floating IP has at most 30" },
	{ "ownership", .type = FIELD_WORD, AT(cluster_settings, ownership), .words = ownerships, .group = "security",
	  .example = "\"enforced\"", .if_null = stays, .otherwise = "`default`: enforced",
	  .text = "`enforced`: a host attaches only the DIPs of its grant, keeps its address, and signs with a key of its "
	          "own" },
	{ "ip6_hash", .type = FIELD_WORD, AT(cluster_settings, ip6_hash), .words = hashes6, .group = "security",
	  .example = "\"keyed\"", .if_null = stays, .otherwise = "`default`: keyed",
	  .text =
	      "`keyed`: clients cannot choose IPv6 addresses that all hash to one backend. You can change it only while "
	      "there is no IPv6 VIP" },
	{ "prefixes", LIST(FIELD_ARRAY, cluster_settings, host_prefixes), .most = LIMIT_HOST_PREFIXES, .unit = "prefix",
	  .record = &prefix_record, .group = "hosts", .example = "[\"10.0.0.0/24\"]", .if_null = stays,
	  .text = "networks that contain only hosts, muxes and routers. Agents need no list of the hosts in them",
	  .otherwise = "none" },
	{ "graceful_restart", .type = FIELD_WORD, AT(cluster_settings, graceful_restart), .words = restarts,
	  .group = "hosts", .example = "\"off\"", .feature = FEATURE_GRACEFUL_RESTART, .otherwise = "`default`: on",
	  .is_alternative = true,
	  .text = "`on`: a host's routes [survive its restarts](../guides/vm-routes.md#restarts), so it prepends its AS. A "
	          "host's own `bgp.restart_s` overrides this" },
	{ "tenants", .type = FIELD_WORD, AT(cluster_settings, host_tenants), .words = host_tenants, .group = "hosts",
	  .example = "\"all\"", .feature = FEATURE_HOST_TENANTS, .otherwise = "`granted`", .is_alternative = true,
	  .text = "`all`: a host whose [grant](../guides/security.md#ownership) lists no tenants may run any VM" },
	{ "prefixes", LIST(FIELD_ARRAY, cluster_settings, network_prefixes), .most = LIMIT_NETWORK_PREFIXES,
	  .unit = "prefix", .record = &prefix_record, .group = "networks", .example = "[\"198.18.0.0/15\"]",
	  .otherwise = "none",
	  .text = "addresses that nothing else uses. Each private subnet takes a block of its size from them" },
	{ "locators", .type = FIELD_FLAG, AT(cluster_settings, has_locators), .group = "networks", .example = "true",
	  .is_alternative = true,
	  .text =
	      "members are reached at [addresses of their hosts' prefixes](../guides/networks.md#locators), and need no "
	      "routes of their own" },
	{ "resolvers", LIST(FIELD_ARRAY, cluster_settings, resolvers), .most = LIMIT_RESOLVERS, .unit = "resolver",
	  .record = &resolver_record, .group = "networks", .otherwise = "none",
	  .text = "the machines that know the names of members. `anantactl resolver enable` adds one" },
	{ "snat_to_open", .type = FIELD_FLAG, AT(cluster_settings, translates_open), .group = "networks", .example = "true",
	  .text = "members use their SNAT or floating IP for the services of `walls.open` outside the site, which then "
	          "need no route to `networks.prefixes`. `init` sets it for a site without BGP" },
	{ "announce", .type = FIELD_WORD, AT(cluster_settings, announces_on_segment), .words = default_announce_words,
	  .group = "vips", .example = "\"segment\"",
	  .text = "how muxes announce the VIPs, new or existing, whose documents have no `announce`" },
	{ NUMBER(cluster_settings, compatibility) }, // only the replay reads it
	{ UNKNOWN(cluster_settings) },
};
const struct record settings_record = { "settings", RECORD(settings_fields) };
