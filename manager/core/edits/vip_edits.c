#include "manager/core/edits/vip_edits.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/prose.h"
#include "common/base/reason.h"
#include "common/base/scope.h"

static void give_to_vm(const struct vip_edit *edit, struct vip_config *vip)
{
	if (!vip_config_has_vm(vip)) {
		vip->n_endpoints = 0;
		vip->n_snat_dips = 0;
		vip->snat = (struct snat_policy){};
		vip->refuses_other_ports = false;
	}
	if (edit->tenant[0] != '\0')
		memcpy(vip->tenant, edit->tenant, sizeof vip->tenant);
	if (edit->prefix_bits != 0)
		vip->vm.prefix_bits = edit->prefix_bits < UINT8_MAX ? (uint8_t)edit->prefix_bits : UINT8_MAX;
	vip->vm.dip = edit->dip;
	vip->vm.as_is = edit->as_is;
	vip->vm.is_direct = edit->is_direct;
	vip->vm.by_dhcp = edit->by_dhcp;
	if (edit->sets_open) {
		vip->vm.n_open = edit->n_open;
		vip->vm.open = (struct open_port *)edit->open;
	}
}

static void take_from_vm(const struct vip_edit *edit, struct vip_config *vip)
{
	vip->vm = (struct vip_vm){};
	vip->is_reserved |= edit->reserves;
	if (vip->n_endpoints == 0 && !vip->is_private)
		vip->network[0] = '\0'; // so that a reserved address does not keep the network from being deleted
}

static void restore_version(const struct vip_config *now, const struct vip_config *then, struct vip_config *vip)
{
	*vip = *then;
	if (now == nullptr)
		return;
	// An owner finds its VIPs by their names, and a VIP of a pool needs one.
	if (strcmp(then->owner, now->owner) != 0 || (then->name[0] == '\0' && now->pool[0] != '\0'))
		memcpy(vip->name, now->name, sizeof vip->name);
	memcpy(vip->pool, now->pool, sizeof vip->pool);
	memcpy(vip->owner, now->owner, sizeof vip->owner);
}

// ---- backends ----

// A guessed port could send clients to another service, so the endpoint's DIPs must agree on one.
static int choose_port(const struct endpoint *e, uint16_t *ret_port, struct error *err)
{
	if (e->last_port != 0 || e->port == 0 || e->as_is) { // such an endpoint translates no port
		*ret_port = e->last_port == 0 ? e->port : 0;
		return 0;
	}
	if (e->n_dips == 0)
		return error_set(err, ERR_INVALID, "port: is required, because endpoint \"%s\" has no other backend", e->name);
	for (uint32_t i = 1; i < e->n_dips; i++)
		if (e->dips[i].port != e->dips[0].port)
			return error_set(err, ERR_INVALID,
			                 "port: is required, because the backends of endpoint \"%s\" have different ports",
			                 e->name);
	*ret_port = e->dips[0].port;
	return 0;
}

// Without a port, the edit removes all instances of the address.
static void remove_backend(const struct vip_edit *edit, struct endpoint *e)
{
	uint32_t n = 0;
	for (const struct endpoint_dip *d = e->dips; d < e->dips + e->n_dips; d++)
		if (!ip_addr_equal(&d->dip, &edit->dip) || (edit->port != 0 && d->port != 0 && d->port != edit->port))
			e->dips[n++] = *d;
	e->n_dips = n;
}

