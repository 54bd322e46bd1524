// Whether this replica leads, and the read barriers that prove it (replica.h).
#include "common/io/os/log.h"
#include "manager/raft/replica_parts.h"

#define CAPACITY_MIN_KIB 2048 // a command, and some
#define CAPACITY_KNOWN_MS 1000
#define FULL_MS 3000 // so long the own disk may be full while another one has room
#define PATIENCE_HEARTBEATS 2

static void finish_read_barrier(struct replica *r)
{
	r->read_barrier_done = r->read_barrier_begun;
	r->proven_us = r->read_barrier_begun_us;
	if (r->machine.on_read_barrier != NULL)
		r->machine.on_read_barrier(r->read_barrier_done, r->machine.user);
}

static void begin_read_barrier(struct replica *r)
{
	r->read_barrier_begun = r->read_barrier_asked;
	r->read_barrier_begun_us = uv_hrtime() / 1000;
	r->read_barrier_alone_ms = uv_now(r->loop);
}

static void deliver_barrier(struct replica *r, struct delivery *d)
{
	r->has_barrier = false;
	if (r->is_stopping || r->led_term == 0 || r->led_term != raft_current_term(&r->raft))
		return;
	if (!r->leads) {
		r->leads = true;
		r->led_ms = uv_now(r->loop);
		r->proven_us = r->read_barrier_begun_us;
		r->read_barrier_done = r->read_barrier_begun;
		r->machine.on_leadership(true, r->machine.user);
	} else if (r->read_barrier_done != r->read_barrier_begun && r->barrier_number == r->read_barrier_begun) {
		finish_read_barrier(r);
	}
}

// It counts when the machine has applied the entries before it.
static void on_barrier(struct raft_barrier *request, int status)
{
	struct replica *r = request->data;
	r->has_barrier = status == 0;
	r->barrier_delivery.run = deliver_barrier;
	if (status == 0)
		raft_loop_deliver(r, &r->barrier_delivery);
}

void leadership_lose(struct replica *r)
{
	bool did_lead = r->leads;
	r->led_term = 0;
	r->leads = false;
	raft_set_capacity_threshold(&r->raft, 0); // the library (0.22.1) does not bear it in an election
	r->read_barrier_begun = r->read_barrier_done = r->read_barrier_asked; // nobody waits any more
	if (did_lead)
		r->machine.on_leadership(false, r->machine.user);
}

// An entry of the own term must be applied before anything is served (Raft dissertation, section 6.4). May fail for a
// moment after start, while the log's files are being made; it is tried in each turn.
static void submit_barrier(struct replica *r)
{
	r->barrier.data = r;
	r->barrier_number = r->read_barrier_begun;
	r->has_barrier = raft_barrier(&r->raft, &r->barrier, on_barrier) == 0;
}

static void watch_leadership(struct replica *r)
{
	bool is_leader = raft_state(&r->raft) == RAFT_LEADER;
	uint64_t term = raft_current_term(&r->raft);
	if (r->led_term != 0 && (!is_leader || r->led_term != term))
		leadership_lose(r);
	if (!is_leader)
		return;
	r->led_term = term;
	if (r->leads || r->has_barrier)
		return;
	begin_read_barrier(r);
	submit_barrier(r);
}

// The library leaves office when it has had no word from a majority for an election's time. Time in which this program did not
// run proves nothing.
static void step_read_barrier(struct replica *r)
{
	uint64_t now_ms = uv_now(r->loop);
	if (now_ms - r->last_turn_ms >= r->election_ms)
		r->read_barrier_alone_ms = now_ms;
	r->last_turn_ms = now_ms;
	if (!r->leads)
		return;
	if (r->read_barrier_begun == r->read_barrier_done && r->read_barrier_asked > r->read_barrier_begun)
		begin_read_barrier(r);
	if (r->read_barrier_begun == r->read_barrier_done)
		return;
	if (!r->has_barrier) // which is refused while the disks are full
		submit_barrier(r);
	if (now_ms - r->read_barrier_alone_ms >= REPLICA_READ_BARRIER_ELECTIONS * r->election_ms)
		finish_read_barrier(r);
}

uint64_t replica_ask_read_barrier(struct replica *r)
{
	r->read_barrier_asked = r->read_barrier_begun + 1;
	return r->read_barrier_asked;
}

uint64_t replica_proven_us(const struct replica *r)
{
	return r->proven_us;
}

// Changes are refused while the disks of most members have no room for them: what is allotted ahead is used up then. How the others'
// disks are is known a moment after the election.
static void watch_disks(struct replica *r)
{
	if (r->leads && r->raft.capacity_threshold == 0 && uv_now(r->loop) - r->led_ms >= CAPACITY_KNOWN_MS)
		raft_set_capacity_threshold(&r->raft, CAPACITY_MIN_KIB);
}

