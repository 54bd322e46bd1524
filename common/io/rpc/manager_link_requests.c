// The link's requests: they wait for a leader, and end with a reply, a deadline or a broken connection.
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/io/rpc/manager_link_parts.h"
#include "common/model/schema.h"

#define REQUESTS_MAX 1024

static struct pending *take_pending(struct manager_link *l, uint64_t id)
{
	for (struct pending **at = &l->pending; *at != nullptr; at = &(*at)->next) {
		struct pending *p = *at;
		if (p->id != id)
			continue;
		*at = p->next;
		l->n_pending--;
		return p;
	}
	return nullptr;
}

static void fail_pending(struct pending *p, enum error_code code, const char *text)
{
	struct error err = {};
	error_set(&err, code, "%s", text);
	p->on_reply(nullptr, &err, p->user);
	memory_free(p);
}

static void on_deadline(uv_timer_t *timer);

static void schedule_deadline(struct manager_link *l)
{
	uint64_t earliest = UINT64_MAX;
	for (struct pending *p = l->pending; p != nullptr; p = p->next)
		if (p->deadline_ms < earliest)
			earliest = p->deadline_ms;
	if (earliest == UINT64_MAX) {
		uv_timer_stop(&l->deadlines);
		return;
	}
	uint64_t now = uv_now(l->loop);
	uv_timer_start(&l->deadlines, on_deadline, earliest > now ? earliest - now : 0, 0);
}

static void fail_unreached(struct manager_link *l, struct pending *p)
{
	char text[ERROR_TEXT_BYTES];
	if (l->full[0] != '\0')
		text_format(text, sizeof text, "manager %s refuses the connection: %s", l->full, l->limit);
	else if (l->trouble[0] != '\0')
		text_format(text, sizeof text, "no leader can be reached (%s)", l->trouble);
	else
		text_format(text, sizeof text, "no leader can be reached (%s: no answer)", l->target);
	fail_pending(p, ERR_UNAVAILABLE, text);
}

static void fail_expired(struct manager_link *l, struct pending *p)
{
	if (p->was_sent && p->is_command)
		fail_pending(p, ERR_TIMEOUT, "no answer from the leader in time; the change may or may not have been made");
	else if (p->was_sent && l->full[0] == '\0')
		fail_pending(p, ERR_TIMEOUT, "no answer from the leader in time");
	else if (l->state == LINK_OPEN && l->full[0] == '\0')
		fail_pending(p, ERR_UNAVAILABLE, "the managers have no leader");
	else
		fail_unreached(l, p);
}

static void on_deadline(uv_timer_t *timer)
{
	struct manager_link *l = timer->data;
	uint64_t now = uv_now(l->loop);
	struct pending *p = l->pending;
	while (p != nullptr) {
		uint64_t id = p->id;
		bool is_due = p->deadline_ms <= now;
		p = p->next;
		if (is_due)
			fail_expired(l, take_pending(l, id));
	}
	schedule_deadline(l);
}

void link_send_pending(struct manager_link *l)
{
	for (struct pending *p = l->pending; p != nullptr && l->state == LINK_OPEN; p = p->next)
		if (!p->was_sent && conn_send_bytes(l->conn, p->bytes, p->n) == 0)
			p->was_sent = true;
}

static void fail_lost(struct pending *p, const struct error *reason)
{
	char text[ERROR_TEXT_BYTES];
	text_format(text, sizeof text, "the connection to the leader broke (%s); the %s", reason->text,
	            p->is_capture ? "capture has ended" : "change may or may not have been made");
	fail_pending(p, ERR_TIMEOUT, text);
}

// Handles the loss of the connection. Queries will be sent again on the next connection. A command that was sent fails,
// since it may or may not have been carried out.
void link_requeue_pending(struct manager_link *l, const struct error *reason)
{
	struct pending *p = l->pending;
	while (p != nullptr) {
		uint64_t id = p->id;
		bool is_lost = p->was_sent && p->is_command;
		p->was_sent = false;
		p = p->next;
		if (is_lost)
			fail_lost(take_pending(l, id), reason);
	}
	schedule_deadline(l);
}

void link_on_reply(struct manager_link *l, struct message *m)
{
	struct pending *p = nullptr;
	bool is_part = (m->type == MESSAGE_UPDATE && m->update.more) || (m->type == MESSAGE_NODES_REPLY && m->nodes.more) ||
	               (m->type == MESSAGE_LEASES_REPLY && m->leases.more) ||
	               (m->type == MESSAGE_BACKUP_REPLY && !m->state_part.is_last) ||
	               (m->type == MESSAGE_CAPTURE_REPLY && m->capture.more);
	if (is_part) {
		for (p = l->pending; p != nullptr && p->id != m->request_id;)
			p = p->next;
	} else {
		p = take_pending(l, m->request_id);
	}
	if (p == nullptr)
		return; // its deadline has passed
	if (!p->is_capture)
		p->deadline_ms = uv_now(l->loop) + p->timeout_ms;
	link_note_leader(l);
	// The leader closes a connection after a message that it cannot read. The next command must not be lost with it.
	if (m->type == MESSAGE_ERROR && m->error.code == ERR_MALFORMED && !l->config.subscribes && l->n_pending == 0)
		conn_close(l->conn);
	l->has_networks |= m->has_networks;
	if (m->copy_of != 0 && l->copy_since_ms == 0)
		l->copy_since_ms = uv_now(l->loop);
	if (m->type == MESSAGE_ERROR)
		p->on_reply(nullptr, &m->error, p->user);
	else
		p->on_reply(m, nullptr, p->user);
	if (!is_part)
		memory_free(p);
	schedule_deadline(l);
}

int manager_link_request(struct manager_link *link, const struct message *request, uint32_t timeout_ms,
                         manager_reply_fn on_reply_fn, void *user)
{
	if (link->n_pending >= REQUESTS_MAX)
		return ERR_LIMIT;
	struct message copy = *request; // shallow: only these two differ
	copy.request_id = ++link->next_id;
	copy.schema = SCHEMA_KNOWN;
	SCOPED_MEMORY uint8_t *bytes = nullptr;
	size_t n;
	TRY(message_encode(&copy, &bytes, &n));
	struct pending *p = memory_array(1, sizeof *p + n);
	if (p == nullptr)
		return ERR_NO_MEMORY;
	p->id = copy.request_id;
	p->deadline_ms = uv_now(link->loop) + timeout_ms;
	p->timeout_ms = timeout_ms;
	p->is_command = request->type == MESSAGE_COMMAND_REQUEST || request->type == MESSAGE_RESTORE_REQUEST ||
	                request->type == MESSAGE_VIP_EDIT_REQUEST ||
	                (request->type == MESSAGE_ACCESS_REQUEST && access_request_writes(&request->access_request));
	p->is_capture = request->type == MESSAGE_CAPTURE_REQUEST;
	p->is_command = p->is_command || p->is_capture;
	p->on_reply = on_reply_fn;
	p->user = user;
	p->n = n;
	memcpy(p->bytes, bytes, n);
	memory_free(TAKE(bytes)); // before sending makes another copy
	struct pending **end = &link->pending;
	while (*end != nullptr)
		end = &(*end)->next;
	*end = p;
	link->n_pending++;
	if (link->state == LINK_OPEN)
		link_send_pending(link);
	schedule_deadline(link);
	return 0;
}

void link_fail_all(struct manager_link *l, const struct error *reason)
{
	while (l->pending != nullptr) {
		struct pending *p = take_pending(l, l->pending->id);
		p->on_reply(nullptr, reason, p->user);
		memory_free(p);
	}
	schedule_deadline(l);
}
