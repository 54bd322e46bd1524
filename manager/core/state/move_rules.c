#include "manager/core/state/move_rules.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/model/objects/covered.h"
#include "common/model/replay/old_schemas.h"
#include "common/model/schema.h"
#include "common/model/value_text.h"
#include "manager/core/state/address_rules.h"
#include "manager/core/state/rules.h"
#include "manager/core/trust/rights.h"

static bool is_same(const char *a, const char *b)
{
	return strcmp(a, b) == 0;
}

static void forget_other(struct dip_move *m)
{
	memset(m->other_host, 0, sizeof m->other_host);
	memset(m->other_interface, 0, sizeof m->other_interface);
	m->is_incoming = false;
}

void move_rules_forget_host(struct dip_move *move, const char *host)
{
	if (is_same(move->other_host, host))
		forget_other(move);
	if (is_same(move->first_host, host))
		memset(move->first_host, 0, sizeof move->first_host);
}

static bool is_lost(const struct store *store, const char *host, enum host_silence silence)
{
	const struct object_key key = object_key_of_name(OBJECT_HOST_GONE, host);
	const struct store_mark *mark = store_lookup_mark(store, &key);
	return mark != nullptr && mark->info.silence >= silence;
}

bool move_rules_forget_lost(const struct store *store, struct dip_info *dip)
{
	struct dip_move *move = &dip->move;
	const struct node_info *first = store_lookup_host(store, move->first_host);
	const bool forgets_first = first != nullptr && settings_route_follows(&store->settings, first, &dip->dip) &&
	                           is_lost(store, first->name, HOST_SILENT);
	const bool forgets_other = store_host_is_revoked(store, move->other_host) ||
	                           (move->other_interface[0] == '\0' && is_lost(store, move->other_host, HOST_DEAD));
	if (forgets_first)
		memset(move->first_host, 0, sizeof move->first_host);
	if (forgets_other)
		forget_other(move);
	return forgets_first || forgets_other;
}

int move_rules_check_interface(const struct cluster_state *s, const struct dip_info *dip, struct error *err)
{
	uint32_t i = 0;
	for (const struct dip_info *other; (other = cluster_state_next_involved(s, dip->host, &i)) != nullptr;)
		if (is_same(other->move.other_host, dip->host) && is_same(other->move.other_interface, dip->interface) &&
		    !is_same(other->vm, dip->vm) && !dip_info_is_shared(other))
			return error_set(
				err, ERR_CONFLICT,
				"interface: \"%s\" of host \"%s\" is kept for VM \"%s\", which moves; detach %s there first",
				dip->interface, dip->host, other->vm, IP_ADDR_TEXT(&other->dip));
	return 0;
}

int move_rules_check_removed_hosts(const struct cluster_state *s, const struct change_list *undo, struct error *err)
{
	for (uint32_t i = 0; i < undo->n; i++) {
		const struct object_key *key = &undo->items[i].key;
		if (key->kind != OBJECT_HOST || store_lookup_host(&s->store, key->name) != nullptr)
			continue;
		uint32_t at = 0;
		const struct dip_info *dip = cluster_state_next_attached(s, key->name, &at);
		if (dip != nullptr)
			return error_set(err, ERR_CONFLICT,
			                 "host: \"%s\" cannot be removed, because the same command moves DIP %s there", key->name,
			                 IP_ADDR_TEXT(&dip->dip));
	}
	return 0;
}

static int prepare_move(const struct cluster_state *s, const struct dip_info *asked, struct dip_info *dip,
                        struct error *err)
{
	const char *text = IP_ADDR_TEXT(&dip->dip);
	struct dip_move *m = &dip->move;
	const bool is_expected = m->is_incoming && is_same(m->other_host, asked->host);
	if (!is_same(asked->vm, dip->vm))
		return error_set(err, ERR_CONFLICT, "name: %s is the DIP of VM \"%s\"", text, dip->vm);
	if (dip_info_has_mac(asked) && dip_info_has_mac(dip) && memcmp(asked->mac, dip->mac, sizeof dip->mac) != 0)
		return error_set(err, ERR_CONFLICT, "mac: VM \"%s\" has another one, and keeps it when it moves", dip->vm);
	if (is_same(asked->host, dip->host) && is_same(asked->interface, dip->interface))
		return 0;
	if (is_same(asked->host, dip->host))
		return error_set(err, ERR_CONFLICT, "host: %s is on \"%s\" already", text, dip->host);
	if (m->is_incoming && !is_expected)
		return error_set(err, ERR_CONFLICT, "host: %s is expected on \"%s\"; detach it there to cancel the move", text,
		                 m->other_host);
	if (!replays_before(&s->store, SCHEMA_OWNERS) && store_host_is_revoked(&s->store, asked->host))
		return error_set(err, ERR_CONFLICT, "host: the certificate of \"%s\" is revoked", asked->host);
	struct dip_info there = *dip;
	memcpy(there.host, asked->host, sizeof there.host);
	memcpy(there.interface, asked->interface, sizeof there.interface);
	TRY(rules_check_place(s, &there, err));
	if (s->store.schema >= SCHEMA_VM_LISTS && !vm_origin_is_set(&dip->origin))
		dip->origin = asked->origin;
	if (!is_same(m->other_host, asked->host))
		m->other_slot = 0;
	memcpy(m->other_host, asked->host, sizeof m->other_host);
	memcpy(m->other_interface, asked->interface, sizeof m->other_interface);
	m->number = is_expected ? m->number : (s->store.version + 1) << MOVE_SWITCH_BITS;
	m->is_incoming = true;
	return 0;
}

