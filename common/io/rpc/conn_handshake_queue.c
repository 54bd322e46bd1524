// When the TLS handshakes of accepted connections begin. One costs 0.3 ms of a core, and thousands may come at once: the loop must not be
// theirs alone meanwhile, for the program would miss its heartbeats, and whoever is connected would take it for dead.
//
//   accepted --first word (ClientHello)--> waiting, by rank --turn--> working <--> busy --certificates are good--> open
//                                                                                    '-- silent --> slow --'
//
// BUSY_MAX are worked on or busy at a time. A client that does not go on makes room for another one after slot_ms: a few times as long as those
// take that show good certificates. Until its turn a connection costs a descriptor and some 6 KB, and one that goes away costs no handshake.
//
// Ranks go before each other, but every FAIR-th handshake is for the lowest. Patient clients are told each second that they are
// waited for. Others give up CONN_SECURE_MS after they have connected: those that could not finish by then are closed, and come again.
//
// A patient client that seeks the leader waits until it is known who that is: another one, if that was heard CONN_LEADER_SURE_MS after the client
// came. Mostly it comes because the leader has died, whose last words may be on their way still.
//
// Each address has a budget of handshakes (CONN_SOURCE_HANDSHAKES). One is charged when its turn comes and refunded when it succeeds, so a source
// with good certificates is never slowed down. A connection whose address has no budget left steps aside into that address's own queue, where it
// delays nobody else, and returns to the end of its rank after a refund or an interval.
#include <stdcountof.h>
#include <string.h>

#include "common/io/rpc/conn_parts.h"
#include "common/io/os/log.h"

#define BUSY_MAX 16
#define SLOT_MIN_MS 20
#define SLOT_MAX_MS 2000
#define FAIR 4
#define WAKE_MS 20
#define WAITED_MS 100 // counts as having waited
#define REPORT_MS 1000
#define IMPATIENT_MS (CONN_SECURE_MS - 1000)
#define ELECTION_MS 2000 // for so long it may be unknown who leads
#define LOG_EVERY_MS 1000

// ---- lists ----

void conn_turns_push(struct conn_list *list, struct conn *c)
{
	c->list = list;
	c->previous = list->last;
	if (c->previous != nullptr)
		c->previous->next = c;
	else
		list->first = c;
	list->last = c;
	list->n++;
}

void conn_turns_remove(struct conn *c)
{
	struct conn_list *list = c->list;
	if (c->previous != nullptr)
		c->previous->next = c->next;
	else
		list->first = c->next;
	if (c->next != nullptr)
		c->next->previous = c->previous;
	else
		list->last = c->previous;
	c->previous = c->next = nullptr;
	c->list = nullptr;
	list->n--;
}

static void move(struct conn *c, struct conn_list *to)
{
	conn_turns_remove(c);
	conn_turns_push(to, c);
}

uint32_t conn_turns_n_waiting(const struct conn_listener *l)
{
	uint32_t n = 0;
	for (int rank = 0; rank < CONN_RANKS; rank++)
		n += l->waiting[rank].n;
	return n;
}

struct conn *conn_turns_first(const struct conn_listener *l)
{
	for (uint32_t i = 0; i < l->n_sources; i++)
		if (l->sources[i].limited.first != nullptr)
			return l->sources[i].limited.first;
	const struct conn_list *lists[] = { &l->arriving, &l->slow, &l->busy, &l->working };
	for (uint32_t i = 0; i < countof(lists); i++)
		if (lists[i]->first != nullptr)
			return lists[i]->first;
	for (int rank = CONN_RANKS - 1; rank >= 0; rank--)
		if (l->waiting[rank].first != nullptr)
			return l->waiting[rank].first;
	return nullptr;
}

uint64_t conn_turns_longest_ms(const struct conn_listener *l)
{
	uint64_t oldest_ms = uv_now(l->loop);
	for (int rank = 0; rank < CONN_RANKS; rank++)
		if (l->waiting[rank].first != nullptr && l->waiting[rank].first->accepted_ms < oldest_ms)
			oldest_ms = l->waiting[rank].first->accepted_ms;
	return uv_now(l->loop) - oldest_ms;
}

// ---- waiting ----

void conn_turns_add(struct conn_listener *l, struct conn *c)
{
	c->state = CONN_WAITING;
	c->accepted_ms = uv_now(l->loop);
	c->deadline_ms = c->accepted_ms + CONN_SECURE_MS;
	conn_turns_push(&l->arriving, c);
	conn_schedule(c);
	conn_start_reading(c);
}

