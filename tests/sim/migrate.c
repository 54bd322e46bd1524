#include "tests/sim/migrate.h"

#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "hostagent/core/path/cache/record_sync.h"
#include "hostagent/core/path/moves/moves.h"
#include "tests/sim/networks.h"
#include "tests/sim/snat.h"

#define HANDSHAKE_US 2000u
#define COMMIT_US 3000u
#define TURN_US 20u
#define LOOK_US 200000u // between the orchestrator's looks
#define MEMORY_US 1000000u // that copying the VM's memory takes, at most; like the next one
#define PAUSE_US 300000u
#define ANNOUNCEMENTS 5

struct link {
	uint32_t host;
	bool is_closed;
	uint64_t last_us; // when what was sent last arrives
	struct link *peer;
	struct link *next;
};

enum happening { TEND, OPEN, BYTES, CLOSE, STEP, ROUTE, PREPARED, PAUSE, RESUME, ANNOUNCE, RELEASE };

struct note {
	enum happening what;
	uint32_t host;
	uint32_t vm;
	struct link *link;
	size_t n;
	void *bytes; // a message, or a step
	uint32_t next_free;
};

struct mover {
	struct sim *s;
	uint32_t host;
	uint64_t tend_us;
	struct moves moves;
};

struct migrations {
	struct mover *movers;
	struct link *links;
	uint32_t n_notes;
	uint32_t capacity;
	uint32_t free_note;
	struct note *notes;
};

static void plan(struct sim *s, uint64_t at_us, struct note note)
{
	struct migrations *m = s->migrations;
	uint32_t i = m->free_note;
	if (i != NONE) {
		m->free_note = m->notes[i].next_free;
	} else {
		m->notes = memory_grow(m->notes, m->n_notes, &m->capacity, sizeof *m->notes);
		CHECK(m->notes != NULL);
		i = m->n_notes++;
	}
	m->notes[i] = note;
	sim_at(s, at_us, EVENT_MOVE, i);
}

static void tend(struct sim *s, uint32_t host)
{
	struct mover *v = &s->migrations->movers[host];
	const uint64_t n_unanswered = v->moves.counters.moves_unanswered;
	const uint64_t us = moves_poll(&v->moves, sim_now(s));
	s->stats.moves_unanswered += v->moves.counters.moves_unanswered - n_unanswered;
	if (us == MOVES_NEVER || (v->tend_us > s->now_us && v->tend_us <= s->now_us + us + TURN_US))
		return;
	v->tend_us = s->now_us + us + TURN_US;
	plan(s, v->tend_us, (struct note){ .what = TEND, .host = host });
}

// ---- What an agent does ----

static void pass(struct sim *s, struct link *from, struct note note)
{
	const uint64_t at_us = s->now_us + s->options.delay_us;
	from->last_us = at_us > from->last_us ? at_us : from->last_us + 1;
	note.link = from->peer;
	note.host = from->peer->host;
	plan(s, from->last_us, note);
}

static struct link *add_link(struct migrations *m, uint32_t host)
{
	struct link *l = memory_array(1, sizeof *l);
	CHECK(l != NULL);
	*l = (struct link){ .host = host, .next = m->links };
	return m->links = l;
}

static void *connect_to(const struct node_info *host, void *user)
{
	const struct mover *v = user;
	struct link *own = add_link(v->s->migrations, v->host);
	own->peer = add_link(v->s->migrations, be32_to(ip_addr_to_v4(&host->addr)) - HOST_BASE);
	own->peer->peer = own;
	plan(v->s, v->s->now_us + HANDSHAKE_US, (struct note){ .what = OPEN, .host = v->host, .link = own });
	return own;
}

static void send_bytes(void *link, const uint8_t *bytes, size_t n, void *user)
{
	struct sim *s = ((struct mover *)user)->s;
	if (bytes[0] != MOVE_FLOWS || !sim_is_sabotaged(s, "no-copy"))
		pass(s, link, (struct note){ .what = BYTES, .n = n, .bytes = memory_copy(bytes, n) });
}

static bool is_busy(void *link, void *user)
{
	return false;
}

static void close_link(void *link, void *user)
{
	((struct link *)link)->is_closed = true;
	pass(((struct mover *)user)->s, link, (struct note){ .what = CLOSE });
}

