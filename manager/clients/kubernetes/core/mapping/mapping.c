#include "manager/clients/kubernetes/core/mapping/mapping.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "manager/clients/kubernetes/core/mapping/draft.h"

const char *kube_vip_name(const char *cluster, const struct kube_service *s, char buf[VIP_NAME_BYTES])
{
	const struct kube_options *o = &s->options;
	const char *namespace = o->share_namespace[0] != '\0' ? o->share_namespace : s->meta.namespace;
	if (o->is_share_optional)
		text_format(buf, VIP_NAME_BYTES, "%s/_%s/", cluster, o->share);
	else if (o->share[0] != '\0')
		text_format(buf, VIP_NAME_BYTES, "%s/%s/_%s", cluster, namespace, o->share);
	else
		text_format(buf, VIP_NAME_BYTES, "%s/%s/%s", cluster, namespace, s->meta.name);
	return buf;
}

// Reports that the members get no address of this family. For a Service with PreferDualStack and an address of the
// other family, that is only a notice.
static void report_missing_family(const struct kube_draft *d, const char *reason, const char *text)
{
	for (uint32_t i = 0; i < d->n_members; i++) {
		struct kube_member *m = d->members[i];
		const bool is_optional =
			m->service->prefers_dual_stack && d->present == nullptr && d->group->present[1 - d->family] != nullptr;
		kube_problems_add(&m->outcome.problems, is_optional ? KUBE_REASON_SINGLE_STACK : reason, "%s", text);
	}
}

static bool check_nodes(const struct kube_draft *d)
{
	char text[KUBE_PROBLEM_BYTES];
	const struct kube_candidates *nodes = &d->group->nodes->candidates[d->family];
	if (nodes->n > 0)
		return true;
	text_format(text, sizeof text,
	            "no node has an %s address that is a DIP of tenant %s; check the agents and `anantactl dip list`",
	            kube_family_name(d->family), d->group->config->tenant);
	report_missing_family(d, "NoNodes",
	                      nodes->stranger != nullptr ? text : "the cluster has no nodes, or all are being deleted");
	return false;
}

static bool check_pool(const struct kube_draft *d, const char *pool)
{
	char text[KUBE_PROBLEM_BYTES];
	bool is_allowed = true;
	for (uint32_t i = 0; i < d->n_members; i++)
		is_allowed &= kube_address_check_pool(d, d->members[i], pool);
	if (!kube_pool_lacks_family(d->group, pool, d->family))
		return is_allowed;
	text_format(text, sizeof text, "pool %s has no %s addresses", pool, kube_family_name(d->family));
	report_missing_family(d, "NoAddress", text);
	return false;
}

static bool check_place(const struct kube_draft *d, struct kube_place place)
{
	char text[KUBE_PROBLEM_BYTES];
	if (d->present != nullptr || !ip_addr_is_unspecified(&place.addr))
		return check_pool(d, place.pool);
	if (place.pool[0] == '\0') {
		kube_pool_explain_none(d, text);
		report_missing_family(d, "NoAddress", text);
	}
	const bool is_usable = place.pool[0] != '\0' && check_pool(d, place.pool);
	const uint32_t pool_idx = kube_pool_index(d->group, place.pool);
	if (!is_usable || pool_idx == UINT32_MAX || kube_pool_set_has(&d->group->full[d->family], pool_idx))
		kube_pool_advise(d, place.pool);
	return is_usable;
}

// Puts the document at this place. Destroys it and returns NULL if it is not valid there.
static struct vip_config *place_document(const struct kube_draft *d, struct vip_config *vip, struct kube_place place)
{
	struct error err;
	vip->vip = place.addr;
	text_copy(vip->pool, sizeof vip->pool, place.pool);
	if (ip_addr_is_unspecified(&place.addr))
		vip_unplace(vip, d->family == KUBE_IPV4);
	if (vip_config_validate(vip, &err) == 0)
		return vip;
	(void)error_prefix(&err, "the VIP would be invalid: ");
	kube_draft_report(d, "InvalidAddress", err.text);
	vip_config_destroy(vip);
	return nullptr;
}

static int keep_present(const struct kube_draft *d, struct kube_mapped *out)
{
	out->vip = d->present != nullptr ? vip_config_clone(d->present) : nullptr;
	return d->present != nullptr && out->vip == nullptr ? ERR_NO_MEMORY : 0;
}

// A Service that has lost all its ports keeps the address for later. A VIP needs an endpoint, so the old endpoints stay
// and refuse connections.
static int reserve_address(const struct kube_draft *d, struct kube_mapped *out)
{
	const int code = keep_present(d, out);
	if (out->vip == nullptr)
		return code;
	for (uint32_t i = 0; i < out->vip->n_endpoints; i++)
		out->vip->endpoints[i].n_dips = 0;
	text_copy(out->vip->name, sizeof out->vip->name, d->group->name);
	return 0;
}

