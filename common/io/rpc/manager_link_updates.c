// The link's subscription: it collects the parts of each update, hands it over and acknowledges it.
#include <string.h>

#include "common/io/os/log.h"
#include "common/io/rpc/manager_link_parts.h"
#include "common/model/schema.h"

static void clear_update(struct update *u)
{
	change_list_fini(&u->changes);
	lease_list_fini(&u->leases);
	memset(u, 0, sizeof *u);
}

static void move_update(struct update *to, struct update *from)
{
	*to = *from;
	memset(&from->changes, 0, sizeof from->changes);
	memset(&from->leases, 0, sizeof from->leases);
}

void link_drop_update(struct manager_link *l)
{
	if (l->has_update && l->config.handler.on_parts_end != nullptr)
		l->config.handler.on_parts_end(l->config.user);
	clear_update(&l->update);
	l->has_update = false;
	clear_update(&l->waiting_part);
	l->has_waiting_part = false;
}

static void resubscribe_from_scratch(struct manager_link *l)
{
	l->config.subscribe.have_version = 0;
	l->config.subscribe.have_lease_version = 0;
	l->config.subscribe.cluster_id = 0;
	if (l->is_subscribed)
		conn_close(l->conn);
}

static void note_revocation(struct manager_link *l, struct change *c)
{
	if (store_apply(&l->revoked, c) != 0)
		log_warn("revocation-not-noted", "text=\"out of memory\"");
}

static void note_cluster(struct manager_link *l, const struct change_list *changes, bool is_snapshot)
{
	if (is_snapshot) {
		manager_list_forget(&l->managers);
		store_fini(&l->revoked);
	}
	for (uint32_t i = 0; i < changes->n; i++) {
		manager_list_on_change(&l->managers, &changes->items[i]);
		if (changes->items[i].key.kind == OBJECT_STANDING)
			note_revocation(l, &changes->items[i]);
	}
	manager_list_save(&l->managers);
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *c = &changes->items[i];
		if (c->key.kind == OBJECT_CLUSTER && !c->is_delete)
			l->config.subscribe.cluster_id = c->cluster.cluster_id;
	}
}

// Repeats the subscription, from which the leader then takes only the node's other addresses.
static void report_addresses(struct manager_link *l)
{
	if (!l->must_register_again || l->site_schema < SCHEMA_EXPLICIT)
		return;
	l->must_register_again = false;
	(void)conn_send(l->conn, &(struct message){ .type = MESSAGE_SUBSCRIBE,
	                                            .schema = SCHEMA_KNOWN,
	                                            .fencing_token = l->fencing_token,
	                                            .subscribe = l->config.subscribe });
}

static void end_update(struct manager_link *l, int code)
{
	const uint64_t version = l->next_version;
	const uint64_t lease_version = l->next_lease_version;
	l->is_applying = false;
	if (code != 0) {
		log_warn("update-failed", "manager=%s version=%llu error=%s", l->target, (unsigned long long)version,
		         error_code_name((enum error_code)code));
		resubscribe_from_scratch(l);
		return;
	}
	l->config.subscribe.have_version = l->acked_version = version;
	l->config.subscribe.have_lease_version = lease_version;
	if (!l->is_subscribed)
		return; // the connection that brought it is gone
	link_note_leader(l);
	conn_set_liveness(l->conn, l->ping_ms != 0 ? l->ping_ms : CONN_SUBSCRIBER_PING_MS, CONN_SUBSCRIBER_DEAD_MS);
	link_set_up(l, true, nullptr);
	struct message ack = { .type = MESSAGE_ACK,
		                   .fencing_token = l->fencing_token,
		                   .ack = { .version = version, .lease_version = lease_version } };
	(void)conn_send(l->conn, &ack);
	link_report_status(l, false);
	report_addresses(l);
	link_send_pending(l);
}

static void finish_update(struct manager_link *l)
{
	struct update *u = &l->update;
	bool is_snapshot = update_is_snapshot(u);
	if (!is_snapshot && u->from_version != (l->is_up ? l->acked_version : l->config.subscribe.have_version)) {
		log_warn("update-refused", "manager=%s from=%llu have=%llu", l->target, (unsigned long long)u->from_version,
		         (unsigned long long)l->config.subscribe.have_version);
		link_drop_update(l);
		resubscribe_from_scratch(l);
		return;
	}
	note_cluster(l, &u->changes, is_snapshot);
	l->config.subscribe.position = u->position;
	const uint64_t version = l->next_version = u->to_version;
	l->next_lease_version = u->lease_version;
	l->is_applying = true;
	bool is_new = is_snapshot || version != l->config.subscribe.have_version || u->replaces_leases || u->leases.n > 0;
	int code = is_new ? l->config.handler.on_update(u, l->config.user) : 0;
	link_drop_update(l);
	if (l->is_applying && !l->is_held)
		end_update(l, code);
}

// A bookmark says that no change up to this version concerns the subscriber. It is not acknowledged, so the next delta
// begins at acked_version.
void link_on_bookmark(struct conn *c, uint64_t version, void *user)
{
	struct manager_link *l = user;
	if (l == nullptr || l->conn != c || !l->is_up || l->has_update || l->is_held)
		return;
	struct subscribe *self = &l->config.subscribe;
	struct update u = { .from_version = self->have_version,
		                .to_version = version,
		                .lease_version = self->have_lease_version,
		                .position = self->position };
	if (self->role != ROLE_AGENT || self->have_version == 0 || version <= self->have_version)
		return;
	if (l->config.handler.on_update(&u, l->config.user) == 0)
		self->have_version = version;
	else
		resubscribe_from_scratch(l);
}