static bool run(struct addr_ref dip, moves_work_fn *work, void *arg, void *user)
{
	const struct mover *v = user;
	agent_set_now(host_agent(v->s, v->host), sim_now(v->s));
	if (host_agent(v->s, v->host)->cache != NULL) // as data_plane_run does
		record_sync_catch_up(host_agent(v->s, v->host));
	work(host_agent(v->s, v->host), arg);
	return true;
}

static bool place(const struct dip_info *dip, void *user)
{
	const struct mover *v = user;
	struct change put = { .key = object_key_of_addr(OBJECT_DIP, &dip->dip), .dip = *dip };
	CHECK(store_apply(&v->s->hosts[v->host].store, &put) == 0);
	host_use_store(v->s, v->host);
	agent_side_on_placed(v->s, v->host);
	return true;
}

// The routes of members follow them, as fast as routers notice a dead mux.
static void on_arrived(const struct dip_info *dip, void *user)
{
	const struct mover *v = user;
	struct sim *s = v->s;
	if (sim_has_networks(s))
		plan(s, s->now_us + random_below(&s->trouble, us_of(s->options.detect_s) + 1),
		     (struct note){ .what = ROUTE, .host = v->host, .vm = dip_number(s, ip_addr_to_v4(&dip->dip)) });
}

static void ask(const struct dip_info *step, void *user)
{
	const struct mover *v = user;
	plan(v->s, v->s->now_us + COMMIT_US,
	     (struct note){ .what = STEP, .host = v->host, .bytes = memory_copy(step, sizeof *step) });
}

static struct moves *moves_of(struct sim *s, uint32_t host)
{
	struct mover *v = &s->migrations->movers[host];
	if (v->s == NULL)
		*v =
			(struct mover){ s,
			                host,
			                0,
			                { .host = s->hosts[host].name,
			                  .store = &s->hosts[host].store,
			                  .handles = s->handles,
			                  .flow_capacity = host_agent(s, host)->flows.capacity,
			                  .network_follows = sim_has_networks(s),
			                  .io = { connect_to, send_bytes, is_busy, close_link, run, place, on_arrived, ask, v } } };
	return &v->moves;
}

void migrate_merge(struct sim *s, uint32_t host, struct change_list *changes)
{
	moves_merge(moves_of(s, host), changes);
}

void migrate_on_store(struct sim *s, uint32_t host)
{
	CHECK(moves_on_store(moves_of(s, host), sim_now(s)) == 0);
	tend(s, host);
}

void migrate_on_leases(struct sim *s, uint32_t host)
{
	moves_on_leases(moves_of(s, host), sim_now(s));
}

void migrate_on_restart(struct sim *s, uint32_t host)
{
	moves_fini(moves_of(s, host));
	migrate_on_store(s, host);
}

void migrate_on_frame(struct sim *s, uint32_t vm)
{
	char interface[NAME_BYTES];
	const uint32_t host = s->vms[vm].host;
	if (!host_is_up(s, host) || moves_of(s, host)->n == 0)
		return;
	(void)text_format(interface, sizeof interface, "if%u", vm);
	moves_on_frame(moves_of(s, host), interface, sim_now(s));
	tend(s, host);
}

static void on_link(struct sim *s, const struct note *note)
{
	struct link *l = note->link;
	struct moves *moves = moves_of(s, l->host);
	if (l->is_closed)
		return;
	if (!host_is_up(s, l->host) || note->what == CLOSE) {
		close_link(l, moves->io.user);
		moves_on_close(moves, l);
	} else if (note->what == OPEN) {
		moves_on_open(moves, l);
	} else {
		const uint64_t n_refused = moves->counters.move_flows_refused;
		moves_on_bytes(moves, l, s->hosts[l->peer->host].name, note->bytes, note->n, sim_now(s));
		s->stats.move_flows_refused += moves->counters.move_flows_refused - n_refused;
	}
}

// ---- The orchestrator ----

static bool take_step(struct sim *s, uint32_t vm, uint32_t host, enum move_step what)
{
	struct dip_info step = { .dip = ip_addr_from_v4(dip_address(s, vm)), .move.step = (uint8_t)what };
	memcpy(step.host, s->hosts[host].name, sizeof step.host);
	(void)text_format(step.vm, sizeof step.vm, "vm%u", vm);
	(void)text_format(step.interface, sizeof step.interface, "if%u", vm);
	return managers_take_step(s, &step);
}

