#include "manager/core/state/vip_context.h"

#include <stdcountof.h>

#include "manager/core/state/marks.h"

// Nothing, where there is no such object.
static int append(const struct store *s, const struct object_key *key, struct change_list *list)
{
	struct change c;
	int code = store_get_change(s, key, &c);
	return code != 0 || c.is_delete ? code : change_list_append(list, &c);
}

static int append_dip(const struct store *s, const struct ip_addr *vip, const struct ip_addr *dip,
                      struct change_list *list)
{
	struct object_key key = object_key_of_addr(OBJECT_DIP, dip);
	const struct store_mark *drain = store_lookup_drain(s, dip, vip);
	const struct store_mark *gone = store_lookup_gone_host(s, dip);
	int code = append(s, &key, list);
	key = object_key_of_binding(vip, dip);
	if (code == 0)
		code = append(s, &key, list);
	if (code == 0 && drain != nullptr)
		code = append(s, &drain->key, list);
	if (code == 0 && gone != nullptr)
		code = append(s, &gone->key, list);
	for (uint32_t i = marks_first_of_dip(s, dip); code == 0 && i < s->unhealthy.n; i++) {
		const struct store_mark *mark = store_mark_at(&s->unhealthy, i);
		if (!ip_addr_equal(&mark->key.addr, dip))
			break;
		code = append(s, &mark->key, list);
	}
	return code;
}

int vip_context_get(const struct store *s, const struct ip_addr *vip, const struct ip_addr *dips, uint32_t n_dips,
                    struct change_list *ret_list)
{
	const struct object_key keys[] = {
		{ .kind = OBJECT_CLUSTER },
		{ .kind = OBJECT_SETTINGS },
		object_key_of_addr(OBJECT_VIP, vip),
		object_key_of_addr(OBJECT_HISTORY, vip),
	};
	struct change_list list = {};
	int code = 0;
	for (size_t i = 0; code == 0 && i < countof(keys); i++)
		code = append(s, &keys[i], &list);
	for (uint32_t i = 0; code == 0 && i < n_dips; i++)
		code = append_dip(s, vip, &dips[i], &list);
	if (code != 0)
		change_list_fini(&list);
	else
		*ret_list = list;
	return code;
}