static enum conn_rank rank_of(const struct hello *hello)
{
	if (hello->is_newcomer)
		return CONN_USUAL;
	if (hello->is_patient)
		return hello->is_urgent ? CONN_URGENT : CONN_PATIENT;
	return hello->seeks_leader || hello->is_urgent ? CONN_FIRST : CONN_USUAL;
}

void conn_turns_on_bytes(struct conn *c)
{
	struct conn_listener *l = c->listener;
	struct hello hello = hello_read(c->rx, c->rx_n);
	if (c->list != &l->arriving || (!hello.is_whole && c->rx_n < c->rx_capacity))
		return;
	c->rank = (uint8_t)rank_of(&hello);
	move(c, &l->waiting[c->rank]);
	c->is_patient = hello.is_patient;
	c->awaits_leader = hello.is_patient && hello.seeks_leader;
	c->deadline_ms = c->accepted_ms + (hello.is_patient ? REPORT_MS : IMPATIENT_MS);
	conn_schedule(c);
}

void conn_turns_on_deadline(struct conn *c)
{
	struct conn_listener *l = c->listener;
	if (c->is_patient) {
		conn_write_plainly(c, hello_wait, HELLO_WAIT_BYTES);
		c->deadline_ms = uv_now(l->loop) + REPORT_MS;
		if (c->state == CONN_WAITING)
			conn_schedule(c);
		return;
	}
	if (!c->is_suspect) { // what it has said meanwhile is read first
		c->is_suspect = true;
		conn_schedule(c);
		return;
	}
	l->turns.n_put_off += c->list != &l->arriving;
	conn_fail(c, ERR_TIMEOUT, "no TLS handshake in time");
}

// ---- sources ----

// A failed handshake keeps its address in the table for one interval, so the table is short, and a search costs far less than a handshake.
static struct conn_source *lookup_source(struct conn_listener *l, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < l->n_sources; i++)
		if (ip_addr_compare(&l->sources[i].addr, addr) == 0)
			return &l->sources[i];
	return nullptr;
}

static bool is_idle(const struct conn_source *s, uint64_t now)
{
	return s->clear_ms <= now && s->limited.n == 0;
}

// NULL when the table is full.
static struct conn_source *add_source(struct conn_listener *l, const struct ip_addr *addr)
{
	uint32_t i = 0;
	while (i < l->n_sources && !is_idle(&l->sources[i], uv_now(l->loop)))
		i++;
	if (i == CONN_SOURCES_MAX)
		return nullptr;
	l->n_sources += i == l->n_sources;
	l->sources[i] = (struct conn_source){ .addr = *addr };
	return &l->sources[i];
}

static bool charge(struct conn_source *s, struct conn *c, uint64_t now)
{
	uint64_t clear_ms = (s->clear_ms > now ? s->clear_ms : now) + CONN_SOURCE_INTERVAL_MS;
	if (clear_ms - now > (uint64_t)CONN_SOURCE_HANDSHAKES * CONN_SOURCE_INTERVAL_MS)
		return false;
	s->clear_ms = clear_ms;
	c->is_charged = true;
	return true;
}

void conn_turns_refund(struct conn *c)
{
	struct conn_source *s = c->is_charged ? lookup_source(c->listener, &c->addr) : nullptr;
	if (s != nullptr && s->clear_ms >= CONN_SOURCE_INTERVAL_MS)
		s->clear_ms -= CONN_SOURCE_INTERVAL_MS;
	c->is_charged = false;
}

// Its turn has come. Returns true if it must wait for its address instead. A full table refuses nobody: that would hit the innocent.
static bool limit(struct conn_listener *l, struct conn *c)
{
	uint64_t now = uv_now(l->loop);
	if (c->is_charged)
		return false;
	struct conn_source *s = lookup_source(l, &c->addr);
	if (s == nullptr)
		s = add_source(l, &c->addr);
	if (s == nullptr || (s->limited.n == 0 && charge(s, c, now)))
		return false;
	move(c, &s->limited);
	l->turns.n_limited++;
	if (l->limit_logged_ms == 0 || now - l->limit_logged_ms >= LOG_EVERY_MS) {
		l->limit_logged_ms = now;
		log_warn("handshakes-limited", "peer=%s address=%s waiting=%u", c->peer, l->address, s->limited.n);
	}
	return true;
}

