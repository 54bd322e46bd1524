// Drains a server before a reboot: its host, its mux, and the leadership of its manager. Each step can be repeated.
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/stored_causes.h"
#include "manager/clients/api/nodes/node_json.h"
#include "manager/clients/api/nodes/nodes.h"
#include "manager/clients/api/nodes/server_quorum.h"
#include "manager/core/machines/drained_server.h"
#include "manager/core/machines/lost_server.h"

struct server_facts {
	char name[NAME_BYTES];
	bool has_host;
	bool has_mux;
	bool is_mux_drained;
	bool is_drained; // by this operation
	uint64_t manager_id; // 0: it has none
	enum quorum_step step;
	uint64_t heir;
};

static int fetch_server(struct api_call *call, const json_t *args, struct server_facts *f)
{
	struct object_key key;
	const struct store *state = &call->state;
	TRY(node_fetch(call, args, OBJECT_HOST, &key));
	TRY(api_query_more(call, query_all(OBJECT_MUX, 0)));
	TRY(api_query_more(call, query_all(OBJECT_MANAGER, 0)));
	const struct node_info *host = store_lookup_host(state, key.name);
	const struct node_info *mux = store_lookup_mux(state, key.name);
	if (host == nullptr && mux == nullptr)
		return error_set(&call->err, ERR_NOT_FOUND,
		                 "server: no server \"%s\" is known; `anantactl server list` lists them", key.name);
	memcpy(f->name, key.name, sizeof f->name);
	f->has_host = host != nullptr;
	f->has_mux = mux != nullptr;
	f->is_mux_drained = node_lookup_mux_drain(state, key.name) != nullptr;
	f->is_drained = drained_server_is(state, key.name);
	f->manager_id = lost_server_manager_of(state, mux != nullptr ? mux : host);
	return 0;
}

// Asks the managers which step their quorum needs before the server goes down. Call this after fetch_server.
static int ask_managers(struct api_call *call, struct server_facts *f)
{
	if (f->manager_id == 0)
		return 0;
	SCOPED_MEMORY struct cluster_view *view = memory_array(1, sizeof *view);
	if (view == nullptr)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	TRY(cluster_view_ask(call->managers, false, view, &call->err));
	f->step = server_quorum_step(&call->state, view, f->manager_id, &f->heir);
	if (f->step == QUORUM_YIELD && !f->has_mux) // the vote follows the drain of the mux
		f->step = QUORUM_NEEDS;
	return 0;
}

// ---- the steps of a change ----

// Runs an operation of the host or the mux, and adds its outcome to `all`. `plan` gets its warnings and its risks.
static int run_step(struct api_call *call, const struct server_facts *f, edit_fn *operation, struct submission *all,
                    json_t *plan)
{
	json_auto_t *args = json_pack("{s:s, s:b}", "name", f->name, "dry_run", all->terms.is_dry_run);
	json_auto_t *result = nullptr;
	const int code = operation(call, args, &result);
	if (code == 0) {
		all->version = json_get_number(result, "version");
		all->is_unchanged &= strcmp(json_get_text(result, "result"), "unchanged") == 0;
	}
	const json_t *losses = json_object_get(result, "without_capacity");
	for (size_t i = 0; i < json_array_size(losses); i++)
		json_array_append(json_object_get(plan, "risks"), json_object_get(json_array_get(losses, i), "text"));
	json_array_extend(json_object_get(plan, "warnings"), json_object_get(result, "warnings"));
	api_call_clear(call);
	return code;
}

// Tries all steps first, so that a refusal leaves no server half drained.
static int plan_drain(struct api_call *call, const struct server_facts *f, struct submission *all, json_t *plan)
{
	if (f->has_host)
		TRY(run_step(call, f, nodes_drain_host, all, plan));
	if (f->has_mux)
		TRY(run_step(call, f, nodes_drain_mux, all, plan));
	if (f->step == QUORUM_TRANSFER || (f->has_mux && !f->is_drained))
		all->is_unchanged = false;
	json_t *warnings = json_object_get(plan, "warnings");
	if (f->step == QUORUM_NEEDS)
		json_array_append_new(warnings, json_sprintf("no other manager can take over, so nothing can be changed while "
		                                             "%s is down; see `anantactl cluster status`",
		                                             f->name));
	return 0;
}

