// Each edit is predicted here, for its warnings and its plan, and is bound to the version that the prediction read.
//
// Edits of backends come from many callers at once, and would keep overtaking each other. So they are not bound, and
// the leader applies them one after the other (manager/io/peers/questions.c).
#include "manager/clients/api/vips/changes/vip_editing.h"

#include "common/base/scope.h"
#include "common/io/json/fields_json.h"
#include "common/model/typed_addr.h"
#include "common/model/value_text.h"
#include "manager/clients/api/vips/changes/probe_text.h"
#include "manager/clients/api/vips/changes/vip_change.h"
#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/api/names/vm_lookup.h"
#include "manager/clients/api/plan/edit.h"
#include "manager/clients/api/plan/plan.h"
#include "manager/clients/api/plan/versions.h"
#include "manager/core/edits/vip_edits.h"
#include "manager/clients/documents/vip_network.h"
#include "manager/core/state/addr_list.h"

// No edit can name a protection. For example, a VM that gets a VIP with endpoints would not get their access lists.
static int check_protections(const struct vip_config *before, const struct vip_config *after, struct error *err)
{
	struct lost_protections lost;
	protections_compare_vips(before, after, &lost);
	if (lost.n == 0)
		return 0;
	return error_set(err, ERR_INVALID,
	                 "this would drop a protection (%s); apply a document with vm.allow and vm.deny instead",
	                 lost.items[0]);
}

static int predict_edit(struct api_call *call, const struct vip_edit *edit, struct vip_change *c)
{
	const struct vip_config *now = store_lookup_vip(&call->state, &edit->vip);
	if (edit->kind != VIP_EDIT_ROLLBACK) {
		TRY(vip_edits_resolve(edit, now, nullptr, &c->change, &call->err));
		return check_protections(now, c->change.vip, &call->err);
	}
	SCOPED(vip_version_fini) struct vip_version then = {};
	TRY(versions_get(call->client, &edit->vip, edit->to_version, &then, &call->err));
	return vip_edits_resolve(edit, now, then.config, &c->change, &call->err);
}

static int send_edit(struct api_call *call, const struct vip_edit *edit, struct submission *s)
{
	const struct message m = { .type = MESSAGE_VIP_EDIT_REQUEST, .vip_edit = *edit };
	struct message reply;
	TRY(client_request(call->client, &m, MESSAGE_COMMAND_REPLY, &reply, &call->err));
	s->version = reply.version;
	s->is_unchanged = reply.is_unchanged;
	s->terms.is_dry_run = edit->is_dry_run;
	return 0;
}

// Refuses an edit whose prediction has failed. The leader's reason takes precedence over the predicted reason, because
// the caller may lack the right to ask at all.
static int refuse_edit(struct api_call *call, struct vip_edit edit)
{
	edit.is_dry_run = true;
	if (call->err.code == ERR_INVALID || call->err.code == ERR_NOT_FOUND)
		(void)send_edit(call, &edit, &(struct submission){});
	if (edit.kind == VIP_EDIT_GIVE && call->err.code == ERR_INVALID)
		api_bad_request(call);
	return call->err.code;
}

static void warn_of_closed_vm(struct api_call *call, struct vip_change *c)
{
	const struct vip_vm *vm = &c->change.vip->vm;
	SCOPED(store_fini) struct store state = {};
	if (client_query_aside(call->client, query_addr(OBJECT_DIP, QUERY_KEY, &vm->dip, WITH_POLICY), &state,
	                       &(bool){ false }, &(struct error){}) != 0)
		return;
	const enum policy_protection protection = dip_policy_protection(store_lookup_policy(&state, &vm->dip));
	const char *text = nullptr;
	if (vm->n_open == 0 && protection == PROTECTION_CLOSED)
		text = "the VM is closed, so the address admits no connections: name its ports with `vip give --open`";
	else if (vm->n_open > 0 && protection == PROTECTION_GROUPS)
		text = "vm.open has no effect, because the VM's security groups decide";
	else if (vm->n_open > 0 && protection != PROTECTION_CLOSED)
		text = "vm.open has no effect, because the VM is open at all its ports";
	if (text != nullptr && c->warnings == nullptr)
		c->warnings = json_array();
	if (text != nullptr)
		json_array_append_new(c->warnings, json_string(text));
}