// Lets those return whose addresses have a budget again. Returns true if any are left.
static bool release_limited(struct conn_listener *l)
{
	uint64_t now = uv_now(l->loop);
	bool is_any_left = false;
	while (l->n_sources > 0 && is_idle(&l->sources[l->n_sources - 1], now))
		l->n_sources--;
	for (uint32_t i = 0; i < l->n_sources; i++) {
		struct conn_source *s = &l->sources[i];
		for (struct conn *c; (c = s->limited.first) != nullptr && charge(s, c, now);)
			move(c, &l->waiting[c->rank]);
		is_any_left = is_any_left || s->limited.n > 0;
	}
	return is_any_left;
}

// ---- turns ----

static bool leads(const struct conn_listener *l)
{
	return l->config.leads == nullptr || l->config.leads(l->config.user);
}

static bool knows_leader(const struct conn_listener *l, const struct conn *c)
{
	return leads(l) || l->config.leader_heard_ms == nullptr ||
	       l->config.leader_heard_ms(l->config.user) > c->accepted_ms + CONN_LEADER_SURE_MS ||
	       uv_now(l->loop) - c->accepted_ms >= ELECTION_MS;
}

// All that come later know no more than the first one.
static struct conn *next_of(const struct conn_listener *l, enum conn_rank rank)
{
	struct conn *c = l->waiting[rank].first;
	return c == nullptr || !c->awaits_leader || knows_leader(l, c) ? c : nullptr;
}

static struct conn *next(const struct conn_listener *l)
{
	struct conn *c = nullptr;
	for (int i = 0; i < CONN_RANKS && c == nullptr; i++)
		c = next_of(l, (enum conn_rank)(l->n_begun % FAIR == FAIR - 1 ? CONN_RANKS - 1 - i : i));
	return c;
}

static void begin(struct conn_listener *l, struct conn *c)
{
	uint8_t hello[CONN_RX_BYTES];
	size_t n = c->rx_n;
	memcpy(hello, c->rx, n);
	c->rx_n = 0;
	l->n_begun++;
	l->turns.n_handshakes++;
	l->turns.n_waited += uv_now(l->loop) - c->accepted_ms >= WAITED_MS;
	conn_begin_securing(c);
	if (conn_add_tls(c, l->config.credentials, true) != 0) {
		conn_fail(c, ERR_NO_MEMORY, "out of memory");
		return;
	}
	c->is_newcomer = l->config.newcomers != nullptr && hello_read(hello, n).is_newcomer &&
	                 l->config.newcomers->are_welcome(l->config.user);
	if (c->is_newcomer)
		tls_session_welcome_newcomer(c->tls);
	if (!leads(l))
		tls_session_turn_seekers_away(c->tls);
	conn_handshake(c, hello, n);
}

void conn_turns_on_work(struct conn *c)
{
	if (c->answered_ms != 0)
		c->took_ms = uv_now(c->timer.loop) - c->answered_ms;
	move(c, &c->listener->working);
}

void conn_turns_on_answer(struct conn *c)
{
	c->answered_ms = uv_now(c->timer.loop);
	move(c, &c->listener->busy);
}

static void make_slow(struct conn_listener *l)
{
	uint64_t now = uv_now(l->loop);
	for (struct conn *c; (c = l->busy.first) != nullptr && now - c->answered_ms >= l->slot_ms;)
		move(c, &l->slow);
}

// Only those that are let in say anything about how long it takes.
void conn_turns_on_secured(struct conn *c)
{
	struct conn_listener *l = c->listener;
	if (c->took_ms >= l->slot_ms)
		l->slot_ms = 2 * l->slot_ms < SLOT_MAX_MS ? 2 * l->slot_ms : SLOT_MAX_MS;
	else if (c->took_ms < l->slot_ms / 4 && l->slot_ms > SLOT_MIN_MS)
		l->slot_ms -= l->slot_ms / 16 + 1;
	conn_turns_refund(c);
	conn_turns_remove(c);
}

static void on_wake(uv_timer_t *timer)
{
}

void conn_turns_step(struct conn_listener *l)
{
	struct conn *c;
	bool is_any_limited = release_limited(l);
	if (conn_turns_n_waiting(l) > 0) {
		make_slow(l);
		conn_refresh(l->config.credentials);
		for (uint32_t n = 0; n < BUSY_MAX && l->busy.n + l->working.n < BUSY_MAX && (c = next(l)) != nullptr;) {
			if (limit(l, c)) {
				is_any_limited = true;
			} else {
				begin(l, c);
				n++;
			}
		}
	}
	if (conn_turns_n_waiting(l) > 0 || is_any_limited || l->paused_ms != 0)
		uv_timer_start(&l->wake, on_wake, WAKE_MS, 0);
}
