#include "manager/clients/kubernetes/decode/pool_policy.h"

#include "manager/clients/kubernetes/decode/selector.h"

// Returns the pool's policy, which is added if it is new. Returns NULL if the reader has failed, now or earlier.
static struct kube_pool_policy *insert_policy(struct json_reader *r, const char *field, const char *pool,
                                              struct kube_pool_policies *all)
{
	uint32_t i = 0;
	while (i < all->n && strcmp(all->items[i].pool, pool) != 0)
		i++;
	if (i == LIMIT_POOLS)
		json_reader_fail(r, field, "must name at most %d pools", LIMIT_POOLS);
	if (r->err->code != 0)
		return nullptr;
	if (i == all->n)
		text_copy(all->items[all->n++].pool, NAME_BYTES, pool);
	return &all->items[i];
}

static void read_pattern(struct json_reader *r, const char *pool, const json_t *item, struct kube_pool_policies *all)
{
	char text[JSON_DESCRIPTION_BYTES];
	if (!json_is_string(item) || !kube_pattern_is_valid(json_string_value(item)))
		json_reader_fail(r, "pool_namespaces", "%s: must list namespaces like \"shop\" or \"team-*\", got %s", pool,
		                 json_describe(item, text));
	else if (all->n_patterns == KUBE_POOL_RULES_MAX)
		json_reader_fail(r, "pool_namespaces", "must list at most %d namespaces in all", KUBE_POOL_RULES_MAX);
	else
		text_copy(all->patterns[all->n_patterns++], NAME_BYTES, json_string_value(item));
}

static void read_patterns(struct json_reader *r, const char *pool, const json_t *list, struct kube_pool_policies *all)
{
	if (!text_is_name(pool) || json_array_size(list) == 0)
		json_reader_fail(r, "pool_namespaces", "%.70s: must be a pool's name with a list of namespaces", pool);
	struct kube_pool_policy *p = insert_policy(r, "pool_namespaces", pool, all);
	if (p == nullptr)
		return;
	p->first_pattern = all->n_patterns;
	for (size_t i = 0; i < json_array_size(list); i++)
		read_pattern(r, pool, json_array_get(list, i), all);
	p->n_patterns = all->n_patterns - p->first_pattern;
}

static int read_policy(struct json_reader *r, const char *pool, json_t *object, struct kube_pool_policies *all)
{
	char path[JSON_PATH_BYTES];
	struct json_reader block;
	bool is_auto = false;
	uint64_t priority = 0;
	if (!text_is_name(pool))
		json_reader_fail(r, "pools", "%.70s: must be a pool's name", pool);
	struct kube_pool_policy *p = insert_policy(r, "pools", pool, all);
	if (p == nullptr)
		return r->err->code;
	text_format(path, sizeof path, "pools.%s.", pool);
	json_reader_init(&block, object, path, r->err);
	json_reader_bool_or(&block, "auto_assign", &is_auto);
	if (json_reader_has(&block, "auto_assign"))
		p->assign = is_auto ? KUBE_ASSIGN_AUTO : KUBE_ASSIGN_ON_REQUEST;
	json_reader_u64_or(&block, "priority", 0, INT32_MAX, &priority);
	p->priority = (uint32_t)priority;
	kube_selectors_read(&block, "namespace_selectors", &p->namespace_selectors);
	kube_selectors_read(&block, "service_selectors", &p->service_selectors);
	return json_reader_finish(&block);
}

void kube_pool_policies_read(struct json_reader *r, struct kube_pool_policies *all)
{
	json_t *lists = json_reader_object(r, "pool_namespaces", false);
	for (void *at = json_object_iter(lists); at != nullptr; at = json_object_iter_next(lists, at))
		read_patterns(r, json_object_iter_key(at), json_object_iter_value(at), all);
	json_t *pools = json_reader_object(r, "pools", false);
	for (void *at = json_object_iter(pools); at != nullptr; at = json_object_iter_next(pools, at))
		(void)read_policy(r, json_object_iter_key(at), json_object_iter_value(at), all);
}
