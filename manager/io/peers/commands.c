// Commands: proposed to Raft on behalf of a peer, answered when they are applied.
#include "manager/io/peers/commands.h"

#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/base/reason.h"
#include "common/model/conditions/conditions.h"
#include "common/model/objects/feature.h"
#include "common/tls/trusted_time.h"
#include "common/wire/changes.h"
#include "manager/audit/object_json.h"
#include "manager/core/lineage/log_stamps.h"
#include "manager/core/state/manager_addresses.h"
#include "manager/core/state/nic_rules.h"
#include "manager/core/state/precheck.h"
#include "manager/core/state/rules.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/gateways.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/recovery.h"
#include "manager/io/peers/roster.h"
#include "manager/io/peers/shares.h"
#include "manager/io/peers/unreadable.h"

struct command {
	struct peer *peer; // NULL: gone meanwhile
	struct command *next;
	struct account *account; // in which it has a slot
	uint64_t request_id;
	command_fn on_done;
	char object[OBJECT_NAME_BYTES]; // what it is about, should it be refused
	struct change request; // its first change if that names a network, else all 0
	bool is_new_nic; // the request's NIC had no address when it was proposed
};

static const char *describe(const struct change_list *changes, char *buf)
{
	char name[OBJECT_NAME_BYTES];
	if (changes->n == 1)
		(void)text_format(buf, OBJECT_NAME_BYTES, "%s %s", object_type_of(changes->items[0].key.kind)->name,
		                  object_format_name(&changes->items[0], name));
	else
		(void)text_format(buf, OBJECT_NAME_BYTES, "command of %u changes", changes->n);
	return buf;
}

// Not what may have happened, or will be tried at another manager.
static void audit_refusal(struct peer *p, const char *object, const struct error *err)
{
	if (err->code == 0 || err->code == ERR_NOT_LEADER || err->code == ERR_TIMEOUT || err->code == ERR_UNAVAILABLE)
		return;
	p->server->n_denied += err->code == ERR_DENIED;
	audit_service_peer_refusal(p, object, err);
}

static void unlink_command(struct command *c)
{
	struct command **at = &c->peer->commands;
	while (*at != c)
		at = &(*at)->next;
	*at = c->next;
	c->peer->n_commands--;
}

// `request` may be NULL.
static void answer(struct peer *p, uint64_t request_id, const struct error *err, uint64_t result,
                   const struct change *request, bool is_new_nic)
{
	struct message reply = { .type = MESSAGE_COMMAND_REPLY,
		                     .request_id = request_id,
		                     .version = machine_result_version(result),
		                     .is_unchanged = !machine_result_is_changed(result) };
	if (err->code == 0 && request != NULL && change_names_network(request))
		cluster_state_get_members(&p->server->machine.state, &p->who, &request->dip, reply.members);
	if (err->code == 0 && is_new_nic)
		cluster_state_explain_members(&p->server->machine.state, reply.members);
	if (err->code == 0 && p->state == PEER_SUBSCRIBED)
		agent_queue_ask_version(p->node, reply.version);
	if (err->code == ERR_NOT_LEADER) // nothing was done: the new leader may be asked
		server_send_redirect(p, request_id);
	else if (err->code != 0)
		server_send_error(p, request_id, err);
	else
		(void)server_send(p, &reply);
}

static void on_result(const struct error *err, uint64_t result, void *user)
{
	struct command *c = user;
	c->account->server->shares->n_finished++;
	account_release(c->account, SLOT_REQUEST);
	if (c->peer != NULL) {
		unlink_command(c);
		if (c->request_id != 0) // else it is a subscription's
			audit_refusal(c->peer, c->object, err);
		if (c->on_done == commands_answer)
			answer(c->peer, c->request_id, err, result, &c->request, c->is_new_nic);
		else
			c->on_done(c->peer, c->request_id, err, result);
	}
	memory_free(c);
}

uint64_t server_clock_ms(void)
{
	return trusted_time_us() / 1000;
}

// The state's time never goes back. When a wall clock was ahead of the others it would stand still until they have come there, and with it
// quarantines, drains and transactions: so it goes on at half its speed.
uint64_t server_state_ms(struct server *s)
{
	uint64_t wall_ms = server_clock_ms();
	uint64_t state_ms = s->machine.state.snat.clock_ms;
	struct mono_time now = server_now();
	uint64_t ms = s->clock.ms + mono_elapsed_us(s->clock.since, now) / 2000;
	if (ms < state_ms) {
		ms = state_ms;
		s->clock.ms = ms;
		s->clock.since = now;
	}
	return wall_ms > ms ? wall_ms : ms;
}