static void switch_to(const struct cluster_state *s, struct dip_info *dip, const char *host, uint64_t number)
{
	dip_info_switch(dip, host, number);
	if (replays_before(&s->store, SCHEMA_STAYS))
		dip->move.other_slot = dip->move.first_slot = 0;
	if (dip->outside_slot == 0)
		dip->outside_slot = address_rules_free_slot(s, dip);
}

static int claim_move(const struct cluster_state *s, const struct dip_info *asked, struct dip_info *dip,
                      struct error *err)
{
	const struct dip_move *m = &dip->move;
	const uint64_t number = asked->move.number != 0 ? asked->move.number : m->number + 1;
	const bool is_there = is_same(asked->host, dip->host);
	if (asked->move.number == 0 ? is_there : !move_is_later_switch(number, m->number))
		return 0;
	if (m->other_interface[0] == '\0' || (!is_there && !is_same(asked->host, m->other_host)))
		return is_there ? 0
		                : error_set(err, ERR_CONFLICT, "host: %s is not expected on \"%s\"", IP_ADDR_TEXT(&dip->dip),
		                            asked->host);
	switch_to(s, dip, asked->host, number);
	return 0;
}

bool move_rules_leave(const struct cluster_state *s, const char *host, struct dip_info *dip)
{
	struct dip_move *m = &dip->move;
	char next[NAME_BYTES];
	if (is_same(host, dip->host) && !m->is_incoming)
		return false;
	memcpy(next, m->other_host, sizeof next);
	if (is_same(host, dip->host))
		switch_to(s, dip, next, m->number + 1);
	if (is_same(host, m->other_host) && m->is_incoming)
		forget_other(m);
	else if (is_same(host, m->other_host))
		memset(m->other_interface, 0, sizeof m->other_interface);
	return true;
}

// Forgets the first host once the DIP's route has followed the move, unless that host is alive and has an outside
// address. Replies to that address still go there.
static void follow_route(const struct store *store, struct dip_info *dip)
{
	const struct node_info *first = store_lookup_host(store, dip->move.first_host);
	if (first != nullptr &&
	    (outside_addr_for(&first->outside, &dip->dip) == nullptr || is_lost(store, first->name, HOST_SILENT)))
		memset(dip->move.first_host, 0, sizeof dip->move.first_host);
}

static void finish_move(const struct store *store, const struct dip_info *asked, struct dip_info *dip)
{
	struct dip_move *m = &dip->move;
	if (asked->move.number != m->number || (m->is_incoming && is_same(asked->host, m->other_host)))
		return;
	if (asked->move.step == MOVE_DONE_ALL && !replays_before(store, SCHEMA_OWNERS) && is_same(asked->host, dip->host))
		follow_route(store, dip);
	else if (asked->move.step == MOVE_DONE_ALL)
		move_rules_forget_host(m, asked->host);
	else if (is_same(asked->host, m->other_host))
		forget_other(m);
}

static int take_step(const struct cluster_state *s, const struct dip_info *asked, struct change *c, struct error *err)
{
	switch ((enum move_step)asked->move.step) {
	case MOVE_PREPARE: return prepare_move(s, asked, &c->dip, err);
	case MOVE_SWITCH: return claim_move(s, asked, &c->dip, err);
	case MOVE_LEAVE: c->is_delete = !move_rules_leave(s, asked->host, &c->dip); return 0;
	case MOVE_DONE:
	case MOVE_DONE_ALL: finish_move(&s->store, asked, &c->dip); return 0;
	case MOVE_START:
	case MOVE_STOP:
	case MOVE_LOCATE:
	case MOVE_NONE: break;
	}
	return error_set(err, ERR_INVALID, "move: step %u is not known here", asked->move.step);
}

int move_rules_resolve(const struct cluster_state *s, const struct identity *author, struct change *c,
                       bool *ret_is_step, struct error *err)
{
	const bool is_agent = author->role == IDENTITY_AGENT;
	*ret_is_step = false;
	if (c->key.kind != OBJECT_DIP)
		return 0;
	const struct dip_info *old = store_lookup_dip(&s->store, &c->key.addr);
	struct dip_info asked = c->is_delete ? (struct dip_info){} : c->dip;
	if (c->is_delete && is_agent && old != nullptr && old->move.number != 0) {
		memcpy(asked.host, author->name, sizeof asked.host);
		asked.move.step = MOVE_LEAVE;
	}
	if (asked.move.step == MOVE_NONE || replays_before(&s->store, SCHEMA_MOVES)) {
		if (!c->is_delete)
			c->dip.move = old != nullptr ? old->move : (struct dip_move){};
		return 0;
	}
	if (old == nullptr)
		return error_set(err, ERR_NOT_FOUND, "dip: %s is not attached, so it cannot move", IP_ADDR_TEXT(&c->key.addr));
	if (asked.host[0] == '\0' || (is_agent && !is_same(asked.host, author->name)))
		return error_set(err, ERR_DENIED, "host: a step of a move must name the host that takes it");
	// A host that prepares a move can take the DIP and its connections, so this check applies whether or not the
	// cluster enforces ownership.
	if (is_agent && asked.move.step == MOVE_PREPARE && !is_same(old->host, author->name) &&
	    rights_check_takeover(&s->store, author, old, err) != 0)
		return ERR_DENIED;
	*ret_is_step = true;
	c->is_delete = false;
	c->dip = *old;
	return take_step(s, &asked, c, err);
}
