// Limits how much of a loop iteration goes to the connections of a listener with threads: SLICE_NS to reading, and as
// much to pings. libuv serves all ready sockets, up to 49,152, before the next loop iteration. With thousands of muxes
// and agents on a busy machine that can take longer than an election, and meanwhile Raft's timers do not run.
//
// A connection that finds the slice used up is skipped, which takes a microsecond, and is among the last in the next
// loop iteration.
#include "common/io/os/clock.h"
#include "common/io/rpc/conn_parts.h"

#define SLICE_NS 10000000
#define GATHER_CONNS 2000
#define GATHER_IDLE_MS 5 // without any other message than pings
#define GATHER_MS 1

static bool is_used_up(const struct conn *c, uint64_t *began_ns)
{
	uint64_t now = uv_hrtime();
	if (*began_ns == 0)
		*began_ns = now;
	return c->state == CONN_OPEN && now - *began_ns >= SLICE_NS;
}

bool conn_slices_defers_read(struct conn *c)
{
	struct conn_listener *l = c->listener;
	return l != nullptr && l->workers != nullptr && is_used_up(c, &l->reads_began_ns);
}

bool conn_slices_defers_ping(struct conn *c)
{
	struct conn_listener *l = c->listener;
	return l != nullptr && l->workers != nullptr && is_used_up(c, &l->pings_began_ns);
}

bool conn_slices_defer(struct conn *c)
{
	struct conn_listener *l = c->listener;
	if (l == nullptr || l->workers == nullptr || c->state != CONN_OPEN)
		return false;
	uv_read_stop(&c->socket.stream);
	conn_turns_push(&l->deferred, c);
	return true;
}

bool conn_slices_is_deferred(const struct conn *c)
{
	return c->state == CONN_OPEN && c->list != nullptr;
}

// Waking up costs more than reading a ping. So an idle loop with thousands of peers lets their pings gather, as a NIC
// moderates its interrupts. The first request after a quiet time waits GATHER_MS at most.
static void gather_pings(struct conn_listener *l)
{
	if (l->n_conns <= GATHER_CONNS || uv_now(l->loop) - l->message_ms < GATHER_IDLE_MS)
		return;
	if (l->deferred.n > 0 || l->working.n > 0 || uv_backend_timeout(l->loop) == 0)
		return;
	clock_sleep(GATHER_MS);
	uv_update_time(l->loop);
}

void conn_slices_begin_turn(struct conn_listener *l)
{
	gather_pings(l);
	l->reads_began_ns = l->pings_began_ns = 0;
	for (struct conn *c; (c = l->deferred.first) != nullptr;) {
		conn_turns_remove(c);
		if (c->state == CONN_OPEN)
			conn_start_reading(c);
	}
}
