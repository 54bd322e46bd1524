#include "common/io/node/membership_socket.h"

#include <errno.h>
#include <netinet/in.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/token_bucket.h"
#include "common/io/os/log.h"
#include "common/io/os/scoped.h"
#include "common/io/os/socket_address.h"
#include "common/model/limits.h"
#include "common/model/value_text.h"

#define DATAGRAMS_PER_POLL 64

struct family_socket {
	struct membership_socket *owner;
	int fd; // -1: the node has no socket of this family
	uv_poll_t poll;
};

struct membership_socket {
	struct membership_socket_parts parts;
	struct family_socket sockets[2]; // by is_ip6
	uv_timer_t timer;
	uint32_t n_open_handles;
	struct membership_message query; // its nonce is 0 while the node does not ask
	uint32_t pause_ms;
	uint32_t n_muxes;
	uint32_t cursor;
	struct ip_addr muxes[LIMIT_MUXES];
	struct token_bucket denial_limit;
	uint64_t n_denials_sent;
};

static struct mono_time now_of_loop(const struct membership_socket *s)
{
	return mono_from_us(uv_now(s->timer.loop) * 1000);
}

static int fd_towards(const struct membership_socket *s, const struct ip_addr *addr)
{
	return s->sockets[!ip_addr_is_v4(addr)].fd;
}

static bool send_message(int fd, const struct membership_message *m, const struct sockaddr_storage *to)
{
	uint8_t bytes[MEMBERSHIP_BYTES];
	membership_encode(m, bytes);
	return sendto(fd, bytes, sizeof bytes, 0, (const struct sockaddr *)to, sizeof *to) > 0;
}

// ---- asking ----

void membership_socket_learn(struct membership_socket *s, const struct store *store)
{
	const char *name = s->query.name;
	const struct node_info *own = s->parts.is_mux ? store_lookup_mux(store, name) : store_lookup_host(store, name);
	s->query.cluster_id = store->cluster.cluster_id;
	s->query.addr = own != nullptr ? own->addr : s->parts.node->address.addr;
	s->n_muxes = 0;
	for (uint32_t i = 0; i < store->muxes.n && s->n_muxes < LIMIT_MUXES; i++) {
		const struct node_info *mux = store_mux(store, i);
		const struct ip_addr *addr = fd_towards(s, &mux->addr) >= 0 ? &mux->addr : &mux->addr6;
		if (mux != own && !mux->is_revoked && !ip_addr_is_unspecified(addr) && fd_towards(s, addr) >= 0)
			s->muxes[s->n_muxes++] = *addr;
	}
}

static void on_round(uv_timer_t *timer)
{
	struct membership_socket *s = timer->data;
	for (uint32_t i = 0; i < s->n_muxes && i < MEMBERSHIP_ROUND_MUXES; i++) {
		const struct ip_addr *mux = &s->muxes[s->cursor++ % s->n_muxes];
		const struct sockaddr_storage to = socket_address_of(mux, MEMBERSHIP_PORT);
		(void)send_message(fd_towards(s, mux), &s->query, &to); // a later round asks again
	}
	uv_timer_start(timer, on_round, s->pause_ms, 0);
	s->pause_ms = 2 * s->pause_ms < s->parts.longest_pause_ms ? 2 * s->pause_ms : s->parts.longest_pause_ms;
}

void membership_socket_start_asking(struct membership_socket *s, uint32_t delay_ms)
{
	if (uv_random(nullptr, nullptr, &s->query.nonce, sizeof s->query.nonce, 0, nullptr) != 0)
		return;
	s->cursor = (uint32_t)(s->query.nonce % LIMIT_MUXES);
	s->pause_ms = MEMBERSHIP_FIRST_PAUSE_MS;
	uv_timer_start(&s->timer, on_round, delay_ms, 0);
}

void membership_socket_stop_asking(struct membership_socket *s)
{
	s->query.nonce = 0;
	uv_timer_stop(&s->timer);
}

// ---- receiving ----

static void take_denial(const struct membership_socket *s, const struct membership_message *m,
                        const struct sockaddr_storage *from)
{
	const struct ip_addr source = socket_address_ip(from);
	if (s->query.nonce == 0 || m->nonce != s->query.nonce)
		return;
	for (uint32_t i = 0; i < s->n_muxes; i++) {
		if (ip_addr_equal(&s->muxes[i], &source)) {
			s->parts.on_denial(IP_ADDR_TEXT(&source), m->version, s->parts.user);
			return;
		}
	}
}

