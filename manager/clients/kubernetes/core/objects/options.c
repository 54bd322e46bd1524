#include "manager/clients/kubernetes/core/objects/options.h"

#include <stdcountof.h>
#include <string.h>

static const struct scope {
	const struct record *record;
	const char *prefix; // of its keys
} scopes[KUBE_SCOPES] = {
	[KUBE_SCOPE_VIP] = { &vip_record, "" },
	[KUBE_SCOPE_LIMITS] = { &vip_limits_record, "max-" },
	[KUBE_SCOPE_SNAT] = { &snat_policy_record, "snat-" },
	[KUBE_SCOPE_PORT] = { &endpoint_record, "" },
	[KUBE_SCOPE_PROBE] = { &probe_record, "probe-" },
};

static const char by_controller[] = "the controller sets this field";
static const char by_spec[] = "the Service's spec decides this field";
static const char by_operator[] = "only an operator may set this field";
static const char by_parts[] = "the fields of this block have their own annotations";
static const char by_request[] = "ananta.io/pool and ananta.io/addresses choose the address";
static const char of_vms[] = "this field is for VMs";
static const char of_leases[] = "the port leases of all namespaces share one quota";
static const char of_target[] = "probes ask only kube-proxy, so that no namespace can reach a node's other ports";

// The fields that do not follow the rule in options.h.
static const struct exception {
	const char *field;
	enum kube_scope scope;
	enum kube_naming naming;
	const char *reason;
	const char *key;
	bool takes_zero;
} exceptions[] = {
	{ "vip", KUBE_SCOPE_VIP, .reason = by_request },
	{ "pool", KUBE_SCOPE_VIP, .reason = by_request },
	{ "tenant", KUBE_SCOPE_VIP, .reason = by_controller },
	{ "name", KUBE_SCOPE_VIP, .reason = by_controller },
	{ "owner", KUBE_SCOPE_VIP, .reason = by_controller },
	{ "labels", KUBE_SCOPE_VIP, .reason = by_controller },
	{ "in", KUBE_SCOPE_VIP, .reason = by_controller },
	{ "dips", KUBE_SCOPE_VIP, .reason = by_controller },
	{ "family", KUBE_SCOPE_VIP, .reason = by_spec },
	{ "endpoints", KUBE_SCOPE_VIP, .reason = by_spec },
	{ "private", KUBE_SCOPE_VIP, .reason = of_vms },
	{ "vm", KUBE_SCOPE_VIP, .reason = of_vms },
	{ "reserved", KUBE_SCOPE_VIP, .reason = "a Service keeps its address as long as it exists" },
	{ "weight", KUBE_SCOPE_VIP, .reason = by_operator },
	{ "on_overload", KUBE_SCOPE_VIP, .reason = by_operator },
	{ "limits", KUBE_SCOPE_VIP, .reason = by_parts },
	{ "snat", KUBE_SCOPE_VIP, .reason = by_parts },
	{ "assign_address", KUBE_SCOPE_VIP, .reason = "kube-proxy or the network plugin takes the address" },
	{ "failback", KUBE_SCOPE_VIP, .reason = "the controller chooses the backends, and gives all nodes one priority" },
	{ "prefer", KUBE_SCOPE_VIP, .naming = KUBE_NAMES_NODE },
	{ "sync_group", KUBE_SCOPE_VIP, .naming = KUBE_NAMES_GROUP },
	{ "syn_per_s", KUBE_SCOPE_LIMITS, .key = "max-connections-per-second" },
	{ "burst_ms", KUBE_SCOPE_LIMITS, .reason = by_operator },
	{ "range_size", KUBE_SCOPE_SNAT, .reason = of_leases },
	{ "first_port", KUBE_SCOPE_SNAT, .reason = of_leases },
	{ "prealloc_ports", KUBE_SCOPE_SNAT, .reason = of_leases },
	{ "as_is", KUBE_SCOPE_SNAT, .reason = by_controller },
	{ "name", KUBE_SCOPE_PORT, .reason = by_controller },
	{ "dips", KUBE_SCOPE_PORT, .reason = by_controller },
	{ "protocol", KUBE_SCOPE_PORT, .reason = by_spec },
	{ "port", KUBE_SCOPE_PORT, .reason = by_spec },
	{ "ports", KUBE_SCOPE_PORT, .reason = by_spec },
	{ "affinity", KUBE_SCOPE_PORT, .reason = by_spec },
	{ "affinity_timeout_s", KUBE_SCOPE_PORT, .reason = by_spec },
	{ "allow", KUBE_SCOPE_PORT, .reason = by_spec },
	{ "deny", KUBE_SCOPE_PORT, .reason = by_spec },
	{ "as_is", KUBE_SCOPE_PORT, .reason = "ananta.io/delivery decides this field" },
	{ "eject_after", KUBE_SCOPE_PORT, .reason = "this field is for ports without a probe" },
	{ "min_backends", KUBE_SCOPE_PORT, .reason = "the controller chooses the backends, and makes no node a backup" },
	{ "probe", KUBE_SCOPE_PORT, .reason = by_parts },
	{ "slow_start_s", KUBE_SCOPE_PORT, .takes_zero = true },
	{ "type", KUBE_SCOPE_PROBE, .reason = of_target },
	{ "port", KUBE_SCOPE_PROBE, .reason = of_target },
	{ "path", KUBE_SCOPE_PROBE, .reason = of_target },
	{ "expect", KUBE_SCOPE_PROBE, .reason = of_target },
	{ "send", KUBE_SCOPE_PROBE, .reason = of_target },
	{ "expect_data", KUBE_SCOPE_PROBE, .reason = of_target },
	{ "name", KUBE_SCOPE_PROBE, .reason = of_target },
	{ "service", KUBE_SCOPE_PROBE, .reason = of_target },
};

