// Gives a VIP those labels of its Service by which its pool's advertisements select.
#include "common/base/memory.h"
#include "manager/clients/kubernetes/core/mapping/draft.h"
#include "manager/clients/kubernetes/core/mapping/mapping.h"

static bool parse_selector(const struct advertisement *a, struct selector *ret_selector)
{
	return a->selector[0] != '\0' && selector_parse(a->selector, ret_selector, nullptr) == 0;
}

static bool are_announced_alike(const struct pool *pool, struct kube_labels a, struct kube_labels b)
{
	struct selector s;
	for (uint32_t i = 0; i < pool->n_advertisements; i++)
		if (parse_selector(&pool->advertisements[i], &s) &&
		    selector_matches(&s, a.items, a.n) != selector_matches(&s, b.items, b.n))
			return false;
	return true;
}

// A shared address is announced as before while any of its Services asks for that, so none can expose the others.
static const struct kube_service *find_label_source(const struct kube_draft *d, const struct pool *pool)
{
	for (uint32_t i = 0; d->present != nullptr && d->n_members > 1 && i < d->n_members; i++) {
		const struct kube_service *s = d->members[i]->service;
		if (are_announced_alike(pool, s->labels, (struct kube_labels){ d->present->n_labels, d->present->labels }))
			return s;
	}
	return d->members[0]->service;
}

static void report_conflicts(const struct kube_draft *d, const struct pool *pool, const struct kube_service *source)
{
	for (uint32_t i = 0; i < d->n_members; i++) {
		struct kube_member *m = d->members[i];
		if (m->service != source && !are_announced_alike(pool, m->service->labels, source->labels))
			kube_problems_add(&m->outcome.problems, "SharingConflict",
			                  "the shared address is announced by the labels of the Service %s/%s, which select other "
			                  "advertisements of pool %s",
			                  source->meta.namespace, source->meta.name, pool->name);
	}
}

static void append_label(struct vip_config *vip, const struct label *label)
{
	if (label == nullptr || kube_label_is_reserved(label->key))
		return;
	for (uint32_t i = 0; i < vip->n_labels; i++)
		if (strcmp(vip->labels[i].key, label->key) == 0)
			return;
	vip->labels[vip->n_labels++] = *label;
}

static void append_selected(struct vip_config *vip, const struct advertisement *a, const struct kube_labels *labels)
{
	struct selector s;
	if (!parse_selector(a, &s))
		return;
	for (uint32_t i = 0; i < s.n; i++)
		append_label(vip, labels_lookup(labels->items, labels->n, s.terms[i].label.key));
}

// The pool may be newer than our list, and select by any label. A VIP that is in it already gains none.
static void append_for_unknown_pool(const struct kube_draft *d, struct vip_config *vip, const char *pool,
                                    const struct kube_labels *labels)
{
	const struct vip_config *present = d->present;
	const bool stays = present != nullptr && strcmp(present->pool, pool) == 0;
	for (uint32_t i = 0; i < labels->n && vip->n_labels < LIMIT_LABELS; i++)
		if (!stays || labels_lookup(present->labels, present->n_labels, labels->items[i].key) != nullptr)
			append_label(vip, &labels->items[i]);
}

int kube_labels_add(const struct kube_draft *d, struct vip_config *vip, const char *pool_name)
{
	const struct pool *pool = kube_pool_lookup(d->group, pool_name);
	if (pool_name[0] == '\0' || (pool != nullptr && pool->n_advertisements == 0))
		return 0;
	const struct kube_service *source = pool != nullptr ? find_label_source(d, pool) : d->members[0]->service;
	struct label *labels = memory_resize(vip->labels, vip->n_labels + source->labels.n, sizeof *labels);
	if (labels == nullptr)
		return ERR_NO_MEMORY;
	vip->labels = labels;
	if (pool == nullptr) {
		append_for_unknown_pool(d, vip, pool_name, &source->labels);
		return 0;
	}
	for (uint32_t i = 0; i < pool->n_advertisements; i++)
		append_selected(vip, &pool->advertisements[i], &source->labels);
	report_conflicts(d, pool, source);
	return 0;
}