// Drains are no part of a VIP's versions, and a drained backend may be under repair, so a rollback ends none.
static void warn_of_drains(const struct store *state, struct vip_change *c)
{
	const struct vip_config *vip = c->change.vip;
	SCOPED(addr_list_fini) struct addr_list dips = {};
	if (c->warnings == nullptr)
		c->warnings = json_array();
	if (addr_list_of_dips(vip, &dips) != 0)
		return;
	for (uint32_t i = 0; i < dips.n; i++)
		if (versions_has_backend(vip, &dips.items[i]) &&
		    store_lookup_drain(state, &dips.items[i], &vip->vip) != nullptr)
			json_array_append_new(c->warnings, json_sprintf("backend %s keeps its drain, which no rollback ends; it "
			                                                "gets no new connections until you undrain it",
			                                                IP_ADDR_TEXT(&dips.items[i])));
}

static int submit_edit(struct api_call *call, struct vip_edit edit, struct vip_change *c)
{
	struct submission *s = &c->submission;
	TRY(api_query(call, query_addr(OBJECT_VIP, QUERY_KEY, &edit.vip, WITH_NETWORK)));
	const bool is_of_backend = vip_edit_is_of_backend(&edit);
	if (is_of_backend)
		vm_lookup_in_network_of(&call->state, &edit.vip, &edit.dip);
	if (!edit.has_expect && !is_of_backend) {
		TRY(versions_find(call->client, &edit.vip, call->state.version, &edit.expect, &call->err));
		edit.has_expect = true;
	}
	if (predict_edit(call, &edit, c) != 0)
		return refuse_edit(call, edit);
	if (!c->change.is_delete)
		TRY(vip_change_review(call, c));
	c->is_new &= edit.kind == VIP_EDIT_GIVE; // the rollback of a deleted VIP answers 200
	// An older leader would ignore the open ports or the priority, or replace another instance.
	if ((edit.n_open > 0 || edit.kind == VIP_EDIT_ADD_BACKEND) && s->schema.refusal.code != 0)
		return error_copy(&call->err, &s->schema.refusal);
	if (edit.kind == VIP_EDIT_GIVE)
		warn_of_closed_vm(call, c);
	if (edit.kind == VIP_EDIT_ROLLBACK)
		vip_change_warn_of_owner(call, c);
	if (edit.kind == VIP_EDIT_ROLLBACK && !c->change.is_delete)
		warn_of_drains(&call->state, c);
	s->changes = (struct change_list){ 1, 1, &c->change };
	return send_edit(call, &edit, s);
}

bool vip_editing_parse_prefix(const char *text, struct ip_prefix *ret_prefix)
{
	return typed_prefix_parse_any(text, ret_prefix, nullptr) == 0 && !ip_addr_is_v4(&ret_prefix->addr) &&
	       ret_prefix->bits < 128;
}

static int read_target(struct api_call *call, const json_t *args, struct vip_edit *edit)
{
	struct ip_prefix prefix;
	edit->is_dry_run = json_get_flag(args, "dry_run");
	edit->has_expect = json_given(args, "if_version") != nullptr;
	edit->expect = json_get_number(args, "if_version");
	if (!vip_editing_parse_prefix(json_get_text(args, "vip"), &prefix))
		return vip_find_addr(call, json_get_text(args, "vip"), &edit->vip);
	edit->vip = prefix.addr;
	edit->prefix_bits = prefix.bits;
	return 0;
}

static int run_edit(struct api_call *call, const json_t *args, struct vip_edit edit, const char *what,
                    json_t **ret_result)
{
	TRY(read_target(call, args, &edit));
	SCOPED(vip_change_fini) struct vip_change c = {};
	int code = submit_edit(call, edit, &c);
	if (code == 0)
		code = vip_change_finish(call, &c, edit.kind == VIP_EDIT_TAKE && c.change.is_delete ? "deleted" : what,
		                         ret_result);
	if (edit.has_expect)
		api_fail_precondition(call);
	return code;
}

