// Sets the fields that annotations and defaults decide.
#include <inttypes.h>

#include "common/base/memory.h"
#include "common/packet/headers.h"
#include "manager/clients/kubernetes/core/mapping/agreement.h"

#define KUBE_IDLE_TCP_S 86400 // kube-proxy's default for the node's own connection tracking

uint64_t kube_options_choose(const struct kube_draft *d, const struct kube_service *s, enum kube_option option)
{
	const struct kube_default *item = kube_defaults_lookup(&d->group->config->defaults, d->pool, option);
	return s->options.is_set[option] || item == nullptr ? s->options.values[option] : item->number;
}

// ---- options that exclude each other ----

// Asks the model whether the options fit together, in a VIP without backends. So the answer does not change with the pods.
static int check_options(const struct vip_config *options, const struct endpoint *port, bool has_egress,
                         struct error *err)
{
	struct vip_config vip = *options;
	struct endpoint endpoint = port != nullptr ? *port : (struct endpoint){};
	struct ip_addr node = { { 0xfd, [15] = 1 } };
	endpoint.n_access = 0;
	vip.vip = (struct ip_addr){ { 0xfd, [15] = 2 } };
	vip.is_reserved = true;
	vip.n_labels = 0;
	vip.endpoints = &endpoint;
	vip.n_endpoints = port != nullptr;
	vip.snat_dips = &node;
	vip.n_snat_dips = has_egress;
	return vip_config_validate(&vip, err);
}

static void report_misfit(struct kube_member *m, const struct kube_option_row *row, const char *cause)
{
	if (m->service->options.is_set[row->option])
		kube_problems_add(&m->outcome.problems, "InvalidAnnotation", "%s has no effect: %s", row->key, cause);
}

// In doubt the nodes are listed. They may still translate, and the list does nothing if they do not.
static bool wants_egress(const struct kube_member *m)
{
	return kube_draft_value(m->service, KUBE_OPTION_EGRESS, 1) != 0;
}

static bool is_egress_on(const struct kube_draft *d, const struct kube_member *m)
{
	const struct kube_mapping_config *c = d->group->config;
	return !c->limits_egress || kube_patterns_match(c->egress_namespaces, m->service->meta.namespace);
}

// Egress goes before the options that exclude it. But neither a mistake nor another namespace can displace them.
static bool has_egress_priority(const struct kube_draft *d)
{
	const struct kube_option_row row = kube_option_row(KUBE_OPTION_EGRESS);
	const struct kube_value on = { .is_set = true, .number = 1 };
	for (uint32_t i = 0; i < d->n_members; i++) {
		const struct kube_member *m = d->members[i];
		if (!wants_egress(m) || !is_egress_on(d, m))
			continue;
		if (d->present != nullptr && d->present->n_snat_dips > 0)
			return true;
		if (m->service->options.is_set[row.option] && kube_value_may_decide(d, m, &row, &on, &(struct kube_value){}))
			return true;
	}
	return false;
}

bool kube_options_admit_egress(const struct kube_draft *d, struct kube_member *m)
{
	struct error err;
	if (!wants_egress(m))
		return false;
	const struct kube_option_row row = kube_option_row(KUBE_OPTION_EGRESS);
	if (!is_egress_on(d, m)) {
		kube_problems_add(&m->outcome.problems, "EgressOff",
		                  "%s has no effect, because the chart's values turn egress off for this namespace", row.key);
		return false;
	}
	if (check_options(d->vip, nullptr, true, &err) == 0)
		return true;
	report_misfit(m, &row, err.text);
	return false;
}

// ---- the whole address ----

// Until an upgrade is finalized, drain_s also ends the connections of backends that stay. So it must not fall before
// that.
static uint32_t default_drain_s(const struct kube_draft *d)
{
	for (uint32_t i = 0; d->group->awaits_finalize && i < d->n_claims; i++)
		if (d->claims[i].port->protocol == IP_PROTO_TCP)
			return LIMIT_DRAIN_S;
	return DRAIN_DEFAULT_S;
}

// This label records a limit that an annotation or a default has set.
static struct label limit_label(const struct kube_option_row *row, uint64_t limit)
{
	struct label l = {};
	text_copy(l.key, sizeof l.key, row->key);
	text_format(l.value, sizeof l.value, "%" PRIu64, limit);
	return l;
}

static bool has_label(const struct vip_config *vip, struct label l)
{
	for (uint32_t i = 0; vip != nullptr && i < vip->n_labels; i++)
		if (strcmp(vip->labels[i].key, l.key) == 0)
			return strcmp(vip->labels[i].value, l.value) == 0;
	return false;
}

// A limit without its label comes from an operator, and stays.
static uint64_t agree_on_limit(const struct kube_draft *d, const struct kube_option_row *row)
{
	char text[KUBE_PROBLEM_BYTES];
	const struct kube_value in_force = kube_value_read(d->present, row);
	const struct kube_value wanted = kube_value_agree(d, row, &in_force);
	if (in_force.number == 0 || has_label(d->present, limit_label(row, in_force.number))) {
		if (wanted.is_set)
			d->vip->labels[d->vip->n_labels++] = limit_label(row, wanted.number);
		return wanted.number;
	}
	if (wanted.is_set && !wanted.is_default && wanted.number != in_force.number) {
		text_format(text, sizeof text, "%s has no effect, because an operator has set this limit to %" PRIu64, row->key,
		            in_force.number);
		kube_draft_report(d, "Overridden", text);
	}
	return in_force.number;
}

