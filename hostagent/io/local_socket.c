#include "hostagent/io/local_socket.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "common/base/memory.h"
#include "common/base/reason.h"
#include "common/io/os/log.h"
#include "hostagent/io/vm_sync.h"

#define TICK_MS 50

// A command under way: asked of the leader, then waiting until this agent's store shows it.
struct request {
	struct local_socket *socket; // NULL: unused
	struct conn *conn; // NULL: the asker has gone
	uint64_t id;
	struct change_list changes;
	bool is_unchanged; // as the leader has answered
	bool is_decided; // the leader has answered
	uint64_t version;
	struct member_address members[2]; // of the leader's answer
	uint64_t deadline_ms;
};

struct local_socket {
	uv_loop_t *loop;
	struct local_socket_config config;
	struct conn_listener *listener;
	struct vm_sync *sync;
	uv_timer_t tick; // runs while a decided request waits
	struct conn *conns[LOCAL_CONNS_MAX];
	struct request requests[LOCAL_REQUESTS_MAX];
};

// ---- Requests ----

static struct request *take_request(struct local_socket *s)
{
	for (uint32_t i = 0; i < LOCAL_REQUESTS_MAX; i++)
		if (s->requests[i].socket == NULL)
			return &s->requests[i];
	return NULL;
}

static void request_fini(struct request *r)
{
	change_list_fini(&r->changes);
	memset(r, 0, sizeof *r);
}

static void reply_version(struct request *r)
{
	struct message reply = {
		.type = MESSAGE_COMMAND_REPLY, .request_id = r->id, .version = r->version, .is_unchanged = r->is_unchanged
	};
	memcpy(reply.members, r->members, sizeof reply.members);
	if (r->conn != NULL)
		(void)conn_send(r->conn, &reply);
	request_fini(r);
}

static void reply_error(struct request *r, const struct error *err)
{
	if (r->conn != NULL)
		(void)conn_send_error(r->conn, r->id, err);
	request_fini(r);
}

// A MAC that was not given may be known by now.
static bool is_attached_so(const struct dip_info *info, struct dip_info wanted)
{
	if (info != NULL && !dip_info_has_mac(&wanted))
		memcpy(wanted.mac, info->mac, sizeof wanted.mac);
	if (info == NULL)
		return false;
	wanted.outside_slot = info->outside_slot;
	wanted.rank = info->rank;
	wanted.declared = info->declared;
	wanted.declared_options = info->declared_options;
	wanted.move = info->move;
	wanted.origin = info->origin;
	dip_info_copy_locators(&wanted, info);
	return dip_info_equal(info, &wanted);
}

// Is the DIP at an interface of this host, or does it stand by at one?
static bool has_interface(const struct dip_info *info, const char *host)
{
	return info != NULL && dip_info_interface_on(info, host)[0] != '\0';
}

static bool shows_dip(const struct dip_info *info, const struct change *c, const char *host)
{
	if (c->is_delete)
		return !has_interface(info, host);
	return c->dip.move.step == MOVE_NONE ? is_attached_so(info, c->dip) : has_interface(info, host);
}

// The managers complete a policy from that of its NIC, so it may differ from the request even at the command's version.
static bool store_shows(const struct store *store, const struct change_list *changes, const char *host,
                        uint64_t version)
{
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *c = &changes->items[i];
		const struct dip_info *info = store_lookup_dip(store, &c->key.addr);
		if (c->key.kind == OBJECT_DIP && !shows_dip(info, c, host))
			return false;
		const struct dip_policy *policy = store_lookup_policy(store, &c->key.addr);
		if (c->key.kind == OBJECT_DIP_POLICY && store->version < version &&
		    (c->is_delete ? policy != NULL : policy == NULL || !dip_policy_has_same_rules(policy, c->policy)))
			return false;
	}
	return true;
}

// The managers decide what a start, a stop or a request with a network comes to, so only the version tells.
static bool is_applied(const struct local_socket *s, const struct request *r)
{
	const struct change *first = &r->changes.items[0];
	if (change_names_network(first) || (!first->is_delete && move_is_start_or_stop(&first->dip.move)))
		return s->config.store->version >= r->version;
	return store_shows(s->config.store, &r->changes, s->config.host, r->version);
}

// Answers what is shown by the store, or has waited for long enough; says whether any is left.
static bool answer_decided(struct local_socket *s)
{
	bool is_any_left = false;
	for (uint32_t i = 0; i < LOCAL_REQUESTS_MAX; i++) {
		struct request *r = &s->requests[i];
		if (r->socket == NULL || !r->is_decided)
			continue;
		if (is_applied(s, r) || uv_now(s->loop) >= r->deadline_ms)
			reply_version(r);
		else
			is_any_left = true;
	}
	return is_any_left;
}

static void on_tick(uv_timer_t *timer)
{
	if (!answer_decided(timer->data))
		uv_timer_stop(timer);
}

void local_socket_on_version(struct local_socket *s)
{
	(void)answer_decided(s);
}

static void on_leader_reply(struct message *reply, const struct error *err, void *user)
{
	struct request *r = user;
	struct local_socket *s = r->socket;
	if (reply == NULL) {
		reply_error(r, err);
		return;
	}
	r->is_decided = true;
	r->version = reply->type == MESSAGE_COMMAND_REPLY ? reply->version : 0;
	r->is_unchanged = reply->type == MESSAGE_COMMAND_REPLY && reply->is_unchanged;
	if (reply->type == MESSAGE_COMMAND_REPLY)
		memcpy(r->members, reply->members, sizeof r->members);
	r->deadline_ms = uv_now(s->loop) + LOCAL_APPLY_MS;
	if (answer_decided(s))
		uv_timer_start(&s->tick, on_tick, TICK_MS, TICK_MS);
}

