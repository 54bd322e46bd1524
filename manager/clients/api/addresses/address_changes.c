// Attaches, stops and deletes addresses, and sets their policies.
#include <string.h>

#include "common/base/scope.h"
#include "common/model/objects/machine.h"
#include "common/model/qualified_name.h"
#include "common/model/value_text.h"
#include "common/tls/credentials.h"
#include "manager/clients/api/addresses/addresses.h"
#include "manager/clients/api/addresses/attachment.h"
#include "manager/clients/api/plan/blocked_endpoints.h"
#include "manager/clients/api/plan/body.h"
#include "manager/clients/api/plan/plan.h"
#include "manager/clients/rpc/network_cache.h"
#include "manager/core/state/nic_rules.h"
#include "manager/core/state/run_rules.h"

#define VIPS_NAMED 5 // in a warning

static json_t *make_result(const struct submission *s, const char *what, const char *host)
{
	return submission_result(
		s, what, json_pack("{s:o, s:s*}", "dip", json_from_addr(&s->changes.items[0].key.addr), "host", host));
}

// A host's certificate may attach and stop, but may not ask the managers anything.
static bool may_ask(const struct api_call *call)
{
	return credentials_certificate(call->managers->credentials)->identity.role != IDENTITY_AGENT;
}

// Warns of the endpoints that the policy's groups block. A policy applies to all addresses of the VM's NIC.
static void warn_of_blocked(struct api_call *call, const struct dip_info *dip, const struct dip_policy *policy,
                            json_t *result)
{
	SCOPED(addr_list_fini) struct addr_list dips = {};
	int code = addr_list_append(&dips, &dip->dip);
	for (uint32_t i = 0; code == 0 && nic_rules_apply(&call->state) && i < call->state.dips.n; i++) {
		const struct dip_info *other = store_dip(&call->state, i);
		if (strcmp(other->host, dip->host) == 0 && strcmp(other->interface, dip->interface) == 0)
			code = addr_list_append(&dips, &other->dip);
	}
	blocked_endpoints_add_of_policy(call->client, policy, &dips, result);
}

// ---- attaching ----

// Asks the host whether it needs the interface for itself. A host that is not connected checks the interface when it
// gets the attachment.
int addresses_check_interface(struct api_call *call, const struct dip_info *dip)
{
	if (dip_info_is_vhost_user(dip) || !may_ask(call))
		return 0;
	const int code = client_ask_interface(call->client, dip->host, dip->interface, &call->nodes, &call->err);
	if (code != 0 && code != ERR_LIMIT) // the leader has more such queries than it answers at a time
		return code;
	call->err = (struct error){};
	const char *refusal = call->nodes.n > 0 ? call->nodes.items[0].refusal : "";
	return refusal[0] == '\0' ? 0 : error_set(&call->err, ERR_CONFLICT, "host %s refuses it: %s", dip->host, refusal);
}

// A VM that is attached once more keeps the MAC that its host has seen. The agent does this, too.
static int fetch_place(struct api_call *call, struct dip_info *dip)
{
	TRY(addresses_check_interface(call, dip));
	TRY(api_query(call, query_addr(OBJECT_DIP, QUERY_KEY, &dip->dip, WITH_POLICY | WITH_HOST)));
	if (!dip_info_has_mac(dip))
		TRY(api_query_more(call, query_name(OBJECT_DIP, QUERY_HOST, dip->host, 0)));
	store_complete_mac(&call->state, dip);
	return 0;
}

// Builds a policy that the request names in part on the stored one, so that the DIP keeps its other groups and limits.
// The managers do this for a start.
static int keep_protections(struct api_call *call, const json_t *args, struct attachment *a)
{
	const struct dip_info *dip = &a->changes[0].dip;
	const struct dip_policy *old = store_lookup_policy(&call->state, &dip->dip);
	struct lost_protections lost;
	if (a->n == 1 || dip->move.step == MOVE_START)
		return 0;
	protections_compare_policies(old, a->changes[1].policy, &lost);
	if (lost.n == 0)
		return 0;
	change_fini(&a->changes[1]);
	return attachment_read_policy(args, old, &a->changes[1], &call->err) == 0 ? 0 : api_bad_request(call);
}