// The list loses its order, which vip_config_validate restores.
static int append_backend(const struct vip_edit *edit, struct endpoint *e, struct error *err)
{
	struct endpoint_dip backend = { .dip = edit->dip, .port = edit->port, .weight = 1 };
	if (edit->port == 0)
		TRY(choose_port(e, &backend.port, err));
	struct endpoint_dip *dips = memory_resize(e->dips, e->n_dips + 1, sizeof *dips);
	if (dips == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	e->dips = dips;
	dips[e->n_dips++] = backend;
	return 0;
}

static int add_backend(const struct vip_edit *edit, struct endpoint *e, struct error *err)
{
	const struct endpoint_dip *old =
		edit->port != 0 ? endpoint_lookup_backend(e, &edit->dip, edit->port) : endpoint_lookup_dip(e, &edit->dip);
	if (edit->port == 0 && old != nullptr && endpoint_dip_is_instance(e, old))
		return error_set(err, ERR_INVALID,
		                 "port: is required, because endpoint \"%s\" lists the address at several ports", e->name);
	if (old == nullptr)
		TRY(append_backend(edit, e, err));
	struct endpoint_dip *d = &e->dips[old != nullptr ? old - e->dips : e->n_dips - 1];
	if (edit->weight != 0)
		d->weight = edit->weight;
	if (edit->priority != 0)
		d->priority = edit->priority;
	return edit->sets_probe ? endpoint_set_own_probe(e, d, &edit->probe, err) : 0;
}

static int refuse_endpoint(const struct vip_config *vip, const char *fault, struct error *err)
{
	char names[ERROR_TEXT_BYTES] = "";
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		prose_append(names, sizeof names, "%s%s", i > 0 ? ", " : "", vip->endpoints[i].name);
	return error_advise(err, ERR_INVALID, ERROR_OPTION_ENDPOINT, "endpoint: %s; give --endpoint one of %s", fault,
	                    names);
}

static int edit_backends(const struct vip_edit *edit, struct vip_config *vip, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	const bool is_for_all = edit->endpoint[0] == '\0';
	uint32_t n_found = 0;
	ip_addr_format(&vip->vip, text);
	if (edit->kind == VIP_EDIT_ADD_BACKEND && is_for_all && edit->port != 0 && vip->n_endpoints > 1)
		return refuse_endpoint(vip, "is required with a port, because the VIP has several", err);
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		struct endpoint *e = &vip->endpoints[i];
		if (!is_for_all && strcmp(e->name, edit->endpoint) != 0)
			continue;
		n_found++;
		if (edit->kind == VIP_EDIT_REMOVE_BACKEND) {
			remove_backend(edit, e);
			continue;
		}
		TRY(add_backend(edit, e, err));
	}
	if (n_found > 0)
		return 0;
	if (vip->n_endpoints == 0)
		return error_set(err, ERR_INVALID, "vip: %s has no endpoints, so it has no backends", text);
	return refuse_endpoint(vip, "the VIP has none with that name", err);
}

// ---- all kinds ----

static int check_edit(const struct vip_edit *edit, const struct vip_config *now, const struct vip_config *then,
                      struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	ip_addr_format(&edit->vip, text);
	if (edit->kind > VIP_EDIT_SERVE)
		return error_set(err, ERR_INVALID, "this manager does not know edits of kind %u", edit->kind);
	if (edit->kind == VIP_EDIT_GIVE && ip_addr_is_unspecified(&edit->dip))
		return error_set(err, ERR_INVALID, "vm.dip: must not be all zeros");
	if (edit->kind == VIP_EDIT_GIVE && now == nullptr && edit->tenant[0] == '\0')
		return error_set(err, ERR_INVALID, "tenant: is missing, and %s is not configured yet", text);
	if (edit->kind == VIP_EDIT_TAKE && (now == nullptr || !vip_config_has_vm(now)))
		return error_set(err, ERR_NOT_FOUND, "vip: %s is given to no VM", text);
	if ((edit->kind == VIP_EDIT_POLICY || edit->kind == VIP_EDIT_SERVE || vip_edit_is_of_backend(edit)) &&
	    now == nullptr)
		return error_set(err, ERR_NOT_FOUND, "vip: %s is not configured", text);
	if (edit->kind == VIP_EDIT_ROLLBACK && now == nullptr && then == nullptr)
		return error_set(err, ERR_NOT_FOUND, "vip: %s was deleted at version %llu, and is not configured now", text,
		                 (unsigned long long)edit->to_version);
	return 0;
}

int vip_edits_resolve(const struct vip_edit *edit, const struct vip_config *now, const struct vip_config *then,
                      struct change *ret_change, struct error *err)
{
	struct vip_config draft = now != nullptr ? *now : (struct vip_config){ .vip = edit->vip }; // it borrows its lists
	TRY(check_edit(edit, now, then, err));
	if (edit->kind == VIP_EDIT_GIVE)
		give_to_vm(edit, &draft);
	else if (edit->kind == VIP_EDIT_TAKE)
		take_from_vm(edit, &draft);
	else if (edit->kind == VIP_EDIT_POLICY)
		draft.on_overload = (enum overload_policy)edit->on_overload;
	else if (edit->kind == VIP_EDIT_SERVE)
		draft.stays_at_holder = edit->stays_at_holder;
	else if (then != nullptr)
		restore_version(now, then, &draft);
	if (!draft.stays_at_holder) {
		memset(draft.preferred, 0, sizeof draft.preferred);
		memset(draft.sync_group, 0, sizeof draft.sync_group);
	}
	const bool is_unused = edit->kind == VIP_EDIT_TAKE && draft.n_endpoints == 0 && !draft.is_reserved;
	SCOPED(change_fini) struct change c = { .key = object_key_of_addr(OBJECT_VIP, &edit->vip) };
	c.is_delete = edit->kind == VIP_EDIT_ROLLBACK ? then == nullptr : is_unused;
	if (!c.is_delete) {
		c.vip = vip_config_clone(&draft);
		if (c.vip == nullptr)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
		if (vip_edit_is_of_backend(edit))
			TRY(edit_backends(edit, c.vip, err));
		TRY(vip_config_validate(c.vip, err));
	}
	*ret_change = TAKE(c);
	return 0;
}