static void on_command(struct local_socket *s, struct conn *c, struct message *m)
{
	struct error err = { 0 };
	const int refusal = local_command_check(&m->changes, s->config.host, s->config.store, &err);
	// Only the managers know the addresses of stopped VMs.
	const bool may_be_stopped =
		refusal == ERR_NOT_FOUND && m->changes.n == 1 && manager_link_is_up(s->config.runs->link);
	if ((refusal != 0 && !may_be_stopped) || local_command_check_interfaces(&s->config, &m->changes, &err) != 0) {
		(void)conn_send_error(c, m->request_id, &err);
		return;
	}
	struct request *r = take_request(s);
	if (r == NULL) {
		error_because(&err, REASON_BUSY, "%d commands are under way already; try again", LOCAL_REQUESTS_MAX);
		(void)conn_send_error(c, m->request_id, &err);
		return;
	}
	*r = (struct request){ .socket = s, .conn = c, .id = m->request_id };
	bool is_done;
	const int code = vm_runs_submit(s->config.runs, m, on_leader_reply, r, &is_done, &err);
	r->changes = m->changes;
	memset(&m->changes, 0, sizeof m->changes);
	if (code != 0)
		reply_error(r, &err);
	else if (is_done)
		reply_version(r);
}

// ---- Connections ----

static void on_message(struct conn *c, struct message *m, void *user)
{
	struct local_socket *s = user;
	if (s == NULL)
		return;
	if (m->type == MESSAGE_COMMAND_REQUEST && !m->terms.is_dry_run) {
		on_command(s, c, m);
	} else if (m->type == MESSAGE_VM_LIST_REQUEST) {
		vm_sync_submit(s->sync, c, m);
	} else if (m->type == MESSAGE_STATUS_REQUEST) {
		struct message reply = { .type = MESSAGE_STATUS_REPLY, .request_id = m->request_id };
		memcpy(reply.status.interface, m->interface, sizeof reply.status.interface);
		s->config.on_status_request(&reply.status, s->config.user);
		(void)conn_send(c, &reply);
		message_fini(&reply);
	} else {
		struct error err = { 0 };
		error_set(&err, ERR_INVALID, "an agent's socket answers status, DIP commands and lists of VMs only");
		(void)conn_send_error(c, m->request_id, &err);
	}
}

static void on_close(struct conn *c, const struct error *reason, void *user)
{
	struct local_socket *s = user;
	if (s == NULL)
		return;
	for (uint32_t i = 0; i < LOCAL_CONNS_MAX; i++)
		if (s->conns[i] == c)
			s->conns[i] = NULL;
	for (uint32_t i = 0; i < LOCAL_REQUESTS_MAX; i++)
		if (s->requests[i].conn == c)
			s->requests[i].conn = NULL;
	vm_sync_on_close(s->sync, c);
}

static const struct conn_handler handler = { .on_message = on_message, .on_close = on_close };

static void on_accept(struct conn *c, void *user)
{
	struct local_socket *s = user;
	for (uint32_t i = 0; i < LOCAL_CONNS_MAX; i++) {
		if (s->conns[i] != NULL)
			continue;
		s->conns[i] = c;
		conn_set_user(c, s);
		return;
	}
	conn_set_user(c, NULL); // the listener's limit makes this impossible, but for one that is just closing
	conn_close(c);
}

// ---- Life ----

static void on_timer_closed(uv_handle_t *handle)
{
	memory_free(handle->data);
}

int local_socket_create(uv_loop_t *loop, const struct local_socket_config *config, struct local_socket **ret_socket,
                        struct error *err)
{
	struct local_socket *s = memory_array(1, sizeof *s);
	if (s == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory for the local socket");
	s->loop = loop;
	s->config = *config;
	struct conn_listener_config listener = {
		.address = config->path, .max_conns = LOCAL_CONNS_MAX, .handler = &handler, .on_accept = on_accept, .user = s
	};
	s->sync = vm_sync_create(loop, &s->config);
	const int code = s->sync != nullptr ? conn_listener_create(loop, &listener, &s->listener, err)
	                                    : error_set(err, ERR_NO_MEMORY, "out of memory");
	if (code != 0) {
		vm_sync_destroy(s->sync);
		memory_free(s);
		return error_prefix(err, "local_socket: ");
	}
	if (chmod(config->path, 0600) != 0)
		log_warn("system-call-failed", "text=\"chmod of %s: %s\"", config->path, strerror(errno));
	uv_timer_init(loop, &s->tick);
	s->tick.data = s;
	*ret_socket = s;
	return 0;
}

void local_socket_destroy(struct local_socket *s)
{
	if (s == NULL)
		return;
	conn_listener_destroy(s->listener);
	for (uint32_t i = 0; i < LOCAL_REQUESTS_MAX; i++)
		request_fini(&s->requests[i]);
	for (uint32_t i = 0; i < LOCAL_CONNS_MAX; i++) {
		if (s->conns[i] == NULL)
			continue;
		conn_set_user(s->conns[i], NULL);
		conn_close(s->conns[i]);
	}
	vm_sync_destroy(s->sync);
	uv_close((uv_handle_t *)&s->tick, on_timer_closed);
}
