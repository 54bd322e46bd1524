#include "manager/core/health/first_probes.h"

#include "common/base/scope.h"
#include "common/model/stored_causes.h"
#include "manager/core/index/owned_array.h"
#include "manager/core/state/marks.h"

constexpr uint64_t COMMAND_KEPT_US = 10000000; // for clients that wait by asking repeatedly
constexpr uint32_t NEIGHBORS_MAX = 16; // bounds the cost of a large endpoint whose probes all take long

struct new_backend {
	struct object_key key;
	uint64_t version; // of its command
	struct mono_time acked; // when its agent was first seen to have that version; 0: not yet
	bool has_passed;
};

struct adding_command {
	uint64_t version;
	uint32_t n_backends; // that are still followed
	uint64_t settled_version; // of the state, when one of its backends was last forgotten
	struct mono_time settled;
};

static int compare_backend(const void *key, const void *item)
{
	return object_key_compare(key, &(*(const struct new_backend *const *)item)->key);
}

static int compare_command(const void *key, const void *item)
{
	const uint64_t a = *(const uint64_t *)key;
	const uint64_t b = (*(const struct adding_command *const *)item)->version;
	return (a > b) - (a < b);
}

static struct adding_command *lookup_command(const struct first_probes *f, uint64_t version)
{
	return paged_array_lookup(&f->commands, &version, compare_command);
}

void first_probes_fini(struct first_probes *f)
{
	owned_array_fini(&f->backends);
	owned_array_fini(&f->commands);
	*f = (struct first_probes){};
}

int first_probes_on_command(struct first_probes *f, const struct apply_result *result)
{
	const struct adding_command empty = { .version = result->version, .settled_version = result->version };
	if (result->unprobed.n == 0)
		return 0;
	TRY(owned_array_put(&f->commands, &empty, sizeof empty, compare_command));
	struct adding_command *command = lookup_command(f, result->version);
	for (uint32_t i = 0; i < result->unprobed.n; i++) {
		const struct new_backend backend = { .key = result->unprobed.items[i].key, .version = result->version };
		const struct new_backend *earlier = paged_array_lookup(&f->backends, &backend.key, compare_backend);
		if (earlier != nullptr)
			lookup_command(f, earlier->version)->n_backends--;
		TRY(owned_array_put(&f->backends, &backend, sizeof backend, compare_backend));
		command->n_backends++;
	}
	return 0;
}

void first_probes_on_report(struct first_probes *f, const struct health_report *report)
{
	for (uint32_t i = 0; f->backends.n > 0 && i < report->n; i++) {
		const struct object_key key = probe_result_key(&report->items[i]);
		struct new_backend *backend = paged_array_lookup(&f->backends, &key, compare_backend);
		if (backend != nullptr)
			backend->has_passed |= report->items[i].is_healthy;
	}
}

// Returns the host of an attached DIP, or NULL if its agent does not report.
static const struct health_host *lookup_host(const struct health_view *view, const struct store *store,
                                             const struct ip_addr *dip)
{
	return health_view_lookup_host(view, store_lookup_dip(store, dip)->host);
}

// Returns true if one of the next backends of the endpoint has passed its probe, and could take this one's clients.
static bool has_proven_neighbor(const struct first_probes *f, const struct health_view *view, const struct store *store,
                                struct marked_backend own)
{
	const struct endpoint *e = own.endpoint;
	const uint32_t own_idx = (uint32_t)(own.backend - e->dips);
	for (uint32_t i = 1; i < e->n_dips && i < NEIGHBORS_MAX; i++) {
		const struct endpoint_dip *other = &e->dips[(own_idx + i) % e->n_dips];
		const struct object_key key = marks_key_of_backend(&own.vip->vip, e, other);
		const struct new_backend *b = paged_array_lookup(&f->backends, &key, compare_backend);
		if (other->is_backup || (b != nullptr && !b->has_passed) || store_lookup_mark(store, &key) != nullptr)
			continue;
		if (marks_dip_can_answer(store, &other->dip) && lookup_host(view, store, &other->dip) != nullptr)
			return true;
	}
	return false;
}

enum next_step { STEP_WAIT, STEP_MARK, STEP_UNMARK, STEP_FORGET };

static enum next_step choose_step(const struct first_probes *f, struct new_backend *b, const struct health_view *view,
                                  const struct store *store, struct mono_time now)
{
	const struct marked_backend marked = marks_lookup_backend(store, &b->key);
	const struct store_mark *mark = store_lookup_mark(store, &b->key);
	const bool has_result = mark != nullptr ? !cause_probe_is_awaited(mark->info.cause) : b->has_passed;
	if (marked.endpoint == nullptr || has_result)
		return STEP_FORGET;
	const struct health_host *host = lookup_host(view, store, &b->key.addr);
	if (host == nullptr) // its whole report will decide
		return STEP_FORGET;
	if (host->acked_version < b->version)
		return STEP_WAIT;
	if (b->acked.us == 0)
		b->acked = now;
	const uint64_t age_us = mono_elapsed_us(b->acked, now);
	const struct probe *probe = endpoint_probe_of(marked.endpoint, marked.backend);
	if (probe->type == PROBE_NONE || age_us >= probe->timeout_ms * 1000ULL + FIRST_PROBE_OVERDUE_US)
		return mark != nullptr ? STEP_UNMARK : STEP_FORGET;
	if (mark != nullptr || age_us < FIRST_PROBE_SLOW_US)
		return STEP_WAIT;
	return has_proven_neighbor(f, view, store, marked) ? STEP_MARK : STEP_WAIT;
}

static void forget_backend(struct first_probes *f, const struct new_backend *b, uint64_t version, struct mono_time now)
{
	struct adding_command *command = lookup_command(f, b->version);
	command->n_backends--;
	command->settled_version = version;
	command->settled = now;
	(void)owned_array_remove(&f->backends, &b->key, compare_backend);
}

// There are few commands, since each is kept only for seconds.
static void forget_old_commands(struct first_probes *f, struct mono_time now)
{
	for (uint32_t i = f->commands.n; i-- > 0;) {
		const struct adding_command *command = paged_array_at(&f->commands, i);
		if (command->n_backends == 0 && mono_elapsed_us(command->settled, now) >= COMMAND_KEPT_US)
			(void)owned_array_remove(&f->commands, &command->version, compare_command);
	}
}

int first_probes_step(struct first_probes *f, const struct health_view *view, const struct store *store,
                      struct mono_time now, uint32_t max, struct change_list *changes)
{
	if (f->backends.n == 0)
		return 0;
	forget_old_commands(f, now);
	const uint32_t n_backends = f->backends.n;
	for (uint32_t i = 0; i < n_backends && i < FIRST_PROBES_PER_STEP && changes->n < max; i++) {
		f->next_idx %= f->backends.n;
		struct new_backend *b = paged_array_at(&f->backends, f->next_idx);
		const enum next_step step = choose_step(f, b, view, store, now);
		if (step == STEP_FORGET) {
			forget_backend(f, b, store->version, now);
			continue;
		}
		f->next_idx++;
		if (step == STEP_MARK)
			TRY(change_list_append(changes, &(struct change){ .key = b->key, .mark.cause = PROBE_AWAITED }));
		if (step == STEP_UNMARK)
			TRY(change_list_append(changes, &(struct change){ .key = b->key, .is_delete = true }));
	}
	return 0;
}

uint64_t first_probes_settled_version(const struct first_probes *f, uint64_t version)
{
	const struct adding_command *command = lookup_command(f, version);
	if (command == nullptr)
		return version;
	return command->n_backends > 0 ? UINT64_MAX : command->settled_version;
}
