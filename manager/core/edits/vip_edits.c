#include "manager/core/edits/vip_edits.h"

#include <string.h>

static void give(const struct vip_edit *edit, struct vip_config *vip)
{
	if (!vip_config_has_vm(vip)) {
		vip->n_endpoints = 0;
		vip->n_snat_dips = 0;
		vip->snat = (struct snat_policy){ 0 };
		vip->refuses_other_ports = false;
	}
	if (edit->tenant[0] != '\0')
		memcpy(vip->tenant, edit->tenant, sizeof vip->tenant);
	if (edit->prefix_bits != 0)
		vip->vm.prefix_bits = edit->prefix_bits < UINT8_MAX ? (uint8_t)edit->prefix_bits : UINT8_MAX;
	vip->vm.dip = edit->dip;
	vip->vm.as_is = edit->as_is;
	vip->vm.is_direct = edit->is_direct;
}

static void restore(const struct vip_config *now, const struct vip_config *then, struct vip_config *vip)
{
	*vip = *then;
	if (now == NULL)
		return;
	memcpy(vip->name, now->name, sizeof vip->name);
	memcpy(vip->pool, now->pool, sizeof vip->pool);
	memcpy(vip->owner, now->owner, sizeof vip->owner);
}

static int check(const struct vip_edit *edit, const struct vip_config *now, const struct vip_config *then,
                 struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	ip_addr_format(&edit->vip, text);
	if (edit->kind > VIP_EDIT_POLICY)
		return error_set(err, ERR_INVALID, "this manager does not know edits of kind %u", edit->kind);
	if (edit->kind == VIP_EDIT_GIVE && ip_addr_is_unspecified(&edit->dip))
		return error_set(err, ERR_INVALID, "vm.dip: must not be all zeros");
	if (edit->kind == VIP_EDIT_GIVE && now == NULL && edit->tenant[0] == '\0')
		return error_set(err, ERR_INVALID, "tenant: is missing, and %s is not configured yet", text);
	if (edit->kind == VIP_EDIT_TAKE && (now == NULL || !vip_config_has_vm(now)))
		return error_set(err, ERR_NOT_FOUND, "vip: %s is given to no VM", text);
	if (edit->kind == VIP_EDIT_POLICY && now == NULL)
		return error_set(err, ERR_NOT_FOUND, "vip: %s is not configured", text);
	if (edit->kind == VIP_EDIT_ROLLBACK && now == NULL && then == NULL)
		return error_set(err, ERR_NOT_FOUND, "vip: %s was deleted at version %llu, and is not configured now", text,
		                 (unsigned long long)edit->to_version);
	return 0;
}

int vip_edits_resolve(const struct vip_edit *edit, const struct vip_config *now, const struct vip_config *then,
                      struct change *ret_change, struct error *err)
{
	struct vip_config draft = now != NULL ? *now : (struct vip_config){ .vip = edit->vip }; // it borrows its lists
	struct change c = { .key = object_key_of_addr(OBJECT_VIP, &edit->vip) };
	int code = check(edit, now, then, err);
	if (code != 0)
		return code;
	if (edit->kind == VIP_EDIT_GIVE)
		give(edit, &draft);
	else if (edit->kind == VIP_EDIT_TAKE)
		draft.vm = (struct vip_vm){ 0 };
	else if (edit->kind == VIP_EDIT_POLICY)
		draft.on_overload = (enum overload_policy)edit->on_overload;
	else if (then != NULL)
		restore(now, then, &draft);
	c.is_delete =
		edit->kind == VIP_EDIT_ROLLBACK ? then == NULL : edit->kind == VIP_EDIT_TAKE && draft.n_endpoints == 0;
	if (!c.is_delete) {
		c.vip = vip_config_clone(&draft);
		code = c.vip != NULL ? vip_config_validate(c.vip, err) : error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	if (code == 0)
		*ret_change = c;
	else
		change_fini(&c);
	return code;
}