const char *kube_option_name(enum kube_option option)
{
	static const char *const names[KUBE_OPTION_FIELDS] = {
		[KUBE_OPTION_POOL] = "ananta.io/pool",           [KUBE_OPTION_ADDRESSES] = "ananta.io/addresses",
		[KUBE_OPTION_SHARE] = "ananta.io/share",         [KUBE_OPTION_SHARE_WITH] = "ananta.io/share-with",
		[KUBE_OPTION_IP_MODE] = "ananta.io/ip-mode",     [KUBE_OPTION_EGRESS] = "ananta.io/egress",
		[KUBE_OPTION_MAX_NODES] = "ananta.io/max-nodes", [KUBE_OPTION_DELIVERY] = "ananta.io/delivery",
	};
	return names[option];
}

const struct record *kube_scope_record(enum kube_scope scope)
{
	return scopes[scope].record;
}

static struct exception find_exception(const struct kube_option_row *row)
{
	for (size_t i = 0; i < countof(exceptions); i++)
		if (exceptions[i].scope == row->scope && strcmp(exceptions[i].field, row->field->name) == 0)
			return exceptions[i];
	return (struct exception){};
}

static void derive_key(struct kube_option_row *row)
{
	const struct field *f = row->field;
	const char *prefix = scopes[row->scope].prefix;
	if (f->group != nullptr)
		text_format(row->key, sizeof row->key, KUBE_OPTION_DOMAIN "/%s%s-%s", prefix, f->group, f->name);
	else
		text_format(row->key, sizeof row->key, KUBE_OPTION_DOMAIN "/%s%s", prefix, f->name);
	char *last = strrchr(row->key, '_');
	const bool is_duration = f->unit != nullptr && (strcmp(f->unit, "s") == 0 || strcmp(f->unit, "ms") == 0);
	if (is_duration && last != nullptr)
		*last = '\0';
	for (char *c = row->key; *c != '\0'; c++)
		if (*c == '_')
			*c = '-';
}

static bool is_scalar(const struct kube_option_row *row)
{
	const enum field_type type = row->field->type;
	if (kube_option_has_text(row))
		return row->field->size == NAME_BYTES;
	return type == FIELD_NUMBER || type == FIELD_WORD || type == FIELD_FLAG || type == FIELD_NOT;
}

struct kube_option_row kube_option_row(enum kube_option option)
{
	struct kube_option_row row = { .option = option };
	if (option < KUBE_OPTION_FIELDS) {
		row.is_annotation = text_copy(row.key, sizeof row.key, kube_option_name(option));
		return row;
	}
	uint32_t idx = option - KUBE_OPTION_FIELDS;
	for (; row.scope < KUBE_SCOPES && idx >= scopes[row.scope].record->n_fields; row.scope++)
		idx -= scopes[row.scope].record->n_fields;
	if (row.scope == KUBE_SCOPES || scopes[row.scope].record->fields[idx].name == nullptr)
		return row;
	row.field = &scopes[row.scope].record->fields[idx];
	const struct exception exception = find_exception(&row);
	row.reason = exception.reason;
	row.naming = exception.naming;
	row.takes_zero = exception.takes_zero;
	row.is_annotation = row.reason == nullptr && is_scalar(&row);
	if (exception.key != nullptr)
		text_format(row.key, sizeof row.key, KUBE_OPTION_DOMAIN "/%s", exception.key);
	else
		derive_key(&row);
	return row;
}

enum kube_option kube_option_lookup(const char *name)
{
	for (enum kube_option o = 0; o < KUBE_OPTIONS; o++) {
		const struct kube_option_row row = kube_option_row(o);
		if (row.key[0] != '\0' && strcmp(row.key + sizeof KUBE_OPTION_DOMAIN, name) == 0)
			return o;
	}
	return KUBE_OPTIONS;
}

const struct kube_default *kube_defaults_lookup(const struct kube_defaults *d, const char *pool,
                                                enum kube_option option)
{
	const struct kube_default *general = nullptr;
	for (const struct kube_default *item = d->items; item < d->items + d->n; item++) {
		if (item->option != option)
			continue;
		if (item->pool[0] == '\0')
			general = item;
		else if (strcmp(item->pool, pool) == 0)
			return item;
	}
	return general;
}
