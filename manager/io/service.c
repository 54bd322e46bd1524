#include "manager/io/service.h"

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/model/schema.h"

#define TICK_MS 500

const char *server_api_of(const struct server *s, uint64_t id)
{
	const struct manager_info *m = store_lookup_manager(&s->machine.state.store, id);
	const struct replica_info *configured = manager_config_lookup(&s->config, id);
	if (m != nullptr)
		return m->api;
	return configured != nullptr ? configured->api : "";
}

bool server_is_serving(const struct server *s)
{
	const struct store *store = &s->machine.state.store;
	return !s->is_stopping && store->has_cluster && store->schema >= SCHEMA_OLDEST && replica_leads(s->replica);
}

const char *server_leader_api(const struct server *s)
{
	uint64_t id = s->is_stopping ? 0 : replica_leader_id(s->replica);
	return id == 0 || id == s->config.id ? "" : server_api_of(s, id);
}

void server_release(struct server *s)
{
	if (--s->n_open > 0)
		return;
	services_fini(s);
	machine_fini(&s->machine);
	credentials_unref(s->credentials);
	memory_free(s);
}

struct mono_time server_now(void)
{
	return mono_from_us(uv_hrtime() / 1000);
}

// The pump of the next loop iteration starts the idle handle again, if necessary.
static void on_more(uv_idle_t *more)
{
	uv_idle_stop(more);
}

void server_have_turn(struct server *s)
{
	if (!s->is_stopping)
		uv_idle_start(&s->more, on_more);
}

static void **state_of(struct server *s, const struct service *service)
{
	return (void **)((char *)s + service->offset);
}

int services_init(struct server *s)
{
	for (const struct service *const *row = services; *row != nullptr; row++) {
		if ((*row)->size == 0)
			continue;
		void **state = state_of(s, *row);
		*state = memory_array(1, (*row)->size);
		if (*state == nullptr || ((*row)->init != nullptr && (*row)->init(s) != 0))
			return ERR_NO_MEMORY;
	}
	return 0;
}

void services_fini(struct server *s)
{
	for (const struct service *const *row = services; *row != nullptr; row++) {
		if ((*row)->size == 0 || *state_of(s, *row) == nullptr)
			continue;
		if ((*row)->fini != nullptr)
			(*row)->fini(s);
		memory_free(*state_of(s, *row));
	}
}

void server_add_timer(struct server *s, uv_timer_t *timer)
{
	CHECK(s->n_timers < SERVER_TIMERS_MAX);
	uv_timer_init(s->loop, timer);
	timer->data = s;
	s->timers[s->n_timers++] = timer;
	s->n_open++;
}

static void on_tick(uv_timer_t *timer)
{
	SERVICES_CALL(tick, timer->data);
}

static void on_second(uv_timer_t *timer)
{
	if (server_is_serving(timer->data))
		SERVICES_CALL(second, timer->data);
}

void services_start(struct server *s)
{
	server_add_timer(s, &s->second);
	server_add_timer(s, &s->tick);
	uv_timer_start(&s->second, on_second, 1000, 1000);
	uv_timer_start(&s->tick, on_tick, TICK_MS, TICK_MS);
	turn_meter_init(&s->turns, s->loop);
	s->turns.handle.data = s;
	s->n_open++;
	SERVICES_CALL(start, s);
}

void services_end_leadership(struct server *s)
{
	SERVICES_CALL(end, s);
	s->leadership++;
}

static void on_closed(uv_handle_t *handle)
{
	server_release(handle->data);
}

void services_stop(struct server *s)
{
	SERVICES_CALL(stop, s);
	uv_close((uv_handle_t *)&s->turns.handle, on_closed);
	for (uint32_t i = 0; i < s->n_timers; i++)
		uv_close((uv_handle_t *)s->timers[i], on_closed);
}