// Names the groups that the DIP loses, except those that the caller may not see.
static void warn_of_lost_groups(struct api_call *call, const struct dip_policy *old, const struct dip_policy *policy,
                                json_t *result)
{
	SCOPED(store_fini) struct store groups = {};
	json_t *lost = json_array();
	for (uint32_t i = 0; old != nullptr && i < old->n_groups; i++) {
		bool is_kept = false;
		for (uint32_t k = 0; policy != nullptr && k < policy->n_groups; k++)
			is_kept |= ip_addr_equal(&old->groups[i], &policy->groups[k]);
		if (!is_kept && client_query_aside(call->client, query_addr(OBJECT_GROUP, QUERY_KEY, &old->groups[i], 0),
		                                   &groups, &(bool){ false }, &(struct error){}) != 0)
			break;
	}
	for (uint32_t i = 0; i < groups.groups.n; i++)
		json_array_append_new(lost, json_string(((const struct security_group *)store_at(&groups.groups, i))->name));
	body_warn_of_losses("the DIP", json_pack("{s:o}", "groups", lost), nullptr, result);
}

// Warns when the policy replaces a stricter one. The policy of a start is first merged with the old policy, as the
// managers do.
static void warn_of_lost(struct api_call *call, struct attachment *a, json_t *result)
{
	const struct store *state = &call->state;
	struct lost_protections lost;
	struct dip_info *dip = &a->changes[0].dip;
	const struct dip_policy *old = store_lookup_policy(state, &dip->dip);
	const bool is_merged = dip->move.step == MOVE_START;
	const struct dip_info *last_run = store_lookup_address(state, &dip->dip);
	if (a->n == 1 || old == nullptr || (is_merged && run_rules_declare(state, last_run, dip, &a->changes[1]) != 0))
		return;
	if (!a->changes[1].is_delete)
		nic_rules_settle_firewall(state, a->changes[1].policy);
	protections_compare_policies(old, a->changes[1].policy, &lost);
	json_object_set_new(result, "warnings", plan_add_lost(json_array(), &lost));
	warn_of_lost_groups(call, old, a->changes[1].policy, result);
}

// Returns an object with a key for each optional field that the attachment has set. The values do not matter.
static json_t *list_options(const struct dip_info *dip, const struct dip_policy *policy)
{
	json_t *set = json_object();
	if (dip_info_has_via(dip))
		json_object_set_new(set, "via", json_true());
	if (!ip_addr_is_unspecified(&dip->dns[0]))
		json_object_set_new(set, "dns", json_true());
	if (!ip_addr_is_unspecified(&dip->gateway))
		json_object_set_new(set, "gateway", json_true());
	if (policy != nullptr && policy->tenant[0] != '\0')
		json_object_set_new(set, "tenant", json_true());
	return set;
}

// Warns of the optional fields that the address loses. Unlike a start, a plain attachment keeps no field that it omits.
// The policy stays only if the request names no part of it.
static void warn_of_omissions(const struct store *state, const struct attachment *a, const json_t *args, json_t *result)
{
	const struct dip_info *old = store_lookup_address(state, &a->changes[0].dip.dip);
	if (old == nullptr)
		return;
	json_auto_t *before = list_options(old, a->n > 1 ? store_lookup_policy(state, &old->dip) : nullptr);
	json_auto_t *warnings = json_array();
	if (strcmp(old->vm, a->changes[0].dip.vm) != 0)
		json_array_append_new(warnings, json_sprintf("VM %s on host %s loses the address", old->vm, old->host));
	body_warn_of_omissions("the attachment", before, nullptr, args, warnings);
	body_add_warnings(result, warnings);
}

