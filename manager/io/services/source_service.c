#include "manager/io/services/source_service.h"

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

static void on_removed(const struct error *err, uint64_t version, void *user)
{
	if (err->code != 0 && err->code != ERR_NOT_LEADER) // it is tried again in a second
		log_warn("encap-sources-not-removed", "text=\"%s\"", err->text);
}

// Returns true if the mux has acknowledged the settings, or is not connected. It keeps sources that its own
// configuration lists.
static bool may_remove(const struct server *s, const struct node_info *mux)
{
	const struct node *node = roster_lookup(s->roster, ROLE_MUX, mux->name);
	if (node == NULL)
		return true;
	return node->subscribe->node.n_encap_sources == 0 && node_version(node) >= s->sources->version;
}

// Proposes to remove the unwanted sources. It waits for pending commands, which may register or remove one of the muxes.
static void remove_sources(struct server *s)
{
	const struct store *store = &s->machine.state.store;
	struct state_command command = { 0 };
	struct error err = { 0 };
	int code = 0;
	if (replica_n_pending(s->replica) > 0)
		return;
	for (uint32_t i = 0; code == 0 && i < store->muxes.n; i++) {
		const struct node_info *mux = store_mux(store, i);
		if (!spreading_has_unwanted_sources(store, mux) || !may_remove(s, mux))
			continue;
		struct change put = { .key = object_key_of_name(OBJECT_MUX, mux->name), .node = *mux };
		put.node.n_encap_sources = 0;
		code = change_list_append(&command.changes, &put);
	}
	if (command.changes.n > 0 && server_propose(s, &command, on_removed, s, &err) != 0)
		on_removed(&err, 0, s);
	state_command_fini(&command);
}

static void on_ack(struct node *node)
{
	const struct store *store = &node->server->machine.state.store;
	const struct node_info *mux = node->role == ROLE_MUX ? store_lookup_mux(store, node->name) : NULL;
	if (mux != NULL && spreading_has_unwanted_sources(store, mux))
		remove_sources(node->server);
}

const struct service source_service_hooks = {
	SERVICE_STATE(sources), .begin = on_leadership, .applied = on_applied, .node_ack = on_ack, .second = remove_sources,
};