uint64_t server_state_ahead_ms(struct server *s)
{
	const uint64_t state_ms = server_state_ms(s);
	const uint64_t site_ms = server_clock_ms();
	return state_ms > site_ms ? state_ms - site_ms : 0;
}

int server_propose(struct server *s, const struct state_command *command, replica_result_fn on_done, void *user,
                   struct error *err)
{
	uint8_t *bytes;
	size_t n;
	struct state_command stamped = *command;
	if (log_stamps_is_client(command->author) && uv_now(s->loop) < s->defers_changes_until_ms)
		return error_set(err, ERR_NOT_LEADER, "this manager waits for its standby; nothing was changed");
	stamped.time_ms = server_state_ms(s);
	if (stamped.clock_error_ms == 0)
		stamped.clock_error_ms = server_state_ahead_ms(s);
	if (command_encode(&stamped, &bytes, &n) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	int code = replica_propose(s->replica, bytes, n, on_done, user, err);
	memory_free(bytes);
	if (code != ERR_MALFORMED && code != ERR_VERSION)
		return code;
	unreadable_note(s, UNREADABLE_COMMAND, command->author[0] != '\0' ? command->author : "managers", err->text);
	return error_prefix(err, "this cannot be stored, since it could not be read back: ");
}

static int propose(struct peer *p, uint64_t request_id, struct state_command command, command_fn on_done,
                   struct error *err)
{
	if (p->n_commands >= SERVER_PEER_COMMANDS_MAX) {
		p->server->refused.commands++;
		return error_because(err, REASON_BUSY,
		                     "%u commands of this connection are waiting, which is the limit; try again later",
		                     p->n_commands);
	}
	struct command *c = memory_array(1, sizeof *c);
	if (c == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	*c = (struct command){ .peer = p, .next = p->commands, .request_id = request_id, .on_done = on_done };
	if (command.author[0] == '\0')
		(void)text_copy(command.author, sizeof command.author, p->author);
	(void)text_copy(command.from, sizeof command.from, conn_peer(p->conn));
	command.caller = p->caller;
	describe(&command.changes, c->object);
	if (command.changes.n > 0 && change_names_network(&command.changes.items[0])) {
		c->request = command.changes.items[0];
		c->is_new_nic = cluster_state_is_new_nic(&p->server->machine.state, &c->request.dip);
	}
	int code = server_propose(p->server, &command, on_result, c, err);
	if (code != 0) {
		p->server->refused.commands += code == ERR_LIMIT;
		memory_free(c);
		return code;
	}
	c->account = account_take(p->account, SLOT_REQUEST);
	p->server->shares->n_proposed++;
	p->commands = c;
	p->n_commands++;
	return 0;
}

int commands_propose(struct peer *p, uint64_t request_id, const struct change_list *changes,
                     const struct snat_op_list *ops, const struct command_terms *terms, command_fn on_done,
                     struct error *err)
{
	return propose(p, request_id, (struct state_command){ .changes = *changes, .ops = *ops, .terms = *terms }, on_done,
	               err);
}

int commands_propose_as(struct peer *p, uint64_t request_id, const struct state_command *command, struct error *err)
{
	return propose(p, request_id, *command, commands_answer, err);
}

static void forget_peer(struct peer *p)
{
	for (struct command *c = p->commands; c != NULL; c = c->next)
		c->peer = NULL;
	p->commands = NULL;
	p->n_commands = 0;
}

void commands_answer(struct peer *p, uint64_t request_id, const struct error *err, uint64_t result)
{
	answer(p, request_id, err, result, NULL, false);
}

void commands_refuse(struct peer *p, uint64_t request_id, const struct change_list *changes, const struct error *err)
{
	char object[OBJECT_NAME_BYTES];
	audit_refusal(p, describe(changes, object), err);
	commands_answer(p, request_id, err, 0);
}

// What a client may not ask for, beside the rules of the state.
static int check_change(const struct server *s, const struct change *c, struct error *err)
{
	bool is_node = c->key.kind == OBJECT_MUX || c->key.kind == OBJECT_HOST;
	enum node_role role = c->key.kind == OBJECT_MUX ? ROLE_MUX : ROLE_AGENT;
	if (c->key.kind == OBJECT_CLUSTER)
		return error_set(err, ERR_INVALID, "cluster: only the managers set it");
	if (c->key.kind == OBJECT_HISTORY)
		return error_set(err, ERR_INVALID, "history: only the managers set it");
	if (is_node && c->is_delete && roster_lookup(s->roster, role, c->key.name) != NULL)
		return error_set(err, ERR_CONFLICT, "%s: \"%s\" is connected and would come back at once; stop it first",
		                 role == ROLE_MUX ? "mux" : "host", c->key.name);
	if (recovery_check_change(s, c, err) != 0)
		return ERR_CONFLICT;
	return manager_addresses_check(&s->machine.state.store, c, err);
}

// Nobody might be left who can take it back.
static int check_not_own_revocation(const struct peer *p, const struct change *c, struct error *err)
{
	if (c->key.kind != OBJECT_STANDING || c->is_delete || c->standing.state != STANDING_REVOKED ||
	    !identity_equal(&c->standing.who, &p->who))
		return 0;
	return error_set(err, ERR_CONFLICT, "%s is your own identity; revoke it with the certificate of another operator",
	                 p->author);
}

static int check_vip_name(const struct peer *p, const struct change *c, struct error *err)
{
	if (p->who.role == IDENTITY_OPERATOR || c->key.kind != OBJECT_VIP || c->is_delete)
		return 0;
	const struct vip_config *old = store_lookup_vip(&p->server->machine.state.store, &c->key.addr);
	return vip_name_check_new(old != NULL && strcmp(old->tenant, c->vip->tenant) == 0 ? old : NULL, c->vip, err);
}

// Of operations on leases a client may only revoke; and it is told when there is nothing to revoke.
static int check_op(const struct server *s, const struct snat_op *op, struct error *err)
{
	const struct snat_state *snat = &s->machine.state.snat;
	char text[IP_ADDR_TEXT_BYTES];
	struct lease held;
	struct lease_list leases = { 0 };
	if (op->kind != SNAT_REVOKE)
		return error_set(err, ERR_INVALID,
		                 "snat: only agents request and return ports; a command can only revoke them");
	if (!ip_addr_is_unspecified(&op->vip)) {
		if (snat_state_lookup(snat, &op->vip, op->first_port, &held))
			return 0;
		return error_set(err, ERR_NOT_FOUND, "snat: nobody holds port %u of %s", op->first_port,
		                 ip_addr_format(&op->vip, text));
	}
	int code = snat_state_list_of_dip(snat, &op->dip, &leases);
	bool has_any = leases.n > 0;
	lease_list_fini(&leases);
	if (code != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return has_any ? 0 : error_set(err, ERR_NOT_FOUND, "snat: %s holds no ports", ip_addr_format(&op->dip, text));
}

// A command may hold nothing but its terms, which are then looked at; or the commit of a transaction.
static int check_command(const struct change_list *changes, const struct snat_op_list *ops,
                         const struct command_terms *terms, struct error *err)
{
	bool is_part = terms->stage.id != 0 && !terms->stage.is_commit;
	if (changes->n + ops->n == 0 && terms->schema == 0 &&
	    (is_part || (terms->stage.id == 0 && terms->since_version == 0)))
		return error_set(err, ERR_INVALID, "the command holds no change");
	if (is_part && ops->n > 0)
		return error_set(err, ERR_INVALID, "snat: operations on leases cannot be part of a transaction");
	return 0;
}

// Muxes and agents must know what they are about to be told. The other managers answer for themselves, to anantactl.
static int check_schema(const struct server *s, const struct change_list *changes, const struct command_terms *terms,
                        struct error *err)
{
	const uint32_t schema = terms->schema;
	const struct cluster_state *state = &s->machine.state;
	if (schema > s->config.schema_known)
		return error_set(err, ERR_VERSION, "schema: this manager knows %u, not %u; install the newer version first",
		                 s->config.schema_known, schema);
	const uint32_t of_state = schema > state->store.schema ? cluster_state_node_schema_after_raise(state, schema)
	                                                       : cluster_state_node_schema(state, state->store.schema);
	const uint32_t of_changes = nic_rules_may_close(&state->store, changes) ? features[FEATURE_CLOSED_VMS].node_schema
	                                                                        : feature_node_schema(changes);
	const uint32_t needed = of_changes > of_state ? of_changes : of_state;
	if (roster_schema(s->roster, needed) == needed)
		return 0;
	for (uint32_t i = 0; i < s->roster->n; i++) {
		const struct node *node = s->roster->items[i];
		if (node->schema < needed)
			return error_set(err, ERR_VERSION,
			                 "schema: %s \"%s\" runs version %s, which knows %u, not %u; upgrade it first",
			                 node->role == ROLE_MUX ? "mux" : "host", node->name, node->subscribe->program_version,
			                 node->schema, needed);
	}
	return 0;
}

// `cluster reset-nodes` puts the cluster's own identity, which says that all nodes belong to this cluster.
static bool is_reset_of_nodes(const struct peer *p, const struct change_list *changes)
{
	return p->who.role == IDENTITY_OPERATOR && changes->n == 1 && changes->items[0].key.kind == OBJECT_CLUSTER &&
	       !changes->items[0].is_delete &&
	       changes->items[0].cluster.cluster_id == p->server->machine.state.store.cluster.cluster_id;
}

static void on_nodes_reset(struct peer *p, uint64_t request_id, const struct error *err, uint64_t result)
{
	if (err->code == 0) {
		recovery_admit_newer_nodes(p->server);
		audit_service_note(p->server, AUDIT_ACCESS, p->author, conn_peer(p->conn), event_words[EVENT_NODES_RESET],
		                   "cluster", "");
	}
	commands_answer(p, request_id, err, result);
}

static void reset_nodes(struct peer *p, uint64_t request_id)
{
	struct error err = { 0 };
	struct cluster_event e =
		event_make(EVENT_NODES_RESET, "cluster", "%s told nodes to drop the state of another cluster", p->author);
	if (propose(p, request_id, (struct state_command){ .events = { 1, 1, &e } }, on_nodes_reset, &err) != 0)
		commands_answer(p, request_id, &err, 0);
}

// Answers unless it fails. The command goes through its bytes, as an entry of the log does.
static int run_dry(struct peer *p, uint64_t request_id, struct state_command command, struct error *err)
{
	struct cluster_state *state = &p->server->machine.state;
	struct state_command copy;
	bool is_changed = false;
	uint8_t *bytes;
	size_t n;
	command.time_ms = server_state_ms(p->server);
	(void)text_copy(command.author, sizeof command.author, p->author);
	if (command_encode(&command, &bytes, &n) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	int code = command_decode(bytes, n, &copy, err);
	memory_free(bytes);
	if (code != 0)
		return code;
	p->server->shares->n_dry_runs++;
	code = cluster_state_try(state, &copy, &is_changed, err);
	CHECK(code != ERR_NO_MEMORY); // the state may differ from that of the other replicas now
	state_command_fini(&copy);
	if (code == 0)
		answer(p, request_id, err, machine_result(state->store.version, is_changed),
		       command.changes.n > 0 ? command.changes.items : NULL, false);
	return code;
}

void commands_on_request(struct peer *p, uint64_t request_id, const struct change_list *changes,
                         const struct snat_op_list *ops, const struct command_terms *terms)
{
	struct error err = { 0 };
	if (is_reset_of_nodes(p, changes) && !terms->is_dry_run) {
		reset_nodes(p, request_id);
		return;
	}
	int code = check_command(changes, ops, terms, &err);
	if (code == 0)
		code = precheck_repetitions(&p->who, changes, &err);
	if (code == 0)
		code = rules_check_operators(&p->server->machine.state, changes, terms->schema, &err);
	if (code == 0)
		code = check_schema(p->server, changes, terms, &err);
	if (code == 0)
		code = gateways_check(p->server, changes, &err);
	for (uint32_t i = 0; code == 0 && i < changes->n; i++)
		code = check_change(p->server, &changes->items[i], &err);
	for (uint32_t i = 0; code == 0 && i < changes->n; i++)
		code = check_not_own_revocation(p, &changes->items[i], &err);
	for (uint32_t i = 0; code == 0 && i < changes->n; i++)
		code = check_vip_name(p, &changes->items[i], &err);
	for (uint32_t i = 0; code == 0 && i < ops->n; i++)
		code = check_op(p->server, &ops->items[i], &err);
	if (code == 0 && terms->is_dry_run)
		code =
			run_dry(p, request_id, (struct state_command){ .changes = *changes, .ops = *ops, .terms = *terms }, &err);
	else if (code == 0)
		code = commands_propose(p, request_id, changes, ops, terms, commands_answer, &err);
	if (code != 0 && code != ERR_DENIED && terms->is_dry_run) // only a lack of rights is audited
		commands_answer(p, request_id, &err, 0);
	else if (code != 0)
		commands_refuse(p, request_id, changes, &err);
}

const struct service commands_hooks = {
	.forget_peer = forget_peer,
};
