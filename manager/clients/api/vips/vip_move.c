#include "manager/clients/api/vips/vip_move.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "manager/clients/api/facts/role_view.h"
#include "manager/clients/api/facts/vip_arrivals.h"
#include "manager/clients/api/names/vip_find.h"

#define POLL_MS 100
#define WAIT_MS 5000 // the mux's offer has lapsed by then

const struct vip_config *vip_move_choose_family(struct api_call *call)
{
	if (call->err.code != ERR_CONFLICT || call->state.vips.n != 2)
		return nullptr;
	const struct vip_config *a = store_vip(&call->state, 0);
	const struct vip_config *b = store_vip(&call->state, 1);
	if (strcmp(a->tenant, b->tenant) != 0 || strcmp(a->sync_group, b->sync_group) != 0)
		return nullptr;
	call->err = (struct error){};
	return a->stays_at_holder ? a : b;
}

// Returns the VIP to move, or NULL with the reason in call->err.
static const struct vip_config *find_service(struct api_call *call, const char *text)
{
	struct found_vip found;
	return vip_find(call, text, 0, &found) == 0 ? found.config : vip_move_choose_family(call);
}

struct candidate {
	const char *name;
	const struct vip_role *role; // NULL: there is no such server
};

struct candidates {
	uint32_t n_active;
	struct candidate active;
	struct candidate preferred;
	struct candidate target;
};

static uint32_t rank_standby(const struct vip_role *role)
{
	if (role->blocker == BLOCKER_NONE)
		return 2u + role->is_preferred;
	return role->blocker == BLOCKER_SOME_BACKENDS;
}

// Without a name, the target is the best standby.
static struct candidates list_candidates(const struct node_list *muxes, const struct ip_addr *vip, const char *to)
{
	struct candidates all = {};
	for (uint32_t i = 0; i < muxes->n; i++) {
		const struct candidate c = { muxes->items[i].name, role_view_lookup(&muxes->items[i], vip) };
		if (c.role == nullptr)
			continue;
		all.n_active += c.role->is_active;
		if (c.role->is_active)
			all.active = c;
		if (c.role->is_preferred)
			all.preferred = c;
		const bool is_best = all.target.role == nullptr || rank_standby(c.role) > rank_standby(all.target.role);
		if (to != nullptr ? strcmp(c.name, to) == 0 : is_best && !c.role->is_active)
			all.target = c;
	}
	return all;
}

static int check_target(const struct store *state, const struct candidates *c, struct error *err)
{
	const struct vip_role *target = c->target.role;
	if (target->is_active)
		return 0;
	const bool is_no_worse = target->blocker == BLOCKER_SOME_BACKENDS && c->active.role->blocker != BLOCKER_NONE;
	if (target->blocker != BLOCKER_NONE && !is_no_worse)
		return error_set(err, ERR_CONFLICT, "%s cannot take over: %s", c->target.name,
		                 role_view_blocker(state, c->target.name, target));
	if (c->preferred.role != nullptr && !target->is_preferred && c->preferred.role->blocker == target->blocker)
		return error_set(err, ERR_CONFLICT,
		                 "the VIP prefers %s, which would take it back; prefer %s instead, or drain %s",
		                 c->preferred.name, c->target.name, c->preferred.name);
	return 0;
}

static int plan_move(struct api_call *call, const struct vip_config *vip, const char *to, struct vip_move *ret_move)
{
	struct error *err = &call->err;
	if (!vip->stays_at_holder)
		return error_set(err, ERR_CONFLICT, "vip: all its servers are active; only a VIP with `serve: holder` moves");
	TRY(vip_arrivals_ask(call->client, &vip->vip, &call->nodes, err));
	const char *limit = role_view_explain(&call->nodes, &call->state, vip);
	if (limit != nullptr)
		return error_set(err, ERR_CONFLICT, "vip: cannot be moved: %s", limit);
	const struct candidates c = list_candidates(&call->nodes, &vip->vip, to);
	if (c.active.role == nullptr || c.n_active > 1)
		return error_set(err, ERR_CONFLICT, "vip: %u connected servers are active; see `anantactl status`", c.n_active);
	if (c.target.role == nullptr && to != nullptr)
		return error_set(err, ERR_CONFLICT, "to: \"%s\" is not a connected server in the VIP's subnet", to);
	if (c.target.role == nullptr)
		return error_set(err, ERR_CONFLICT, "vip: no connected server stands by");
	ret_move->vip = vip->vip;
	text_copy(ret_move->from, sizeof ret_move->from, c.active.name);
	text_copy(ret_move->to, sizeof ret_move->to, c.target.name);
	return check_target(&call->state, &c, err);
}

static int carry_out_move(struct api_call *call, const struct vip_move *move)
{
	const struct message request = { .type = MESSAGE_VIP_MOVE_REQUEST, .vip_move = *move };
	struct message reply;
	TRY(client_request(call->client, &request, MESSAGE_COMMAND_REPLY, &reply, &call->err));
	message_fini(&reply);
	for (const uint64_t end_ms = clock_ms(CLOCK_MONOTONIC) + WAIT_MS; clock_ms(CLOCK_MONOTONIC) < end_ms;) {
		clock_sleep(POLL_MS);
		TRY(vip_arrivals_ask(call->client, &move->vip, &call->nodes, &call->err));
		const struct candidates c = list_candidates(&call->nodes, &move->vip, move->to);
		if (c.n_active == 1 && c.active.role == c.target.role)
			return 0;
	}
	return error_set(&call->err, ERR_CONFLICT, "%s has not taken over from %s; see `anantactl status`", move->to,
	                 move->from);
}

int vip_move_run(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct vip_move move = {};
	const char *to = json_string_value(json_object_get(args, "to"));
	if (to != nullptr && !text_is_name(to))
		return api_refuse(call, "to: must be the name of a server");
	const struct vip_config *vip = find_service(call, json_get_text(args, "vip"));
	if (vip == nullptr)
		return call->err.code;
	TRY(plan_move(call, vip, to, &move));
	TRY(carry_out_move(call, &move));
	*ret_result = json_pack("{s:s, s:o, s:s, s:s}", "result", strcmp(move.from, move.to) != 0 ? "moved" : "unchanged",
	                        "vip", json_from_addr(&move.vip), "from", move.from, "to", move.to);
	return 0;
}
