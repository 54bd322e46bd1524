#include "manager/core/state/vip_context.h"

#include <stdcountof.h>

#include "common/base/scope.h"
#include "manager/core/state/marks.h"

// Appends a copy of the object with this key, if it exists.
static int append_object(const struct store *s, const struct object_key *key, struct change_list *list)
{
	struct change c;
	TRY(store_get_change(s, key, &c));
	return c.is_delete ? 0 : change_list_append(list, &c);
}

static int append_dip(const struct store *s, const struct ip_addr *vip, const struct ip_addr *dip,
                      struct change_list *list)
{
	const struct object_key attachment = object_key_of_addr(OBJECT_DIP, dip);
	const struct object_key binding = object_key_of_binding(vip, dip);
	const struct store_mark *drain = store_lookup_drain(s, dip, vip);
	const struct store_mark *gone = store_lookup_gone_host(s, dip);
	TRY(append_object(s, &attachment, list));
	TRY(append_object(s, &binding, list));
	if (drain != nullptr)
		TRY(append_object(s, &drain->key, list));
	if (gone != nullptr)
		TRY(append_object(s, &gone->key, list));
	for (uint32_t i = marks_first_of_dip(s, dip); i < s->unhealthy.n; i++) {
		const struct store_mark *mark = store_mark_at(&s->unhealthy, i);
		if (!ip_addr_equal(&mark->key.addr, dip))
			break;
		TRY(append_object(s, &mark->key, list));
	}
	return 0;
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
	SCOPED(change_list_fini) struct change_list list = {};
	for (size_t i = 0; i < countof(keys); i++)
		TRY(append_object(s, &keys[i], &list));
	for (uint32_t i = 0; i < n_dips; i++)
		TRY(append_dip(s, vip, &dips[i], &list));
	*ret_list = TAKE(list);
	return 0;
}