// A Service whose annotation is unclear still gets its address, so its condition must say which limit it has instead.
static void set_limit(const struct kube_draft *d, const struct kube_option_row *row)
{
	const uint64_t limit = agree_on_limit(d, row);
	field_set_number(row->field, &d->vip->limits, limit);
	for (uint32_t i = 0; i < d->n_members; i++) {
		struct kube_problems *problems = &d->members[i]->outcome.problems;
		if (!d->members[i]->service->options.is_unclear[row->option])
			continue;
		if (limit == 0)
			kube_problems_add(problems, "InvalidAnnotation", "the Service runs without a limit until %s is corrected",
			                  row->key);
		else
			kube_problems_add(problems, "InvalidAnnotation", "the limit stays at %" PRIu64 " until %s is corrected",
			                  limit, row->key);
	}
}

// A default that does not fit is left out in silence.
static void set_address_option(const struct kube_draft *d, const struct kube_option_row *row)
{
	const struct kube_value in_force = kube_value_read(d->present, row);
	const struct kube_value value = kube_value_agree(d, row, &in_force);
	struct vip_config changed = *d->vip;
	struct error err;
	const char *cause = nullptr;
	if (!value.is_set)
		return;
	kube_value_write(&changed, row, &value);
	if (check_options(&changed, nullptr, row->scope == KUBE_SCOPE_SNAT, &err) != 0)
		cause = err.text;
	else if (has_egress_priority(d) && check_options(&changed, nullptr, true, &err) != 0)
		cause = "this value cannot be combined with ananta.io/egress, so use another address for that";
	else
		*d->vip = changed;
	for (uint32_t i = 0; cause != nullptr && i < d->n_members; i++)
		report_misfit(d->members[i], row, cause);
}

static int set_naming(const struct kube_group *g, struct vip_config *vip)
{
	text_copy(vip->name, sizeof vip->name, g->name);
	text_copy(vip->tenant, sizeof vip->tenant, g->config->tenant);
	text_copy(vip->owner, sizeof vip->owner, g->config->owner);
	vip->labels = memory_array(1 + vip_limits_record.n_fields, sizeof *vip->labels);
	if (vip->labels == nullptr)
		return ERR_NO_MEMORY;
	struct label *uid = &vip->labels[vip->n_labels++];
	text_copy(uid->key, sizeof uid->key, KUBE_UID_LABEL);
	text_copy(uid->value, sizeof uid->value, g->config->cluster_uid);
	return 0;
}

int kube_options_add(const struct kube_draft *d)
{
	static const struct vip_config none;
	const struct vip_config *now = d->present != nullptr ? d->present : &none;
	struct vip_config *vip = d->vip;
	if (set_naming(d->group, vip) != 0)
		return ERR_NO_MEMORY;
	memcpy(vip->network, d->group->config->network, sizeof vip->network);
	vip->when_all_down = ALL_DOWN_SEND;
	vip->drain_s = default_drain_s(d);
	vip->idle_tcp_s = KUBE_IDLE_TCP_S;
	vip->snat = snat_policy_default();
	vip->snat.as_is = true;
	const bool has_limits = vip_limits_are_set(&now->limits);
	for (enum kube_option o = KUBE_OPTION_FIELDS; o < KUBE_OPTIONS; o++) {
		if (!has_limits && !kube_value_is_mentioned(d, o))
			continue;
		const struct kube_option_row row = kube_option_row(o);
		if (row.is_annotation && row.scope == KUBE_SCOPE_LIMITS)
			set_limit(d, &row);
		else if (row.is_annotation && row.scope < KUBE_SCOPE_PORT)
			set_address_option(d, &row);
	}
	// Only operators set these.
	vip->limits.burst_ms = now->limits.burst_ms;
	vip->weight = now->weight;
	vip->on_overload = now->on_overload;
	return 0;
}

// ---- ports ----

// Returns false if the option does not fit the port.
static bool set_port_option(const struct kube_draft *d, uint32_t idx, const struct kube_option_row *row,
                            struct error *err)
{
	const struct kube_claim *c = &d->claims[idx];
	const struct kube_value in_force = kube_value_read(kube_draft_present(d, c->port), row);
	const struct kube_value value = kube_value_of_member(d, c->member, row, &in_force);
	struct endpoint changed = d->vip->endpoints[idx];
	if (!value.is_set)
		return true;
	kube_value_write(&changed, row, &value);
	if (changed.probe.timeout_ms > changed.probe.interval_ms)
		changed.probe.timeout_ms = changed.probe.interval_ms;
	if (check_options(d->vip, &changed, false, err) != 0)
		return false;
	d->vip->endpoints[idx] = changed;
	return true;
}

// An annotation applies to those of a Service's ports that it fits, and is a mistake only if it fits none.
static void set_option_of_ports(const struct kube_draft *d, struct kube_member *m, const struct kube_option_row *row)
{
	struct error err = {};
	bool fits = false;
	for (uint32_t i = 0; i < d->n_claims; i++)
		if (d->claims[i].member == m)
			fits |= set_port_option(d, i, row, &err);
	if (!fits && err.code != 0)
		report_misfit(m, row, err.text);
}

void kube_options_add_to_ports(const struct kube_draft *d)
{
	for (enum kube_option o = KUBE_OPTION_FIELDS; o < KUBE_OPTIONS; o++) {
		if (!kube_value_is_mentioned(d, o))
			continue;
		const struct kube_option_row row = kube_option_row(o);
		for (uint32_t i = 0; row.scope >= KUBE_SCOPE_PORT && i < d->n_members; i++)
			set_option_of_ports(d, d->members[i], &row);
	}
}