// Drains the server's mux. A stored mark keeps its cause, so a drain by `mux drain` is deleted and stored again within
// one command.
static int drain_mux_of_server(struct api_call *call, const struct server_facts *f, struct submission *all)
{
	const struct object_key key = object_key_of_name(OBJECT_MUX_DRAIN, f->name);
	struct change changes[] = { { .key = key, .is_delete = true }, { .key = key, .mark.cause = SERVER_DRAIN } };
	struct submission s = { .changes = { 2, 2, changes } };
	if (!f->is_mux_drained)
		s.changes = (struct change_list){ 1, 1, &changes[1] };
	const int code = api_submit(call, nullptr, &s);
	all->version = s.version;
	all->is_unchanged &= s.is_unchanged;
	return code;
}

// The host goes first, so that the next holder of an address sends it no new connections.
static int carry_out_drain(struct api_call *call, const struct server_facts *f, struct submission *all)
{
	all->terms.is_dry_run = false;
	all->is_unchanged = f->step != QUORUM_TRANSFER;
	if (f->has_host)
		TRY(run_step(call, f, nodes_drain_host, all, nullptr));
	if (f->has_mux && !f->is_drained)
		TRY(drain_mux_of_server(call, f, all));
	return f->step == QUORUM_TRANSFER ? client_transfer(call->client, f->heir, &call->err) : 0;
}

// ---- the changes ----

int nodes_drain_server(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct server_facts f = {};
	struct submission all = { .terms.is_dry_run = true, .is_unchanged = true };
	TRY(fetch_server(call, args, &f));
	TRY(ask_managers(call, &f));
	*ret_result = json_pack("{s:s, s:[], s:[]}", "server", f.name, "risks", "warnings");
	TRY(plan_drain(call, &f, &all, *ret_result));
	const char *risk = json_string_value(json_array_get(json_object_get(*ret_result, "risks"), 0));
	if (!json_get_flag(args, "dry_run")) {
		if (risk != nullptr && !json_get_flag(args, "force"))
			return error_set(&call->err, ERR_CONFLICT, "server: %s, so the drain must be forced", risk);
		TRY(carry_out_drain(call, &f, &all));
	}
	submission_result(&all, "drained", *ret_result);
	return 0;
}

// The host goes first, so that the mux takes no address before its backends can serve.
int nodes_undrain_server(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct server_facts f = {};
	struct submission all = { .terms.is_dry_run = json_get_flag(args, "dry_run"), .is_unchanged = true };
	TRY(fetch_server(call, args, &f));
	all.version = call->state.version;
	if (f.has_host)
		TRY(run_step(call, &f, nodes_undrain_host, &all, nullptr));
	if (f.is_mux_drained)
		TRY(run_step(call, &f, nodes_undrain_mux, &all, nullptr));
	*ret_result = submission_result(&all, "undrained", json_pack("{s:s}", "server", f.name));
	return 0;
}

// ---- progress ----

// Returns true if the drain of a mux has ended, or if no connection is left on a host. A DIP that the managers could not
// drain may get new connections at any time, so only its present ones count.
static bool has_ended(const json_t *part)
{
	const json_t *dips = json_object_get(part, "dips");
	for (size_t i = 0; i < json_array_size(dips); i++)
		if (json_get_flag(json_array_get(dips, i), "drained") && json_given(json_array_get(dips, i), "end") == nullptr)
			return false;
	if (dips == nullptr)
		return json_given(part, "end") != nullptr;
	return json_given(part, "left") != nullptr && json_get_number(part, "left") == 0;
}

static int add_progress(struct api_call *call, json_t *args, const char *role, edit_fn *operation, json_t *result)
{
	json_t *part = nullptr;
	api_call_clear(call);
	const int code = operation(call, args, &part);
	const bool is_drained = json_get_flag(part, "drained");
	if (!is_drained)
		json_object_set_new(result, "drained", json_false());
	if (!is_drained || !has_ended(part))
		json_array_append_new(json_object_get(result, "waits_for"), json_string(role));
	json_object_set_new(result, role, part);
	return code;
}

int nodes_show_server_drain(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct server_facts f = {};
	TRY(fetch_server(call, args, &f));
	TRY(ask_managers(call, &f));
	*ret_result = json_pack("{s:s, s:b, s:[]}", "server", f.name, "drained", true, "waits_for");
	if (f.step == QUORUM_TRANSFER || f.step == QUORUM_YIELD)
		json_array_append_new(json_object_get(*ret_result, "waits_for"), json_string("manager"));
	if (f.has_host)
		TRY(add_progress(call, args, "host", nodes_show_host_drain, *ret_result));
	return f.has_mux ? add_progress(call, args, "mux", nodes_show_mux_drain, *ret_result) : 0;
}
