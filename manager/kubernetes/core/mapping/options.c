// Sets the fields of the whole VIP.
#include <inttypes.h>

#include "common/base/memory.h"
#include "common/packet/headers.h"
#include "manager/kubernetes/core/mapping/draft.h"

#define LABELS_MAX 4 // the cluster's UID and three limits
#define KUBE_IDLE_TCP_S 86400 // kube-proxy's default for the node's own connection tracking

static bool does_namespace_ask(const struct kube_draft *d, const struct kube_member *of, enum kube_option option,
                               uint64_t value)
{
	for (uint32_t i = 0; i < d->n_members; i++)
		if (kube_draft_are_neighbors(d->members[i], of) && d->members[i]->service->options.values[option] == value)
			return true;
	return false;
}

// These options affect all ports, so the namespace that owns the key sets them. Any other needs all namespaces to
// agree. If the key has no owner, a value that is in force stays, so that joining an address cannot lift its limit.
static bool may_decide(const struct kube_draft *d, const struct kube_member *m, enum kube_option option, uint64_t value,
                       uint64_t in_force)
{
	char home[NAME_BYTES];
	if (kube_draft_home(d, home) ? strcmp(home, m->service->meta.namespace) == 0 : value == in_force)
		return true;
	for (uint32_t i = 0; i < d->n_members; i++)
		if (!kube_draft_are_neighbors(d->members[i], m) && !does_namespace_ask(d, d->members[i], option, value))
			return false;
	return true;
}

// The oldest Service that sets the option decides, if it may.
static uint64_t agree_on(const struct kube_draft *d, enum kube_option option, uint64_t in_force, uint64_t by_default)
{
	const struct kube_member *winner = NULL;
	uint64_t agreed = by_default;
	for (uint32_t i = 0; winner == NULL && i < d->n_members; i++) {
		const uint64_t value = kube_draft_value(d->members[i]->service, option, in_force);
		if (value != 0 && may_decide(d, d->members[i], option, value, in_force)) {
			winner = d->members[i];
			agreed = value;
		}
	}
	for (uint32_t i = 0; i < d->n_members; i++) {
		struct kube_member *m = d->members[i];
		const uint64_t value = kube_draft_value(m->service, option, in_force);
		if (value == 0 || value == agreed)
			continue;
		if (winner != NULL && kube_draft_are_neighbors(m, winner))
			kube_draft_report_clash(m, winner, option);
		else
			kube_problems_add(&m->outcome.problems, "SharingConflict",
			                  "%s has no effect until the other namespaces on the shared address set the same value",
			                  kube_option_name(option));
	}
	return agreed;
}

// A connection whose bucket has moved lives for drain_s. A long history costs new TCP connections nothing, but each new UDP flow searches it.
static uint32_t default_drain_s(const struct kube_draft *d)
{
	for (uint32_t i = 0; i < d->n_claims; i++)
		if (d->claims[i].port->protocol == IP_PROTO_TCP)
			return LIMIT_DRAIN_S;
	return DRAIN_DEFAULT_S;
}

// This label records a limit that an annotation has set.
static struct label limit_label(enum kube_option option, uint64_t limit)
{
	struct label l = { 0 };
	(void)text_copy(l.key, sizeof l.key, kube_option_name(option));
	(void)text_format(l.value, sizeof l.value, "%" PRIu64, limit);
	return l;
}

static bool has_label(const struct vip_config *vip, struct label l)
{
	for (uint32_t i = 0; i < vip->n_labels; i++)
		if (strcmp(vip->labels[i].key, l.key) == 0)
			return strcmp(vip->labels[i].value, l.value) == 0;
	return false;
}

// A limit without its label comes from an operator, and stays.
static uint64_t agree_on_limit(const struct kube_draft *d, const struct vip_config *now, enum kube_option option,
                               uint64_t in_force)
{
	char text[KUBE_PROBLEM_BYTES];
	const uint64_t wanted = agree_on(d, option, in_force, 0);
	if (in_force == 0 || has_label(now, limit_label(option, in_force))) {
		if (wanted != 0)
			d->vip->labels[d->vip->n_labels++] = limit_label(option, wanted);
		return wanted;
	}
	if (wanted != 0 && wanted != in_force) {
		(void)text_format(text, sizeof text, "%s has no effect, because an operator has set this limit to %" PRIu64,
		                  kube_option_name(option), in_force);
		kube_draft_report(d, "Overridden", text);
	}
	return in_force;
}

// A Service whose annotation is unclear still gets its address, so its condition must say which limit it has instead.
static uint64_t choose_limit(const struct kube_draft *d, const struct vip_config *now, enum kube_option option,
                             uint64_t in_force)
{
	const uint64_t limit = agree_on_limit(d, now, option, in_force);
	for (uint32_t i = 0; i < d->n_members; i++) {
		struct kube_problems *problems = &d->members[i]->outcome.problems;
		if (!d->members[i]->service->options.is_unclear[option])
			continue;
		if (limit == 0)
			kube_problems_add(problems, "InvalidAnnotation", "the Service runs without a limit until %s is corrected",
			                  kube_option_name(option));
		else
			kube_problems_add(problems, "InvalidAnnotation", "the limit stays at %" PRIu64 " until %s is corrected",
			                  limit, kube_option_name(option));
	}
	return limit;
}

static int set_naming(const struct kube_group *g, struct vip_config *vip)
{
	(void)text_copy(vip->name, sizeof vip->name, g->name);
	(void)text_copy(vip->tenant, sizeof vip->tenant, g->config->tenant);
	(void)text_copy(vip->owner, sizeof vip->owner, g->config->owner);
	vip->labels = memory_array(LABELS_MAX, sizeof *vip->labels);
	if (vip->labels == NULL)
		return ERR_NO_MEMORY;
	struct label *uid = &vip->labels[vip->n_labels++];
	(void)text_copy(uid->key, sizeof uid->key, KUBE_UID_LABEL);
	(void)text_copy(uid->value, sizeof uid->value, g->config->cluster_uid);
	return 0;
}

int kube_options_add(const struct kube_draft *d)
{
	static const struct vip_config none;
	const struct vip_config *now = d->present != NULL ? d->present : &none;
	struct vip_config *vip = d->vip;
	if (set_naming(d->group, vip) != 0)
		return ERR_NO_MEMORY;
	memcpy(vip->network, d->group->config->network, sizeof vip->network);
	vip->when_all_down = ALL_DOWN_SEND;
	vip->limits.pps = choose_limit(d, now, KUBE_OPTION_MAX_PPS, now->limits.pps);
	vip->limits.bps = choose_limit(d, now, KUBE_OPTION_MAX_BPS, now->limits.bps);
	vip->limits.syn_per_s = choose_limit(d, now, KUBE_OPTION_MAX_SYN, now->limits.syn_per_s);
	vip->drain_s = (uint32_t)agree_on(d, KUBE_OPTION_DRAIN, now->drain_s, default_drain_s(d));
	vip->idle_tcp_s = (uint32_t)agree_on(d, KUBE_OPTION_IDLE_TCP, now->idle_tcp_s, KUBE_IDLE_TCP_S);
	vip->idle_udp_s = (uint32_t)agree_on(d, KUBE_OPTION_IDLE_UDP, now->idle_udp_s, 0);
	vip->announce = (uint8_t)agree_on(d, KUBE_OPTION_ANNOUNCE, now->announce, ANNOUNCE_DEFAULT);
	// Only operators set these.
	vip->limits.burst_ms = now->limits.burst_ms;
	vip->weight = now->weight;
	vip->on_overload = now->on_overload;
	return 0;
}
