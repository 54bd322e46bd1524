#include "manager/io/lineage_service.h"

#include <limits.h>
#include <sys/param.h>

#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/os/input_file.h"
#include "common/io/os/log.h"
#include "manager/core/lineage/lineage_rules.h"
#include "manager/core/lineage/log_stamps.h"
#include "manager/raft/data_dir.h"

#define LINEAGE_FILE "lineage" // in data_dir: an Envelope with a ClusterReply
#define WENT_ALONE_NOTE "went-alone" // likewise: all that 0.4.0 kept of a recovery
#define RESET_TERM_MAX (1ull << 40) // no clock gets that far, and a peer that claims more must not use up the numbers

struct lineage_service {
	struct lineage lineage;
	uint64_t cluster_id; // of the state, when there last was a leader
	uint64_t last_manager;
	bool is_dirty;
	bool has_failed; // the last write
};

const struct lineage *lineage_service_get(const struct server *s)
{
	return &s->lineage->lineage;
}

void lineage_service_describe(const struct server *s, struct cluster_reply *ret_reply)
{
	const struct lineage_service *l = s->lineage;
	const struct cluster_state *state = &s->machine.state;
	ret_reply->id = s->config.id;
	ret_reply->is_leader = server_is_serving(s);
	ret_reply->leader_id = replica_leader_id(s->replica);
	ret_reply->term = replica_term(s->replica);
	ret_reply->cluster_id = l->cluster_id != 0 ? l->cluster_id : state->store.cluster.cluster_id;
	ret_reply->last_manager = MAX(l->last_manager, state->last_manager);
	ret_reply->lineage = l->lineage;
}

uint64_t lineage_service_history(const struct server *s)
{
	return s->machine.state.store.cluster.cluster_id ^ s->lineage->lineage.began_term;
}

struct log_position lineage_service_position(const struct server *s)
{
	return (struct log_position){ .cluster_id = s->machine.state.store.cluster.cluster_id,
		                          .command = stamp_list_last(&s->machine.stamps.commands),
		                          .change = stamp_list_last(&s->machine.stamps.changes),
		                          .reset_term = s->lineage->lineage.reset_term };
}

// ---- the file ----

static int read_lineage_file(const struct manager_config *config, struct lineage_service *l, struct error *err)
{
	char path[PATH_MAX];
	struct message m;
	SCOPED_MEMORY char *bytes = nullptr;
	size_t n;
	text_format(path, sizeof path, "%s/" LINEAGE_FILE, config->data_dir);
	TRY(input_file_read(path, MESSAGE_MAX_BYTES, &bytes, &n, err));
	TRY(message_decode((const uint8_t *)bytes, n, &m, err));
	if (m.type == MESSAGE_CLUSTER_REPLY) {
		l->lineage = m.cluster.lineage;
		l->cluster_id = m.cluster.cluster_id;
		l->last_manager = m.cluster.last_manager;
	}
	message_fini(&m);
	return 0;
}

// A write that fails is repeated with each tick.
static void save_lineage(struct server *s)
{
	struct lineage_service *l = s->lineage;
	struct message m = { .type = MESSAGE_CLUSTER_REPLY };
	struct error err = {};
	SCOPED_MEMORY uint8_t *bytes = nullptr;
	size_t n;
	m.cluster.lineage = l->lineage;
	m.cluster.cluster_id = l->cluster_id;
	m.cluster.last_manager = l->last_manager;
	l->is_dirty = true;
	if (message_encode(&m, &bytes, &n) != 0)
		return;
	l->is_dirty = data_dir_write(s->config.data_dir, LINEAGE_FILE, &(struct iovec){ bytes, n }, 1, &err) != 0;
	if (l->is_dirty && !l->has_failed)
		log_warn("lineage-not-saved", "text=\"%s\"", err.text);
	l->has_failed = l->is_dirty;
}

// ---- changes ----

static void remember_members(const struct server *s, struct lineage *l)
{
	const struct store *store = &s->machine.state.store;
	for (uint32_t i = 0; i < store->managers.n; i++)
		lineage_remember(l, store_manager(store, i)->id, store_manager(store, i)->api);
}

void lineage_service_set(struct server *s, const struct lineage *next)
{
	if (lineage_equal(next, &s->lineage->lineage))
		return;
	s->lineage->lineage = *next;
	save_lineage(s);
}