static int submit_attachment(struct api_call *call, const json_t *args, enum move_step step, json_t **ret_result)
{
	SCOPED(attachment_fini) struct attachment a = {};
	struct dip_info *dip = &a.changes[0].dip;
	if (attachment_read(args, step, &a, &call->err) != 0)
		return api_bad_request(call);
	struct submission s = { .changes = { a.n, a.n, a.changes } };
	if (may_ask(call)) {
		TRY(fetch_place(call, dip));
		TRY(schema_step_from(call->state.schema, call->managers, &s.changes, &s.schema, &call->err));
	}
	TRY(keep_protections(call, args, &a));
	TRY(edit_submit(call, args, a.changes[0].key, &s));
	call->is_created = !s.terms.is_dry_run && store_lookup_address(&call->state, &dip->dip) == nullptr;
	*ret_result = make_result(&s, step == MOVE_PREPARE ? "prepared" : "attached", dip->host);
	warn_of_lost(call, &a, *ret_result);
	const struct network *network = network_cache_match(call->client, &dip->dip);
	if (network != nullptr)
		attachment_warn_of_name(&a, network->name, *ret_result);
	if (step == MOVE_NONE)
		warn_of_omissions(&call->state, &a, args, *ret_result);
	if (step != MOVE_PREPARE)
		address_warn_of_route(call, store_lookup_address(&call->state, &dip->dip), dip->host, *ret_result);
	if (a.n > 1 && may_ask(call))
		warn_of_blocked(call, dip, a.changes[1].policy, *ret_result);
	return 0;
}

static int try_attach(struct api_call *call, json_t *args, json_t **ret_result)
{
	return submit_attachment(call, args, json_get_flag(args, "replace") ? MOVE_NONE : MOVE_START, ret_result);
}

int addresses_attach(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, try_attach, ret_result);
}

static int try_prepare(struct api_call *call, json_t *args, json_t **ret_result)
{
	return submit_attachment(call, args, MOVE_PREPARE, ret_result);
}

int addresses_prepare_move(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, try_prepare, ret_result);
}

// ---- stopping and deleting ----

// Overwrites the host and the VM where the arguments name them.
static int read_names(struct api_call *call, const json_t *args, struct dip_info *dip)
{
	if ((json_given(args, "host") != nullptr && edit_read_name(args, "host", dip->host, &call->err) != 0) ||
	    (json_given(args, "vm") != nullptr && edit_read_name(args, "vm", dip->vm, &call->err) != 0))
		return api_bad_request(call);
	return 0;
}

// Refuses a stop that names the wrong VM or host. The managers would ignore it, but a caller who has mistyped a name
// should get an error.
static int check_stop(const json_t *args, const struct dip_info *dip, const struct dip_info *asked, struct error *err)
{
	if (dip_info_is_shared(dip))
		return error_set(err, ERR_CONFLICT, "dip: %s is a shared address; stop the VM by its own address",
		                 IP_ADDR_TEXT(&dip->dip));
	if (strcmp(dip->vm, asked->vm) != 0 || (dip->move.number == 0 && strcmp(dip->host, asked->host) != 0))
		return error_set(err, ERR_CONFLICT, "dip: %s belongs to VM \"%s\" on host \"%s\"", IP_ADDR_TEXT(&dip->dip),
		                 dip->vm, dip->host);
	if (json_given(args, "host") == nullptr && dip->move.other_interface[0] != '\0')
		return error_set(err, ERR_CONFLICT, "host: is needed, since VM \"%s\" moves between \"%s\" and \"%s\"", dip->vm,
		                 dip->host, dip->move.other_host);
	return 0;
}

static int try_stop(struct api_call *call, json_t *args, json_t **ret_result)
{
	const struct dip_info *dip = may_ask(call) ? address_fetch(call, args, WITH_POLICY) : nullptr;
	struct dip_info asked = dip != nullptr ? *dip : (struct dip_info){ .dip = json_get_addr(args, "dip") };
	if (call->err.code != 0)
		return call->err.code;
	TRY(read_names(call, args, &asked));
	if (dip != nullptr)
		TRY(check_stop(args, dip, &asked, &call->err));
	struct change stop = change_of_step(&asked, asked.host, MOVE_STOP);
	struct submission s = { .changes = { 1, 1, &stop } };
	TRY(edit_submit(call, args, stop.key, &s));
	*ret_result = make_result(&s, "stopped", asked.host);
	return 0;
}

int addresses_stop(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, try_stop, ret_result);
}

static json_t *find_vips(const struct store *state, const struct ip_addr *dip)
{
	json_t *vips = json_array();
	for (uint32_t i = 0; i < state->vips.n; i++)
		if (vip_config_has_dip(store_vip(state, i), dip) && !store_is_disowned(state, &store_vip(state, i)->vip, dip))
			json_array_append_new(vips, json_from_addr(&store_vip(state, i)->vip));
	return vips;
}

