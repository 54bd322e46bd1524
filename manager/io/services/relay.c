#include "manager/io/services/relay.h"

#include "common/base/memory.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/peer.h"

struct relays {
	uv_timer_t timer; // runs while there are any
	struct relay *first;
	uint64_t last_id;
};

// ---- sources ----

bool relay_ask(struct relay *r, struct node *node, struct message *request)
{
	if (node_send(node, request) != 0)
		return false;
	r->sources[r->n_sources++] = (struct relay_source){ .node = node };
	r->n_active++;
	return true;
}

void relay_send_step(const struct relay *r, const struct relay_source *source, enum capture_step step)
{
	struct message m = { .type = MESSAGE_CAPTURE_REQUEST };
	m.capture_request = (struct capture_request){ .id = r->id, .step = step };
	(void)node_send(source->node, &m);
}

void relay_end_all(const struct relay *r)
{
	for (uint32_t i = 0; i < r->n_sources; i++)
		if (r->sources[i].node != nullptr)
			relay_send_step(r, &r->sources[i], CAPTURE_END);
}

static struct relay_source *find_source(const struct relay *r, const struct node *node)
{
	for (uint32_t i = 0; i < r->n_sources; i++)
		if (r->sources[i].node == node)
			return &r->sources[i];
	return nullptr;
}

struct relay *relay_of_reply(const struct node *node, const struct relay_kind *kind, uint64_t id,
                             struct relay_source **ret_source)
{
	struct relay *r = node->server->relays->first;
	while (r != nullptr && (r->id != id || r->kind != kind))
		r = r->next;
	*ret_source = r != nullptr ? find_source(r, node) : nullptr;
	return *ret_source != nullptr ? r : nullptr;
}

void relay_end_source(struct relay *r, struct relay_source *source)
{
	source->node = nullptr;
	r->n_active--;
	r->kind->advance(r);
}

// ---- relays ----

static void time_out(struct relay *r)
{
	relay_end_all(r);
	for (uint32_t i = 0; i < r->n_sources; i++)
		if (r->sources[i].node != nullptr)
			r->kind->report_lost(r, r->sources[i].node->name, "it did not finish in time");
	r->kind->finish(r);
}

static void on_timer(uv_timer_t *timer)
{
	const struct server *s = timer->data;
	for (struct relay *r = s->relays->first, *next; r != nullptr; r = next) {
		next = r->next;
		if (!mono_is_before(server_now(), r->until))
			time_out(r);
		else if (r->kind->tick != nullptr)
			r->kind->tick(r);
	}
}

struct relay *relay_open(const struct relay_kind *kind, struct peer *p, uint64_t request_id, uint32_t max_sources,
                         uint32_t timeout_ms)
{
	struct relays *all = p->server->relays;
	struct relay *r = memory_array(1, kind->size + max_sources * sizeof *r->sources);
	if (r == nullptr)
		return nullptr;
	*r = (struct relay){ .kind = kind,
		                 .server = p->server,
		                 .next = all->first,
		                 .asker = p,
		                 .request_id = request_id,
		                 .id = ++all->last_id,
		                 .until = mono_add_us(server_now(), timeout_ms * 1000ull),
		                 .sources = (void *)((char *)r + kind->size) };
	if (all->first == nullptr)
		uv_timer_start(&all->timer, on_timer, RELAY_TICK_MS, RELAY_TICK_MS);
	all->first = r;
	return r;
}

void relay_close(struct relay *r)
{
	struct relays *all = r->server->relays;
	struct relay **at = &all->first;
	while (*at != r)
		at = &(*at)->next;
	*at = r->next;
	if (all->first == nullptr)
		uv_timer_stop(&all->timer);
	if (r->kind->release != nullptr)
		r->kind->release(r);
	memory_free(r);
}

struct relay *relay_of_kind(const struct server *s, const struct relay_kind *kind, uint32_t *ret_n)
{
	struct relay *newest = nullptr;
	uint32_t n = 0;
	for (struct relay *r = s->relays->first; r != nullptr; r = r->next)
		if (r->kind == kind && n++ == 0)
			newest = r;
	if (ret_n != nullptr)
		*ret_n = n;
	return newest;
}

// ---- life ----

static void forget_peer(struct peer *p)
{
	for (struct relay *r = p->server->relays->first, *next; r != nullptr; r = next) {
		struct relay_source *source = p->node != nullptr ? find_source(r, p->node) : nullptr;
		next = r->next;
		if (r->asker == p) {
			relay_end_all(r);
			relay_close(r);
		} else if (source != nullptr) {
			r->kind->report_lost(r, p->node->name, "its connection to the leader broke");
			relay_end_source(r, source);
		}
	}
}

// The nodes end their work with their connections.
static void end(struct server *s)
{
	while (s->relays->first != nullptr) {
		s->relays->first->kind->report_no_leader(s->relays->first);
		relay_close(s->relays->first);
	}
}

static void start(struct server *s)
{
	server_add_timer(s, &s->relays->timer);
}

static void stop(struct server *s)
{
	while (s->relays->first != nullptr)
		relay_close(s->relays->first);
}

const struct service relay_hooks = {
	SERVICE_STATE(relays), .start = start, .stop = stop, .end = end, .forget_peer = forget_peer,
};