// Makes the VIP's document for this place, since defaults and labels depend on the pool. The caller owns *ret_vip, also
// after a failure.
static int make_document(struct kube_draft *d, struct kube_place place, struct vip_config **ret_vip)
{
	d->pool = place.pool;
	*ret_vip = d->vip = memory_array(1, sizeof *d->vip);
	if (d->vip == nullptr)
		return ERR_NO_MEMORY;
	TRY(kube_options_add(d));
	TRY(kube_ports_add(d));
	TRY(kube_backends_add(d));
	TRY(kube_labels_add(d, d->vip, place.pool));
	*ret_vip = place_document(d, d->vip, place);
	return 0;
}

static int build_documents(struct kube_draft *d, struct kube_mapped *out)
{
	struct kube_place place;
	const bool has_nodes = check_nodes(d);
	const bool has_new_place = kube_address_choose(d, &place) && has_nodes && check_place(d, place);
	if (d->present == nullptr && !has_new_place)
		return 0;
	if (d->present != nullptr && has_new_place)
		TRY(make_document(d, place, &out->moved));
	if (d->present != nullptr)
		place = (struct kube_place){ d->present->vip, d->present->pool };
	TRY(make_document(d, place, &out->vip));
	return out->vip != nullptr ? 0 : keep_present(d, out);
}

static int compare_ages(const void *a, const void *b)
{
	const struct kube_service *x = (*(const struct kube_member *const *)a)->service;
	const struct kube_service *y = (*(const struct kube_member *const *)b)->service;
	if (x->created_ms != y->created_ms)
		return x->created_ms < y->created_ms ? -1 : 1;
	const int order = strcmp(x->meta.name, y->meta.name);
	return order != 0 ? order : strcmp(x->meta.namespace, y->meta.namespace);
}

static int map_family(struct kube_draft *d, struct kube_mapped *out)
{
	for (uint32_t i = 0; i < d->group->n_members; i++) {
		struct kube_member *m = &d->group->members[i];
		m->outcome.is_admitted[d->family] = kube_service_has_family(m->service, d->family) && kube_address_admits(d, m);
		// A mistake must not publish a new Service at an address that it did not mean.
		if (m->outcome.is_admitted[d->family] && (d->present != nullptr || !kube_address_is_unclear(m->service)))
			d->members[d->n_members++] = m;
	}
	if (d->n_members == 0)
		return 0;
	qsort(d->members, d->n_members, sizeof(struct kube_member *), compare_ages);
	kube_ports_claim(d);
	const int code = d->n_members > 0 ? build_documents(d, out) : reserve_address(d, out);
	for (uint32_t i = 0; i < d->n_members; i++)
		d->members[i]->outcome.has_family[d->family] = out->vip != nullptr;
	return code;
}

// Leaves the VIP and its members' statuses as they are.
static int freeze_family(const struct kube_draft *d, const struct kube_service *unreadable, struct kube_mapped *out)
{
	for (uint32_t i = 0; i < d->group->n_members; i++) {
		const struct kube_service *s = d->group->members[i].service;
		struct kube_outcome *outcome = &d->group->members[i].outcome;
		outcome->is_proxy = s->n_ingress > 0 && s->ingress[0].is_proxy;
		for (uint32_t k = 0; d->present != nullptr && k < s->n_ingress; k++)
			outcome->has_family[d->family] |= ip_addr_equal(&s->ingress[k].addr, &d->present->vip);
		if (!s->is_unreadable)
			kube_problems_add(&outcome->problems, "Unreadable",
			                  "the shared address stays as it is, because the controller cannot read the Service %s",
			                  unreadable->meta.name);
	}
	return keep_present(d, out);
}

int kube_map(const struct kube_group *group, struct kube_mapped ret_mapped[KUBE_FAMILIES])
{
	const struct kube_service *unreadable = nullptr;
	for (uint32_t i = 0; i < group->n_members; i++) {
		struct kube_member *m = &group->members[i];
		m->outcome = (struct kube_outcome){};
		if (m->service->problems != nullptr)
			m->outcome.problems = *m->service->problems;
		m->outcome.is_proxy = kube_ports_want_proxy(m);
		if (m->service->is_unreadable)
			unreadable = m->service;
	}
	struct kube_member **members = memory_array(group->n_members, sizeof(struct kube_member *));
	int code = members != nullptr ? 0 : ERR_NO_MEMORY;
	memset(ret_mapped, 0, KUBE_FAMILIES * sizeof *ret_mapped);
	for (enum kube_family f = 0; code == 0 && f < KUBE_FAMILIES; f++) {
		struct kube_draft d = { .group = group, .family = f, .present = group->present[f], .members = members };
		code = unreadable != nullptr ? freeze_family(&d, unreadable, &ret_mapped[f]) : map_family(&d, &ret_mapped[f]);
	}
	memory_free(members);
	if (code != 0)
		kube_mapped_fini(ret_mapped);
	return code;
}

void kube_mapped_fini(struct kube_mapped mapped[KUBE_FAMILIES])
{
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++) {
		vip_config_destroy(mapped[f].vip);
		vip_config_destroy(mapped[f].moved);
		mapped[f] = (struct kube_mapped){};
	}
}