// Warns that the documents of these VIPs still name the DIP, which gets no new connections from now on.
static json_t *warn_of_vips(const char *dip, const json_t *vips)
{
	char names[VIPS_NAMED * (IP_ADDR_TEXT_BYTES + 2) + 32] = "";
	const size_t n = json_array_size(vips);
	for (size_t i = 0; i < n && i < VIPS_NAMED; i++) {
		const size_t used = strlen(names);
		text_format(names + used, sizeof names - used, "%s%s", i > 0 ? ", " : "",
		            json_string_value(json_array_get(vips, i)));
	}
	if (n > VIPS_NAMED)
		text_format(names + strlen(names), sizeof names - strlen(names), " and %zu more", n - VIPS_NAMED);
	return json_pack("[o]",
	                 json_sprintf("%s is in use by VIP%s %s, and gets no new connections before it is attached again",
	                              dip, n > 1 ? "s" : "", names));
}

void addresses_warn_of_vips(const struct store *state, const struct ip_addr *dip, json_t *warnings)
{
	json_auto_t *vips = find_vips(state, dip);
	json_auto_t *own = json_array_size(vips) > 0 ? warn_of_vips(IP_ADDR_TEXT(dip), vips) : nullptr;
	json_array_extend(warnings, own);
}

// A DIP that moves, or has moved, only leaves the host.
static int confine_to_host(const struct dip_info *dip, const char *host, struct change *delete, struct error *err)
{
	if (!dip->is_stopped && dip->move.number != 0 && !dip_info_is_shared(dip))
		*delete = change_of_step(dip, host, MOVE_LEAVE);
	else if (strcmp(dip->host, host) != 0)
		return error_set(err, ERR_CONFLICT, "dip: %s is attached on host \"%s\", not on \"%s\"",
		                 IP_ADDR_TEXT(&dip->dip), dip->host, host);
	return 0;
}

static int delete_address(struct api_call *call, json_t *args, bool must_be_shared, json_t **ret_result)
{
	struct dip_info asked = { .dip = json_get_addr(args, "dip") };
	struct change delete = { .key = object_key_of_addr(OBJECT_DIP, &asked.dip), .is_delete = true };
	struct submission s = { .changes = { 1, 1, &delete } };
	TRY(read_names(call, args, &asked));
	TRY(api_query(call, query_addr(OBJECT_DIP, QUERY_KEY, &asked.dip, WITH_POLICY)));
	TRY(api_query_more(call, query_addr(OBJECT_VIP, QUERY_DIP, &asked.dip, 0)));
	const struct dip_info *dip = store_lookup_address(&call->state, &asked.dip);
	if (must_be_shared && (dip == nullptr || !dip_info_is_shared(dip)))
		return error_set(&call->err, ERR_NOT_FOUND, "dip: %s is not a shared address", IP_ADDR_TEXT(&asked.dip));
	const char *host = asked.host[0] != '\0' ? asked.host : nullptr;
	if (dip != nullptr && host != nullptr)
		TRY(confine_to_host(dip, host, &delete, &call->err));
	TRY(edit_submit(call, args, delete.key, &s));
	const bool stays =
		dip != nullptr && !delete.is_delete && (strcmp(dip->host, asked.host) != 0 || dip->move.is_incoming);
	json_t *vips = find_vips(&call->state, &asked.dip);
	*ret_result = make_result(&s, stays ? "left" : "deleted", host);
	if (!stays && json_array_size(vips) > 0)
		json_object_set_new(*ret_result, "warnings", warn_of_vips(json_get_text(*ret_result, "dip"), vips));
	json_object_set_new(*ret_result, "vips", vips);
	return 0;
}

static int try_delete(struct api_call *call, json_t *args, json_t **ret_result)
{
	return delete_address(call, args, false, ret_result);
}

int addresses_delete(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, try_delete, ret_result);
}

static int try_unshare(struct api_call *call, json_t *args, json_t **ret_result)
{
	return delete_address(call, args, true, ret_result);
}

int addresses_unshare(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, try_unshare, ret_result);
}

// ---- policies ----

