#include "manager/io/services/scatter.h"

#include "common/base/memory.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/peer.h"

struct scatters {
	uv_timer_t timer; // runs while there are any
	struct scatter *first;
	uint64_t last_id;
};

// ---- sources ----

bool scatter_ask(struct scatter *r, struct node *node, struct message *request)
{
	if (node_send(node, request) != 0)
		return false;
	r->sources[r->n_sources++] = (struct scatter_source){ .node = node };
	r->n_active++;
	return true;
}

void scatter_send_step(const struct scatter *r, const struct scatter_source *source, enum capture_step step)
{
	struct message m = { .type = MESSAGE_CAPTURE_REQUEST };
	m.capture_request = (struct capture_request){ .id = r->id, .step = step };
	(void)node_send(source->node, &m);
}

void scatter_end_all(const struct scatter *r)
{
	for (uint32_t i = 0; i < r->n_sources; i++)
		if (r->sources[i].node != nullptr)
			scatter_send_step(r, &r->sources[i], CAPTURE_END);
}

static struct scatter_source *find_source(const struct scatter *r, const struct node *node)
{
	for (uint32_t i = 0; i < r->n_sources; i++)
		if (r->sources[i].node == node)
			return &r->sources[i];
	return nullptr;
}

struct scatter *scatter_of_reply(const struct node *node, const struct scatter_kind *kind, uint64_t id,
                                 struct scatter_source **ret_source)
{
	struct scatter *r = node->server->scatters->first;
	while (r != nullptr && (r->id != id || r->kind != kind))
		r = r->next;
	*ret_source = r != nullptr ? find_source(r, node) : nullptr;
	return *ret_source != nullptr ? r : nullptr;
}

void scatter_end_source(struct scatter *r, struct scatter_source *source)
{
	source->node = nullptr;
	r->n_active--;
	r->kind->advance(r);
}

// ---- scatters ----

static void time_out(struct scatter *r)
{
	scatter_end_all(r);
	for (uint32_t i = 0; i < r->n_sources; i++)
		if (r->sources[i].node != nullptr)
			r->kind->report_lost(r, r->sources[i].node->name, "it did not finish in time");
	r->kind->finish(r);
}

static void on_timer(uv_timer_t *timer)
{
	const struct server *s = timer->data;
	for (struct scatter *r = s->scatters->first, *next; r != nullptr; r = next) {
		next = r->next;
		if (!mono_is_before(server_now(), r->until))
			time_out(r);
		else if (r->kind->tick != nullptr)
			r->kind->tick(r);
	}
}

struct scatter *scatter_open(const struct scatter_kind *kind, struct peer *p, uint64_t request_id, uint32_t max_sources,
                             uint32_t timeout_ms)
{
	struct scatters *all = p->server->scatters;
	struct scatter *r = memory_array(1, kind->size + max_sources * sizeof *r->sources);
	if (r == nullptr)
		return nullptr;
	*r = (struct scatter){ .kind = kind,
		                   .server = p->server,
		                   .next = all->first,
		                   .asker = p,
		                   .request_id = request_id,
		                   .id = ++all->last_id,
		                   .until = mono_add_us(server_now(), timeout_ms * 1000ull),
		                   .sources = (void *)((char *)r + kind->size) };
	if (all->first == nullptr)
		uv_timer_start(&all->timer, on_timer, SCATTER_TICK_MS, SCATTER_TICK_MS);
	all->first = r;
	return r;
}

void scatter_close(struct scatter *r)
{
	struct scatters *all = r->server->scatters;
	struct scatter **at = &all->first;
	while (*at != r)
		at = &(*at)->next;
	*at = r->next;
	if (all->first == nullptr)
		uv_timer_stop(&all->timer);
	if (r->kind->release != nullptr)
		r->kind->release(r);
	memory_free(r);
}

struct scatter *scatter_of_kind(const struct server *s, const struct scatter_kind *kind, uint32_t *ret_n)
{
	struct scatter *newest = nullptr;
	uint32_t n = 0;
	for (struct scatter *r = s->scatters->first; r != nullptr; r = r->next)
		if (r->kind == kind && n++ == 0)
			newest = r;
	if (ret_n != nullptr)
		*ret_n = n;
	return newest;
}

// ---- life ----

static void forget_peer(struct peer *p)
{
	for (struct scatter *r = p->server->scatters->first, *next; r != nullptr; r = next) {
		struct scatter_source *source = p->node != nullptr ? find_source(r, p->node) : nullptr;
		next = r->next;
		if (r->asker == p) {
			scatter_end_all(r);
			scatter_close(r);
		} else if (source != nullptr) {
			r->kind->report_lost(r, p->node->name, "its connection to the leader broke");
			scatter_end_source(r, source);
		}
	}
}

// The nodes end their work with their connections.
static void end(struct server *s)
{
	while (s->scatters->first != nullptr) {
		s->scatters->first->kind->report_no_leader(s->scatters->first);
		scatter_close(s->scatters->first);
	}
}

static void start(struct server *s)
{
	server_add_timer(s, &s->scatters->timer);
}

static void stop(struct server *s)
{
	while (s->scatters->first != nullptr)
		scatter_close(s->scatters->first);
}

const struct service scatter_hooks = {
	SERVICE_STATE(scatters), .start = start, .stop = stop, .end = end, .forget_peer = forget_peer,
};