void leadership_on_result(struct replica *r, const struct raft_message *m)
{
	uint32_t i = 0;
	while (i + 1 < REPLICA_SERVERS_MAX && r->rooms[i].id != 0 && r->rooms[i].id != m->server_id)
		i++;
	r->rooms[i] =
		(struct log_room){ .id = m->server_id, .kib = m->append_entries_result.capacity, .said_ms = uv_now(r->loop) };
}

static uint64_t find_one_with_room(const struct replica *r)
{
	uint64_t id = 0;
	unsigned most = CAPACITY_MIN_KIB;
	for (uint32_t i = 0; i < REPLICA_SERVERS_MAX; i++) {
		const struct log_room *room = &r->rooms[i];
		if (room->kib <= most || uv_now(r->loop) - room->said_ms >= r->election_ms) // it may be dead
			continue;
		id = room->id;
		most = room->kib;
	}
	return id;
}

// A leader whose own disk is full goes on with the others' disks, and keeps in memory what its own lacks. So it leaves the lead to one with room.
static void leave_when_full(struct replica *r)
{
	struct error err = { 0 };
	uint64_t now_ms = uv_now(r->loop);
	uint64_t to = r->leads && r->io.capacity < CAPACITY_MIN_KIB ? find_one_with_room(r) : 0;
	if (to == 0)
		r->fit_ms = now_ms;
	if (now_ms - r->fit_ms < FULL_MS)
		return;
	r->fit_ms = now_ms;
	if (membership_hand_over(&r->members, to, &err) == 0)
		log_warn("disk-full", "replica=%llu text=\"handing leadership to replica %llu, which has disk space\"",
		         (unsigned long long)r->id, (unsigned long long)to);
}

// The library (0.22.1) takes a member for unreachable that has said nothing since the last tick. But after an entry the next heartbeat is due an
// interval later, not at the next tick, so that there was nothing to say. From then on that member gets one message in each interval, and the
// next entry waits for it. So members have two intervals more to be heard in; until when the leader stays without a majority remains as it was.
void leadership_be_patient(struct raft *raft, uint32_t heartbeat_ms, raft_time *heard_since)
{
	if (raft_state(raft) != RAFT_LEADER || raft->election_timer_start == *heard_since)
		return;
	raft->election_timer_start -= PATIENCE_HEARTBEATS * heartbeat_ms;
	*heard_since = raft->election_timer_start;
}

void leadership_step(struct replica *r)
{
	watch_leadership(r);
	step_read_barrier(r);
	watch_disks(r);
	leave_when_full(r);
}

bool replica_leads(const struct replica *r)
{
	struct raft *raft = (struct raft *)&r->raft;
	return r->leads && !r->is_stopping && raft_state(raft) == RAFT_LEADER && raft_current_term(raft) == r->led_term;
}

bool replica_has_role(const struct replica *r, int role)
{
	const struct raft_configuration *c = &r->raft.configuration;
	for (unsigned i = 0; i < c->n; i++)
		if (c->servers[i].id == r->id)
			return c->servers[i].role == role;
	return false;
}

// A voter forgets a silent leader when it calls an election. A standby calls none, so the library never forgets it.
uint64_t replica_leader_id(const struct replica *r)
{
	raft_id id = 0;
	const char *address;
	raft_leader((struct raft *)&r->raft, &id, &address);
	const bool is_silent = r->appended_ms == 0 || uv_now(r->loop) - r->appended_ms > 2ull * r->election_ms;
	return id != r->id && is_silent && replica_has_role(r, RAFT_STANDBY) ? 0 : id;
}

uint64_t replica_leader_heard_ms(const struct replica *r)
{
	bool follows = raft_state((struct raft *)&r->raft) == RAFT_FOLLOWER && replica_leader_id(r) != 0;
	return follows ? r->raft.election_timer_start : 0;
}

uint64_t replica_term(const struct replica *r)
{
	return r->term;
}

uint64_t replica_last_index(const struct replica *r)
{
	return raft_last_index((struct raft *)&r->raft);
}

// The library has no function for it. Its trail is a ring with one record for each term of the log.
// Each record of the library's ring has the last index of one term.
raft_term replica_term_of(const struct replica *r, raft_index index)
{
	const struct raft_trail *trail = &r->raft.trail;
	for (unsigned i = trail->front; index > trail->offset && i != trail->back; i = (i + 1) % trail->size)
		if (index <= trail->records[i].index)
			return trail->records[i].term;
	return index == trail->snapshot.index ? trail->snapshot.term : 0;
}

uint64_t replica_last_term(const struct replica *r)
{
	const struct raft_trail *trail = &r->raft.trail;
	return trail->front == trail->back ? trail->snapshot.term : replica_term_of(r, replica_last_index(r));
}

uint64_t replica_log_room_bytes(const struct replica *r)
{
	return (uint64_t)r->io.capacity * 1024;
}