// Until the site is finalized, a VM with groups in one family is still open in the other.
static json_t *warn_of_other_dips(const struct store *state, const struct dip_info *dip)
{
	json_t *warnings = json_array();
	for (uint32_t i = 0; !nic_rules_apply(state) && i < state->dips.n; i++) {
		const struct dip_info *other = store_dip(state, i);
		if (other == dip || strcmp(other->host, dip->host) != 0 || strcmp(other->interface, dip->interface) != 0)
			continue;
		const struct dip_policy *p = store_lookup_policy(state, &other->dip);
		if (p == nullptr || p->n_groups == 0)
			json_array_append_new(
				warnings, json_sprintf("the VM's other DIP, %s, has no security groups", IP_ADDR_TEXT(&other->dip)));
	}
	return warnings;
}

// Puts the missing group's name into the error, since the managers know only its hash. A placer sees no groups, so all
// groups would seem to be missing for that caller.
static void name_missing_group(struct api_call *call, const json_t *names, const struct dip_policy *p)
{
	const struct query query = { .kind = OBJECT_GROUP, .by = QUERY_KEY, .n_addrs = p->n_groups, .addrs = p->groups };
	struct error err = {};
	if (strcmp(call->err.field, "groups") != 0 || client_query_more(call->client, query, &call->state, &err) != 0 ||
	    (p->n_groups > 1 && call->state.groups.n == 0 && !call->state.has_keys))
		return;
	for (size_t i = 0; i < json_array_size(names); i++) {
		char buf[VIP_NAME_BYTES];
		const char *name = qualified_name_within(json_string_value(json_array_get(names, i)), p->tenant, buf);
		const struct ip_addr id = security_group_id(p->tenant, name);
		if (store_lookup_group(&call->state, &id) == nullptr) {
			error_set(&call->err, ERR_NOT_FOUND, "groups[%zu]: there is no security group %s/%s", i, p->tenant, name);
			return;
		}
	}
}

static int submit_policy(struct api_call *call, const json_t *args, const struct dip_info *dip, struct change *put,
                         json_t **ret_result)
{
	struct lost_protections lost;
	struct submission s = { .changes = { 1, 1, put } };
	const struct object_key key = object_key_of(OBJECT_DIP, dip);
	const bool has_groups = put->policy != nullptr && put->policy->n_groups > 0;
	TRY(schema_step_from(call->state.schema, call->managers, &s.changes, &s.schema, &call->err));
	const int code = edit_submit(call, args, key, &s);
	if (code == ERR_NOT_FOUND && has_groups)
		name_missing_group(call, json_object_get(args, "groups"), put->policy);
	if (code != 0)
		return code;
	if (!put->is_delete)
		nic_rules_settle_firewall(&call->state, put->policy);
	protections_compare_policies(store_lookup_policy(&call->state, &dip->dip), put->policy, &lost);
	*ret_result = make_result(&s, "set", nullptr);
	json_object_set_new(*ret_result, "warnings",
	                    plan_add_lost(has_groups ? warn_of_other_dips(&call->state, dip) : json_array(), &lost));
	warn_of_lost_groups(call, store_lookup_policy(&call->state, &dip->dip), put->policy, *ret_result);
	warn_of_blocked(call, dip, put->policy, *ret_result);
	return 0;
}

static int try_set(struct api_call *call, json_t *args, json_t **ret_result)
{
	const struct dip_info *dip = address_fetch(call, args, WITH_POLICY);
	if (dip == nullptr)
		return call->err.code;
	TRY(api_query_more(call, query_name(OBJECT_DIP, QUERY_HOST, dip->host, WITH_POLICY)));
	SCOPED(change_fini) struct change put = {};
	if (attachment_read_policy(args, store_lookup_policy(&call->state, &dip->dip), &put, &call->err) != 0)
		return api_bad_request(call);
	if (dip_policy_is_closed(put.policy) && dip_info_is_machine(dip))
		return error_set(&call->err, ERR_CONFLICT,
		                 "firewall: %s is a server's own address, so give it security groups instead",
		                 IP_ADDR_TEXT(&dip->dip));
	if (!put.is_delete && nic_rules_apply(&call->state))
		put.policy->named_parts = attachment_policy_parts(args);
	return submit_policy(call, args, dip, &put, ret_result);
}

int addresses_set(struct api_call *call, json_t *args, json_t **ret_result)
{
	if (attachment_policy_parts(args) == 0)
		return api_refuse(call, "the request needs tenant, groups, firewall, egress_pps or egress_bps");
	return edit_run(call, args, try_set, ret_result);
}
