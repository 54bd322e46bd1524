#include "manager/io/services/source_service.h"

#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "common/model/objects/spreading.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/roster.h"

struct source_service {
	uint64_t version; // of the last change of the settings, or with which this leadership began
};

static void on_leadership(struct server *s)
{
	s->sources->version = s->machine.state.store.version;
}

static void on_applied(struct server *s, const struct change_list *changes, const struct apply_result *result)
{
	for (uint32_t i = 0; i < changes->n; i++)
		if (changes->items[i].key.kind == OBJECT_SETTINGS && result->is_changed)
			s->sources->version = result->version;
}

static void on_result(const struct error *err, uint64_t version, void *user)
{
	if (err->code != 0 && err->code != ERR_NOT_LEADER) // it is tried again in a second
		log_warn("encap-sources-unchanged", "text=\"%s\"", err->text);
}

// Returns true if the mux's registration is due to change, and then writes the new one.
static bool plan_narrowing(const struct server *s, const struct node_info *mux, struct node_info *ret_mux)
{
	if (!spreading_has_link_local(mux) ||
	    spreading_check_site(&s->machine.state.store, mux->is_shared) != SPREADING_OFF)
		return false;
	const struct node *node = roster_lookup(s->roster, ROLE_MUX, mux->name);
	if (node != nullptr && node_version(node) < s->sources->version)
		return false;
	if (node != nullptr && node->subscribe->node.n_encap_sources > 0) // its own configuration lists them
		return false;
	*ret_mux = *mux;
	ret_mux->n_encap_sources = 0;
	return true;
}

// Proposes the changes that are due. It waits for pending commands, which may register or remove one of the muxes.
static void propose_narrowings(struct server *s)
{
	const struct store *store = &s->machine.state.store;
	if (replica_n_pending(s->replica) > 0)
		return;
	SCOPED(state_command_fini) struct state_command command = {};
	struct error err = {};
	for (uint32_t i = 0; i < store->muxes.n; i++) {
		struct change put = { .key = object_key_of_name(OBJECT_MUX, store_mux(store, i)->name) };
		if (plan_narrowing(s, store_mux(store, i), &put.node) && change_list_append(&command.changes, &put) != 0)
			break;
	}
	if (command.changes.n > 0 && server_propose(s, &command, on_result, s, &err) != 0)
		on_result(&err, 0, s);
}

static void on_ack(struct node *node)
{
	struct node_info narrowed;
	if (node->role != ROLE_MUX)
		return;
	const struct node_info *mux = store_lookup_mux(&node->server->machine.state.store, node->name);
	if (mux != nullptr && plan_narrowing(node->server, mux, &narrowed))
		propose_narrowings(node->server);
}

const struct service source_service_hooks = {
	SERVICE_STATE(sources), .begin = on_leadership,       .applied = on_applied,
	.node_ack = on_ack,     .second = propose_narrowings,
};