int vip_editing_give(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct vip_edit edit = { .kind = VIP_EDIT_GIVE,
		                     .dip = json_get_addr(args, "dip"),
		                     .as_is = json_get_flag(args, "as_is") || json_get_flag(args, "dhcp"),
		                     .by_dhcp = json_get_flag(args, "dhcp"),
		                     .is_direct = json_get_flag(args, "direct") };
	if (json_given(args, "tenant") != nullptr &&
	    (!text_copy(edit.tenant, sizeof edit.tenant, json_get_text(args, "tenant")) || !text_is_name(edit.tenant)))
		return api_refuse(
			call,
			"tenant: must be 1 to 63 characters from A-Z a-z 0-9 . _ - and begin with a letter or digit, got \"%.63s\"",
			json_get_text(args, "tenant"));
	edit.sets_open = json_given(args, "open") != nullptr;
	if (edit_read_ports(args, "open", LIMIT_OPEN_PORTS, edit.open, &edit.n_open, &call->err) != 0)
		return api_bad_request(call);
	return run_edit(call, args, edit, "given", ret_result);
}

int vip_editing_take(struct api_call *call, json_t *args, json_t **ret_result)
{
	const struct vip_edit edit = { .kind = VIP_EDIT_TAKE, .reserves = json_get_flag(args, "reserve") };
	return run_edit(call, args, edit, "taken", ret_result);
}

int vip_editing_set_policy(struct api_call *call, json_t *args, json_t **ret_result)
{
	enum overload_policy policy = OVERLOAD_POLICE;
	(void)overload_policy_parse(json_get_text(args, "on_overload"), &policy);
	return run_edit(call, args, (struct vip_edit){ .kind = VIP_EDIT_POLICY, .on_overload = policy }, "applied",
	                ret_result);
}

int vip_editing_set_serve(struct api_call *call, json_t *args, json_t **ret_result)
{
	const struct vip_edit edit = { .kind = VIP_EDIT_SERVE,
		                           .stays_at_holder = strcmp(json_get_text(args, "serve"), "holder") == 0 };
	return run_edit(call, args, edit, "applied", ret_result);
}

int vip_editing_roll_back(struct api_call *call, json_t *args, json_t **ret_result)
{
	const struct vip_edit edit = { .kind = VIP_EDIT_ROLLBACK, .to_version = json_get_number(args, "to") };
	return run_edit(call, args, edit, "rolled back", ret_result);
}

static int read_own_probe(const char *text, struct probe *ret_probe, struct error *err)
{
	struct json_reader r;
	json_auto_t *backends = json_pack("[{}]");
	TRY(probe_text_parse(text, false, nullptr, backends, err));
	json_reader_init(&r, json_object_get(json_array_get(backends, 0), "probe"), "probe.", err);
	fields_json_read(&r, &probe_record, ret_probe);
	return json_reader_finish(&r);
}

static int attempt_backend(struct api_call *call, json_t *args, enum vip_edit_kind kind, json_t **ret_result)
{
	struct vip_edit edit = { .kind = kind,
		                     .dip = json_get_addr(args, "dip"),
		                     .port = (uint16_t)json_get_number(args, "port"),
		                     .weight = (uint16_t)json_get_number(args, "weight") };
	edit.priority = (uint8_t)json_get_number(args, "priority");
	if (json_given(args, "backup") != nullptr && edit.priority != 0) {
		error_set(&call->err, ERR_INVALID, "priority: cannot be combined with \"backup\", which means priority 2");
		return api_bad_request(call);
	}
	if (json_given(args, "backup") != nullptr)
		edit.priority = json_get_flag(args, "backup") ? 2 : 1;
	edit.sets_probe = json_given(args, "probe") != nullptr;
	if (edit.sets_probe && read_own_probe(json_get_text(args, "probe"), &edit.probe, &call->err) != 0)
		return api_bad_request(call);
	// A null is refused too, because a script with an unset variable does not mean all endpoints.
	if (json_object_get(args, "endpoint") != nullptr &&
	    edit_read_name(args, "endpoint", edit.endpoint, &call->err) != 0)
		return api_bad_request(call);
	return run_edit(call, args, edit, kind == VIP_EDIT_ADD_BACKEND ? "added" : "removed", ret_result);
}

static int attempt_addition(struct api_call *call, json_t *args, json_t **ret_result)
{
	return attempt_backend(call, args, VIP_EDIT_ADD_BACKEND, ret_result);
}

static int attempt_removal(struct api_call *call, json_t *args, json_t **ret_result)
{
	return attempt_backend(call, args, VIP_EDIT_REMOVE_BACKEND, ret_result);
}

int vip_editing_add_backend(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, attempt_addition, ret_result);
}

int vip_editing_remove_backend(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, attempt_removal, ret_result);
}
