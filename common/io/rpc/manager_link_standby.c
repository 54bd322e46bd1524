// The link's standby connections: a mux or agent keeps an idle connection to each manager that does not lead, so that
// a change of leader costs no handshake (docs/internals/manager.md).
//
// The node sends a registration on each, and the manager answers what it will do:
//
//   invite the node when it comes to lead   the connection then becomes the link's own. Until then, the search for a
//                                           leader passes over this manager, for INVITATION_WAIT_MS at most
//   ask for the node's status               only in a small site, while the node has no leader
//                                           (docs/internals/without-a-leader.md)
//
// A node takes nothing else from these connections. They are pinged rarely, so one may be dead without notice. A node
// that has lost its leader therefore repeats its registrations, and closes a connection that does not answer.
#include <string.h>

#include "common/base/hash.h"
#include "common/base/text.h"
#include "common/io/rpc/manager_link_parts.h"

#define INVITATION_WAIT_MS 20000 // twice the time that a leader needs for the largest site
#define DECLINED_MS 60000 // the pause after a manager has declined a registration, or refused the node

static const struct standby_times {
	uint32_t check_ms; // without a leader, a node repeats its registrations so often. Most elections are over by then
	uint32_t spread_ms; // the site's nodes connect to a manager within this time
} small_site = { 1000, 2000 }, large_site = { 2500, 10000 };

static const struct standby_times *times_of(const struct manager_link *l)
{
	return l->offers_status ? &small_site : &large_site;
}

static uint64_t leaderless_ms(const struct manager_link *l)
{
	return l->is_up ? 0 : uv_now(l->loop) - l->led_ms;
}

static struct standby_registration registration_of(const struct manager_link *l)
{
	return (struct standby_registration){ .has_status = l->offers_status && leaderless_ms(l) >= small_site.check_ms,
		                                  .is_urgent = !l->is_up && link_is_urgent(l) };
}

// ---- one connection ----

static void schedule_connection(struct standby_link *s)
{
	const uint64_t at_ms = uv_now(s->link->loop) + hash_mix64(uv_hrtime()) % times_of(s->link)->spread_ms;
	if (at_ms > s->standby_after_ms)
		s->standby_after_ms = at_ms;
}

static void close_standby(struct standby_link *s)
{
	if (s->now.conn == nullptr)
		return;
	conn_set_user(s->now.conn, nullptr);
	conn_close(s->now.conn);
	s->now = (struct standby_conn){};
	schedule_connection(s);
}

// Closes the connection, and leaves the manager alone for a while.
static void give_up(struct standby_link *s, bool includes_status)
{
	s->standby_after_ms = uv_now(s->link->loop) + DECLINED_MS;
	if (includes_status)
		s->status_after_ms = s->standby_after_ms;
	close_standby(s);
}

static void send_registration(struct standby_link *s)
{
	s->now.registration = registration_of(s->link);
	s->now.registered_ms = uv_now(s->link->loop);
	s->now.n_unanswered++;
	(void)conn_send(s->now.conn, &(struct message){ .type = MESSAGE_CLUSTER_REQUEST,
	                                                .request_id = 1,
	                                                .standby = true,
	                                                .is_urgent = s->now.registration.is_urgent,
	                                                .accepts_copy = s->now.registration.has_status });
}

static void on_answer(struct standby_link *s, const struct message *answer)
{
	s->now.n_unanswered = 0;
	s->now.will_invite = answer->standby;
	s->now.takes_status = answer->copy_of != 0;
	if (s->now.takes_status)
		conn_set_liveness(s->now.conn, CONN_SUBSCRIBER_PING_MS, CONN_DEAD_MS);
	else if (s->now.will_invite)
		conn_set_liveness(s->now.conn, CONN_STANDBY_PING_MS, CONN_STANDBY_DEAD_MS);
	else
		give_up(s, s->now.registration.has_status);
}