static void raise_reset_term(struct lineage *l, uint64_t other_term)
{
	const uint64_t now = clock_ms(CLOCK_REALTIME) / 100;
	other_term = MIN(other_term, RESET_TERM_MAX);
	l->reset_term = MAX(l->reset_term, other_term) + 1;
	l->reset_term = MAX(l->reset_term, now);
}

void lineage_service_reset(struct server *s, uint64_t other_term)
{
	raise_reset_term(&s->lineage->lineage, other_term);
	save_lineage(s);
}

// Each start applies the log again, so the version tells whether the restore is new.
void lineage_service_on_adopted(const struct lineage *former, void *server)
{
	struct server *s = server;
	struct lineage_service *l = s->lineage;
	const struct cluster_state *state = &s->machine.state;
	if (state->store.version <= l->lineage.restored_version)
		return;
	l->lineage.restored_version = state->store.version;
	raise_reset_term(&l->lineage, 0);
	for (uint32_t i = 0; i < former->n_managers; i++)
		lineage_remember(&l->lineage, former->managers[i].id, former->managers[i].api);
	remember_members(s, &l->lineage);
	if (l->cluster_id != state->store.cluster.cluster_id) {
		l->lineage.began_term = data_dir_term(s->config.data_dir);
		l->lineage.recovered_by = 0;
		l->lineage.may_be_copy = true;
	}
	l->cluster_id = state->store.cluster.cluster_id;
	l->last_manager = state->last_manager;
	save_lineage(s);
}

static void follow_state(struct server *s)
{
	struct lineage_service *l = s->lineage;
	const struct cluster_state *state = &s->machine.state;
	struct lineage next = l->lineage;
	if (replica_leader_id(s->replica) == 0 || !state->store.has_cluster)
		return;
	remember_members(s, &next);
	l->is_dirty |= !lineage_equal(&next, &l->lineage);
	l->is_dirty |= l->cluster_id != state->store.cluster.cluster_id || l->last_manager != state->last_manager;
	l->lineage = next;
	l->cluster_id = state->store.cluster.cluster_id;
	l->last_manager = state->last_manager;
}

static void tick(struct server *s)
{
	follow_state(s);
	if (s->lineage->is_dirty)
		save_lineage(s);
}

// A manager that joins and is lost within one tick must be remembered, too.
static void on_applied(struct server *s, const struct change_list *changes, const struct apply_result *result)
{
	for (uint32_t i = 0; i < changes->n; i++)
		if (changes->items[i].key.kind == OBJECT_MANAGER) {
			tick(s);
			return;
		}
}

void lineage_service_note_joining(struct server *s)
{
	if (s->lineage->cluster_id == 0 && store_lookup_manager(&s->machine.state.store, s->config.id) != nullptr)
		tick(s);
}

static void load_lineage(const struct manager_config *config, struct lineage_service *l)
{
	if (data_dir_has_note(config->data_dir, LINEAGE_FILE)) {
		struct error err = {};
		if (read_lineage_file(config, l, &err) != 0)
			log_warn("lineage-not-read", "text=\"%s\"", err.text);
		return;
	}
	// Without the file, only the configuration names the managers that were removed.
	for (uint32_t i = 0; i < config->n_replicas; i++)
		lineage_remember(&l->lineage, config->replicas[i].id, config->replicas[i].api);
}

struct lineage lineage_service_load(const struct manager_config *config)
{
	struct lineage_service l = {};
	load_lineage(config, &l);
	return l.lineage;
}

static int init(struct server *s)
{
	load_lineage(&s->config, s->lineage);
	return 0;
}

static void start(struct server *s)
{
	struct lineage *l = &s->lineage->lineage;
	if (!s->start.is_alone && !data_dir_has_note(s->config.data_dir, WENT_ALONE_NOTE))
		return;
	l->began_term = replica_term(s->replica);
	l->recovered_by = s->config.id;
	if (!s->start.takes_over)
		raise_reset_term(l, 0);
	remember_members(s, l);
	follow_state(s);
	save_lineage(s);
	if (!s->lineage->is_dirty)
		(void)!data_dir_forget(s->config.data_dir, WENT_ALONE_NOTE, &(struct error){});
}

const struct service lineage_service_hooks = {
	SERVICE_STATE(lineage), .init = init, .start = start, .tick = tick, .applied = on_applied,
};