// Adds a further part to the earlier parts. Returns ERR_INVALID if the part belongs to another update, or
// ERR_NO_MEMORY.
static int collect_part(struct update *u, struct update *part)
{
	if (part->from_version != u->from_version || part->to_version != u->to_version ||
	    part->lease_version != u->lease_version)
		return ERR_INVALID;
	u->more = part->more;
	for (uint32_t i = 0; i < part->changes.n; i++)
		if (change_list_append(&u->changes, &part->changes.items[i]) != 0)
			return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < part->leases.n; i++)
		if (lease_list_append(&u->leases, &part->leases.items[i]) != 0)
			return ERR_NO_MEMORY;
	return 0;
}

// Gives a part to a subscriber that takes parts one by one. Afterwards the part keeps only the changes that
// note_cluster needs.
static int pass_part(struct manager_link *l, struct update *part)
{
	uint32_t n = 0;
	if (l->config.handler.on_part == nullptr)
		return 0;
	const int code = l->config.handler.on_part(part, l->config.user);
	for (uint32_t i = 0; i < part->changes.n; i++) {
		struct change *c = &part->changes.items[i];
		const enum object_kind kind = c->key.kind;
		if (kind == OBJECT_CLUSTER || kind == OBJECT_MANAGER || kind == OBJECT_STANDING)
			memmove(&part->changes.items[n++], c, sizeof *c);
		else
			change_fini(c);
	}
	part->changes.n = n;
	return code;
}

static void on_resume(uv_timer_t *timer)
{
	struct manager_link *l = timer->data;
	if (l->conn == nullptr || (l->has_waiting_part && l->is_held))
		return;
	conn_resume(l->conn);
	if (!l->has_waiting_part)
		return;
	struct update part;
	move_update(&part, &l->waiting_part);
	l->has_waiting_part = false;
	link_on_update_part(l, &part);
	clear_update(&part);
}

void link_on_update_part(struct manager_link *l, struct update *part)
{
	if (l->has_waiting_part) { // one read has brought several parts
		if (!l->waiting_part.more || collect_part(&l->waiting_part, part) != 0)
			conn_close(l->conn);
		return;
	}
	if (l->is_held) {
		move_update(&l->waiting_part, part);
		l->has_waiting_part = true;
		if (part->more)
			conn_pause(l->conn);
		return;
	}
	int code = pass_part(l, part);
	if (!l->has_update) {
		move_update(&l->update, part);
		l->has_update = true;
	} else if (collect_part(&l->update, part) != 0) {
		code = ERR_INVALID;
	}
	if (code != 0) {
		link_drop_update(l);
		resubscribe_from_scratch(l);
	} else if (!part->more) {
		finish_update(l);
	} else if (l->config.handler.on_part != nullptr) { // libuv would read megabytes in this loop iteration
		conn_pause(l->conn);
		uv_timer_start(&l->retry, on_resume, 0, 0);
	}
}

void link_subscribe(struct manager_link *l)
{
	l->is_subscribed = true;
	l->must_register_again = false;
	l->told_term = l->fencing_token.term;
	if (l->config.handler.on_subscribe != nullptr)
		l->config.handler.on_subscribe(&l->config.subscribe, l->config.user);
	const struct issuer_list *issuers = credentials_issuers(l->config.credentials);
	(void)conn_send(l->conn, &(struct message){ .type = MESSAGE_SUBSCRIBE,
	                                            .issuer_generation = issuer_list_generation(issuers),
	                                            .schema = SCHEMA_KNOWN,
	                                            .fencing_token = l->fencing_token,
	                                            .subscribe = l->config.subscribe });
}

void manager_link_set_other_addresses(struct manager_link *link, const struct ip_prefix *addresses, uint32_t n)
{
	struct node_info *node = &link->config.subscribe.node;
	const struct node_info before = *node;
	node->n_other_addresses = n;
	memcpy(node->other_addresses, addresses, n * sizeof *addresses);
	link->must_register_again |= link->is_subscribed && !node_info_equal(node, &before);
	if (link->is_up && link->is_subscribed)
		report_addresses(link);
}

void manager_link_hold(struct manager_link *link)
{
	link->is_held = true;
}

void manager_link_release(struct manager_link *link, int code)
{
	link->is_held = false;
	if (link->is_applying)
		end_update(link, code);
	if (link->state == LINK_OPEN && !link->is_subscribed)
		link_subscribe(link);
	if (link->has_waiting_part) // in its own loop iteration, since the subscriber is still ending its work
		uv_timer_start(&link->retry, on_resume, 0, 0);
}

void manager_link_learn(struct manager_link *link, const struct store *store)
{
	manager_list_on_store(&link->managers, store);
	for (uint32_t i = 0; i < store->standings.n; i++) {
		const struct standing *standing = store_at(&store->standings, i);
		note_revocation(link,
		                &(struct change){ .key = object_key_of(OBJECT_STANDING, standing), .standing = *standing });
	}
	link->config.subscribe.position = store->cluster.position;
	link->config.subscribe.cluster_id = store->cluster.cluster_id;
}