// Follows an invitation, unless the node has a connection that may still be its leader's. Only a later term of the same
// history proves that this leader was replaced: a manager that has gone on alone has a later term, too.
static void on_invitation(struct standby_link *s, const struct message *m)
{
	struct manager_link *l = s->link;
	struct conn *c = s->now.conn;
	const bool is_successor = m->history == l->history && m->term > l->fencing_token.term;
	if (l->state == LINK_OPEN && !is_successor) {
		give_up(s, false);
		return;
	}
	s->now = (struct standby_conn){};
	// A leader that refuses the subscription would otherwise get a new registration at once, and invite the node again.
	s->status_after_ms = uv_now(l->loop) + small_site.check_ms;
	link_adopt(l, c, s->manager);
}

static void on_open(struct conn *c, void *user)
{
	struct standby_link *s = user;
	if (s == nullptr)
		return;
	link_note_attempt(s->link, s->manager, c, true);
	send_registration(s);
}

static void on_message(struct conn *c, struct message *m, void *user)
{
	struct standby_link *s = user;
	if (s == nullptr)
		return;
	if (m->type == MESSAGE_ERROR || link_check_manager(s->link, c, &(struct error){}) != 0)
		give_up(s, true);
	else if (m->type == MESSAGE_CLUSTER_REPLY)
		on_answer(s, m);
	else if (m->type == MESSAGE_STATUS_REQUEST)
		link_send_status(s->link, c, m);
	else if (m->type == MESSAGE_INVITATION)
		on_invitation(s, m);
}

static void on_close(struct conn *c, const struct error *reason, void *user)
{
	struct standby_link *s = user;
	if (s == nullptr)
		return;
	if (s->now.registered_ms == 0 && s->link->is_up) // otherwise the search for a leader tries the sources in turn
		link_note_attempt(s->link, s->manager, c, false);
	s->now = (struct standby_conn){};
	schedule_connection(s);
	if (reason->code == ERR_DENIED)
		give_up(s, true);
}

// A node that has a leader can wait, and so can an agent that no leader has told about the site's size.
static void connect_standby(struct standby_link *s)
{
	static const struct conn_handler handler = { .on_open = on_open, .on_message = on_message, .on_close = on_close };
	struct manager_link *l = s->link;
	const bool is_agent = l->config.subscribe.role == ROLE_AGENT;
	const struct conn_config config = { .address = s->manager,
		                                .credentials = l->config.credentials,
		                                .handler = &handler,
		                                .user = s,
		                                .source = link_choose_source(l, s->manager),
		                                .is_patient = l->is_up || (is_agent && !l->has_had_leader),
		                                .is_urgent = l->is_up && !is_agent };
	if (conn_connect(l->loop, &config, &s->now.conn, &(struct error){}) != 0)
		s->now.conn = nullptr;
	s->now.generation = credentials_generation(l->config.credentials);
}

// ---- polling ----

static bool is_needed_beside_leader(const struct standby_link *s)
{
	return strcmp(s->manager, s->link->target) != 0;
}

static bool should_connect(const struct standby_link *s)
{
	const struct manager_link *l = s->link;
	if (!credentials_are_usable(l->config.credentials))
		return false;
	if (l->is_up)
		return is_needed_beside_leader(s) && uv_now(l->loop) >= s->standby_after_ms;
	return registration_of(l).has_status && uv_now(l->loop) >= s->status_after_ms;
}

// The next leader must see the node's present certificate, so a renewal replaces the connection.
static bool should_close(const struct standby_link *s)
{
	const struct manager_link *l = s->link;
	if (s->now.registered_ms != 0 && link_check_manager(l, s->now.conn, &(struct error){}) != 0)
		return true;
	if (!l->is_up)
		return false;
	return !is_needed_beside_leader(s) || s->now.generation != credentials_generation(l->config.credentials);
}

