#include "manager/io/joining/leaving.h"

#include "manager/io/peers/commands.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/roster.h"

static bool has_joined_dedicated(const struct store *store, const struct object_key *node)
{
	const struct object_key key = object_key_of_name(OBJECT_JOIN, node->name);
	const struct join *j = store_lookup(store, &key);
	const enum join_role role = node->kind == OBJECT_MUX ? JOIN_MUX : JOIN_AGENT;
	return j != nullptr && j->machine.is_dedicated && join_roles_have(j->roles, role);
}

static int make_change(const struct server *s, bool only_drains, struct change *c, struct error *err)
{
	const struct node_info *node = store_lookup(&s->machine.state.store, &c->key);
	const char *noun = object_type_of(c->key.kind)->name;
	const bool is_mux = c->key.kind == OBJECT_MUX;
	if (node == nullptr)
		return error_set(err, ERR_NOT_FOUND, "no %s \"%s\" is known", noun, c->key.name);
	if (!node->is_shared && !has_joined_dedicated(&s->machine.state.store, &c->key))
		return error_set(err, ERR_DENIED, "only an operator may drain or remove %s \"%s\"", noun, node->name);
	// The program of a dedicated NIC still runs, because it carries this request.
	if (!only_drains && node->is_shared &&
	    roster_lookup(s->roster, is_mux ? ROLE_MUX : ROLE_AGENT, node->name) != nullptr)
		return error_set(err, ERR_CONFLICT, "%s \"%s\" is connected; stop it first", noun, node->name);
	c->is_delete = !only_drains;
	if (only_drains && is_mux) {
		c->key.kind = OBJECT_MUX_DRAIN;
		c->mark = (struct mark_info){};
	} else if (only_drains) {
		c->node = *node;
		c->node.drain = HOST_DRAINED;
	}
	return 0;
}

void leaving_on_request(struct peer *p, struct message *m)
{
	const struct identity *who = &p->certificate.identity;
	struct change c = { .key = object_key_of_name(who->role == IDENTITY_MUX ? OBJECT_MUX : OBJECT_HOST, who->name) };
	struct state_command command = { .changes = { 1, 1, &c } };
	struct error err = {};
	text_format(command.author, sizeof command.author, "reset/%s", who->name);
	if (make_change(p->server, m->only_drains, &c, &err) != 0 ||
	    commands_propose_as(p, m->request_id, &command, &err) != 0)
		commands_refuse(p, m->request_id, &command.changes, &err);
}