void migrate_begin(struct sim *s, uint32_t n)
{
	for (uint32_t i = 0; i < n && managers_lead(s); i++) {
		const uint32_t vm = (uint32_t)random_below(&s->trouble, s->options.n_dips);
		const uint32_t host = (uint32_t)random_below(&s->trouble, s->options.n_hosts);
		if (!s->vms[vm].is_alive || s->vms[vm].is_migrating || host == s->vms[vm].host || !s->hosts[host].is_alive)
			continue;
		if (!take_step(s, vm, host, MOVE_PREPARE))
			continue;
		s->vms[vm].is_migrating = true;
		plan(s, s->now_us, (struct note){ .what = PREPARED, .host = host, .vm = vm });
	}
}

// As `host attach --incoming --wait` has it.
static bool all_know(const struct sim *s, uint32_t vm)
{
	const struct ip_addr addr = ip_addr_from_v4(dip_address(s, vm));
	const struct dip_info *truth = store_lookup_dip(&s->state.store, &addr);
	for (uint32_t i = 0; truth != NULL && i < s->options.n_hosts; i++) {
		const struct dip_info *known = store_lookup_dip(&s->hosts[i].store, &addr);
		if (dip_info_involves(truth, s->hosts[i].name) && (known == NULL || known->move.number != truth->move.number))
			return false;
	}
	return true;
}

static void go_on(struct sim *s, struct note note, enum happening next, uint64_t least_us, uint64_t more_us)
{
	note.what = next;
	plan(s, s->now_us + least_us + random_below(&s->trouble, more_us + 1), note);
}

static void orchestrate(struct sim *s, struct note note)
{
	struct sim_vm *vm = &s->vms[note.vm];
	const uint32_t source = vm->host;
	if (note.what == PREPARED) {
		const bool is_ready = all_know(s, note.vm);
		go_on(s, note, is_ready ? PAUSE : PREPARED, LOOK_US, is_ready ? MEMORY_US : 0);
	} else if (note.what == PAUSE) {
		vm->is_paused = true;
		go_on(s, note, RESUME, 0, PAUSE_US);
	} else if (note.what == RESUME) {
		vm->host = note.host;
		vm->is_paused = false;
		s->stats.migrations++;
		s->event_us = s->now_us;
		note.host = source;
		go_on(s, note, ANNOUNCE, 0, 0);
	} else if (note.what == ANNOUNCE) {
		migrate_on_frame(s, note.vm);
		note.n++;
		go_on(s, note, note.n < ANNOUNCEMENTS ? ANNOUNCE : RELEASE, LOOK_US / 2, 0);
	} else if (!managers_lead(s)) {
		go_on(s, note, RELEASE, LOOK_US, 0);
	} else {
		take_step(s, note.vm, note.host, MOVE_LEAVE);
		vm->is_migrating = false;
		vm->asks_us = 0; // what the source has asked for, nobody needs
	}
}

void migrate_on_event(struct sim *s, uint32_t idx)
{
	struct migrations *m = s->migrations;
	const struct note note = m->notes[idx];
	m->notes[idx] = (struct note){ .next_free = m->free_note };
	m->free_note = idx;
	if (note.what >= PREPARED) {
		orchestrate(s, note);
		return;
	}
	if (note.what == ROUTE)
		s->vms[note.vm].routed = s->vms[note.vm].host;
	if (note.link != NULL)
		on_link(s, &note);
	if (note.what == STEP && managers_lead(s)) {
		managers_take_step(s, note.bytes);
		moves_on_answer(moves_of(s, note.host), note.bytes);
	}
	memory_free(note.bytes);
	if (host_is_up(s, note.host) && (note.what != TEND || m->movers[note.host].tend_us == s->now_us))
		tend(s, note.host);
}

void migrate_create(struct sim *s)
{
	s->migrations = memory_array(1, sizeof *s->migrations);
	CHECK(s->migrations != NULL);
	s->migrations->movers = memory_array(s->options.n_hosts, sizeof *s->migrations->movers);
	CHECK(s->migrations->movers != NULL);
	s->migrations->free_note = NONE;
}

void migrate_destroy(struct sim *s)
{
	struct migrations *m = s->migrations;
	for (uint32_t i = 0; i < s->options.n_hosts; i++)
		moves_fini(&m->movers[i].moves);
	for (uint32_t i = 0; i < m->n_notes; i++)
		memory_free(m->notes[i].bytes);
	for (struct link *l = m->links, *next; l != NULL; l = next) {
		next = l->next;
		memory_free(l);
	}
	memory_free(m->notes);
	memory_free(m->movers);
	memory_free(m);
}
