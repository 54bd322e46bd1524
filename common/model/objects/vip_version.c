#include "common/model/objects/vip_version.h"

#include "common/base/memory.h"

const struct ip_addr vip_version_settings_id = { .bytes[15] = 1 };

void vip_version_fini(struct vip_version *v)
{
	vip_config_destroy(v->config);
	security_group_destroy(v->group);
	memory_free(v->settings);
	v->config = NULL;
	v->group = NULL;
	v->settings = NULL;
}

int vip_version_own(struct vip_version *v)
{
	const struct vip_version from = *v;
	v->config = from.config != NULL ? vip_config_clone(from.config) : NULL;
	v->group = from.group != NULL ? security_group_clone(from.group) : NULL;
	v->settings = from.settings != NULL ? memory_copy(from.settings, sizeof *from.settings) : NULL;
	if ((v->config == NULL) == (from.config == NULL) && (v->group == NULL) == (from.group == NULL) &&
	    (v->settings == NULL) == (from.settings == NULL))
		return 0;
	vip_version_fini(v);
	return ERR_NO_MEMORY;
}

void vip_version_list_fini(struct vip_version_list *list)
{
	for (uint32_t i = 0; i < list->n; i++)
		vip_version_fini(&list->items[i]);
	memory_free(list->items);
	*list = (struct vip_version_list){ 0 };
}

int vip_version_list_append(struct vip_version_list *list, struct vip_version *v)
{
	struct vip_version *items = memory_grow(list->items, list->n, &list->capacity, sizeof *items);
	if (items == NULL) {
		vip_version_fini(v);
		return ERR_NO_MEMORY;
	}
	list->items = items;
	list->items[list->n++] = *v;
	v->config = NULL;
	v->group = NULL;
	v->settings = NULL;
	return 0;
}