static void answer_query(struct membership_socket *s, int fd, struct membership_message *m,
                         const struct sockaddr_storage *from)
{
	const struct store *store = s->parts.is_mux ? s->parts.get_store(s->parts.user) : nullptr;
	if (store != nullptr && membership_deny(store, m) && token_bucket_take(&s->denial_limit, now_of_loop(s)))
		s->n_denials_sent += send_message(fd, m, from);
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
	const struct family_socket *f = poll->data;
	for (int i = 0; i < DATAGRAMS_PER_POLL; i++) {
		uint8_t bytes[MEMBERSHIP_BYTES + 1];
		struct membership_message m;
		struct sockaddr_storage from = {};
		socklen_t n_from = sizeof from;
		const ssize_t n = recvfrom(f->fd, bytes, sizeof bytes, 0, (struct sockaddr *)&from, &n_from);
		if (n < 0)
			return;
		if (!membership_decode(bytes, (size_t)n, &m))
			continue;
		if (m.is_denial)
			take_denial(f->owner, &m, &from);
		else
			answer_query(f->owner, f->fd, &m, &from);
	}
}

uint64_t membership_socket_denials_sent(const struct membership_socket *s)
{
	return s->n_denials_sent;
}

// ---- life ----

// Binds with IP_FREEBIND, since the address may still be tentative, or missing from its interface.
static void open_socket(struct membership_socket *s, struct family_socket *f, const struct ip_addr *addr)
{
	static const int yes = 1;
	const uint16_t port = s->parts.is_mux ? MEMBERSHIP_PORT : 0;
	const struct sockaddr_storage own = socket_address_of(addr, port);
	SCOPED_FD int fd = socket(own.ss_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd < 0 || setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &yes, sizeof yes) != 0 ||
	    bind(fd, (const struct sockaddr *)&own, sizeof own) != 0 || uv_poll_init(s->timer.loop, &f->poll, fd) != 0) {
		log_warn("membership-not-checked", "address=%s text=\"cannot open the UDP socket: %s\"",
		         IP_ENDPOINT_TEXT(addr, port), strerror(errno));
		return;
	}
	f->fd = fd_take(&fd);
	f->poll.data = f;
	s->n_open_handles++;
	uv_poll_start(&f->poll, UV_READABLE, on_readable);
}

int membership_socket_create(uv_loop_t *loop, const struct membership_socket_parts *parts,
                             struct membership_socket **ret_socket, struct error *err)
{
	struct membership_socket *s = memory_array(1, sizeof *s);
	if (s == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	s->parts = *parts;
	s->query.is_mux = parts->is_mux;
	memcpy(s->query.name, parts->node->name, sizeof s->query.name);
	uv_timer_init(loop, &s->timer);
	s->timer.data = s;
	s->n_open_handles = 1;
	token_bucket_init(&s->denial_limit, MEMBERSHIP_DENIALS_PER_S, MEMBERSHIP_DENIALS_PER_S, now_of_loop(s));
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		const struct ip_prefix *address = node_config_address(parts->node, is_ip6);
		s->sockets[is_ip6] = (struct family_socket){ .owner = s, .fd = -1 };
		if (address != nullptr)
			open_socket(s, &s->sockets[is_ip6], &address->addr);
	}
	*ret_socket = s;
	return 0;
}

static void release_handle(struct membership_socket *s)
{
	if (--s->n_open_handles == 0)
		memory_free(s);
}

static void on_timer_closed(uv_handle_t *handle)
{
	release_handle(handle->data);
}

static void on_poll_closed(uv_handle_t *handle)
{
	const struct family_socket *f = handle->data;
	close(f->fd);
	release_handle(f->owner);
}

void membership_socket_destroy(struct membership_socket *s)
{
	if (s == nullptr)
		return;
	for (int i = 0; i < 2; i++)
		if (s->sockets[i].fd >= 0)
			uv_close((uv_handle_t *)&s->sockets[i].poll, on_poll_closed);
	uv_close((uv_handle_t *)&s->timer, on_timer_closed);
}