// A connection that carries the status has frequent pings, and needs no other check.
static bool is_check_due(const struct standby_link *s)
{
	const struct manager_link *l = s->link;
	const uint32_t check_ms = times_of(l)->check_ms;
	if (s->now.takes_status || leaderless_ms(l) < check_ms || leaderless_ms(l) >= INVITATION_WAIT_MS)
		return false;
	return uv_now(l->loop) - s->now.registered_ms >= check_ms;
}

// Urgency matters only to a manager that will invite the node.
static bool has_registration_changed(const struct standby_link *s)
{
	const struct standby_registration registration = registration_of(s->link);
	if (s->now.n_unanswered > 0)
		return false;
	return registration.has_status != s->now.registration.has_status ||
	       (s->now.will_invite && registration.is_urgent != s->now.registration.is_urgent);
}

static void poll_standby(struct standby_link *s)
{
	if (s->now.conn == nullptr) {
		if (should_connect(s))
			connect_standby(s);
		return;
	}
	if (conn_heard_ms(s->now.conn) > s->link->heard_ms) // the search for a leader may be passing over this manager
		s->link->heard_ms = conn_heard_ms(s->now.conn);
	const bool is_open = s->now.registered_ms != 0;
	if (should_close(s) || (s->now.n_unanswered > 0 && is_check_due(s)))
		close_standby(s);
	else if (is_open && (has_registration_changed(s) || is_check_due(s)))
		send_registration(s);
}

static bool is_listed(const struct manager_list *list, const char *manager)
{
	for (uint32_t i = 0; i < manager_list_n(list); i++)
		if (strcmp(manager_list_at(list, i), manager) == 0)
			return true;
	return false;
}

// Returns the index of this manager's slot, or of a free one if `manager` is "". Returns REPLICAS_MAX if there is none.
static uint32_t find_slot(const struct manager_link *l, const char *manager)
{
	uint32_t i = 0;
	while (i < REPLICAS_MAX && strcmp(l->standbys[i].manager, manager) != 0)
		i++;
	return i;
}

// Gives each listed manager a slot, and frees those of managers that have left.
static void assign_slots(struct manager_link *l)
{
	for (struct standby_link *s = l->standbys; s < l->standbys + REPLICAS_MAX; s++) {
		if (s->manager[0] != '\0' && !is_listed(&l->managers, s->manager)) {
			close_standby(s);
			s->manager[0] = '\0';
		}
	}
	for (uint32_t i = 0; i < manager_list_n(&l->managers); i++) {
		const char *manager = manager_list_at(&l->managers, i);
		if (find_slot(l, manager) < REPLICAS_MAX || find_slot(l, "") == REPLICAS_MAX)
			continue;
		struct standby_link *s = &l->standbys[find_slot(l, "")];
		*s = (struct standby_link){ .link = l };
		text_copy(s->manager, sizeof s->manager, manager);
	}
}

void link_poll_standbys(struct manager_link *l)
{
	if (!l->config.subscribes)
		return;
	assign_slots(l);
	for (struct standby_link *s = l->standbys; s < l->standbys + REPLICAS_MAX; s++)
		if (s->manager[0] != '\0')
			poll_standby(s);
}

void link_spread_standbys(struct manager_link *l)
{
	assign_slots(l);
	for (struct standby_link *s = l->standbys; s < l->standbys + REPLICAS_MAX; s++) {
		s->standby_after_ms = 0;
		if (s->manager[0] != '\0')
			schedule_connection(s);
	}
}

// A node that has not had a leader lately may not know all managers, and needs one of them to redirect it.
bool link_awaits_invitation(const struct manager_link *l, const char *manager)
{
	const uint32_t i = find_slot(l, manager);
	if (i == REPLICAS_MAX || !l->has_had_leader || leaderless_ms(l) >= INVITATION_WAIT_MS)
		return false;
	return l->standbys[i].now.will_invite;
}

void link_close_standbys(struct manager_link *l)
{
	for (struct standby_link *s = l->standbys; s < l->standbys + REPLICAS_MAX; s++)
		close_standby(s);
}
