#include "manager/io/trust/revocation_file.h"

#include <jansson.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "common/io/os/scoped.h"
#include "common/model/value_text.h"
#include "manager/io/lineage_service.h"
#include "manager/io/peers/commands.h"
#include "manager/raft/data_dir.h"

#define FILE_NAME "revocations"
#define FILE_FORMAT "{s:I, s:I, s:I, s:I, s:o}"
#define ITEM_FORMAT "[s, i, I, s, b]" // the identity, its state, revoked_ms, the admitted certificate, and is_pending

constexpr uint32_t CHANGES_PER_COMMAND = 256;

static uint64_t find_history(const struct server *s)
{
	return lineage_service_history(s) ^ lineage_service_get(s)->restored_version;
}

// ---- the file ----

static int read_item(json_t *item, struct revocation_copy *copy)
{
	const char *who;
	const char *admitted;
	int state;
	int is_pending;
	json_int_t revoked_ms;
	if (json_unpack(item, ITEM_FORMAT, &who, &state, &revoked_ms, &admitted, &is_pending) != 0)
		return ERR_MALFORMED;
	struct kept_revocation kept = { { .state = (uint32_t)state, .revoked_ms = (uint64_t)revoked_ms }, is_pending != 0 };
	TRY(identity_parse(who, &kept.standing.who, &(struct error){}));
	kept.standing.id = identity_id(&kept.standing.who);
	text_copy(kept.standing.admitted, sizeof kept.standing.admitted, admitted);
	return revocation_copy_append(copy, &kept);
}

static int read_copy(const char *path, struct revocation_copy *copy)
{
	json_auto_t *root = json_load_file(path, 0, nullptr);
	json_int_t site;
	json_int_t former_site;
	json_int_t history;
	json_int_t version;
	json_t *items;
	if (json_unpack(root, FILE_FORMAT, "site", &site, "former_site", &former_site, "history", &history, "version",
	                &version, "revocations", &items) != 0)
		return ERR_MALFORMED;
	*copy = (struct revocation_copy){ .site = (uint64_t)site,
		                              .former_site = (uint64_t)former_site,
		                              .history = (uint64_t)history,
		                              .version = (uint64_t)version };
	for (size_t i = 0; i < json_array_size(items); i++)
		TRY(read_item(json_array_get(items, i), copy));
	revocation_copy_sort(copy);
	return 0;
}

void revocation_file_load(struct revocation_file *f, const struct manager_config *config)
{
	char path[PATH_MAX];
	text_format(path, sizeof path, "%s/" FILE_NAME, config->tls_dir);
	if (access(path, F_OK) != 0 || read_copy(path, &f->copy) == 0)
		return;
	log_warn("revocations-not-read", "file=%s", path);
	revocation_copy_fini(&f->copy);
}

static int write_copy(const struct revocation_copy *c, const char *dir, struct error *err)
{
	json_t *items = json_array();
	for (const struct kept_revocation *k = c->items; k < c->items + c->n; k++)
		json_array_append_new(items,
		                      json_pack(ITEM_FORMAT, IDENTITY_TEXT(&k->standing.who), (int)k->standing.state,
		                                (json_int_t)k->standing.revoked_ms, k->standing.admitted, (int)k->is_pending));
	const bool is_whole = json_array_size(items) == c->n;
	json_auto_t *root =
		json_pack(FILE_FORMAT, "site", (json_int_t)c->site, "former_site", (json_int_t)c->former_site, "history",
	              (json_int_t)c->history, "version", (json_int_t)c->version, "revocations", items);
	SCOPED_PTR(free) char *text = json_dumps(root, JSON_COMPACT);
	if (text == nullptr || !is_whole)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return data_dir_write(dir, FILE_NAME, &(struct iovec){ text, strlen(text) }, 1, err);
}

// ---- following the state ----

void revocation_file_update(struct revocation_file *f, const struct server *s)
{
	const struct store *store = &s->machine.state.store;
	if (s->replica == nullptr || replica_leader_id(s->replica) == 0 || !store->has_cluster)
		return;
	const uint64_t history = find_history(s);
	const bool is_behind = history == f->copy.history && store->version < f->copy.version;
	if (is_behind && !server_is_serving(s)) // a follower catches up, but a leader's disk was rolled back
		return;
	if (f->is_stale || is_behind || history != f->copy.history) {
		f->is_stale = revocation_copy_update(&f->copy, store, history) != 0;
		f->is_dirty = true;
	}
	if (!f->is_dirty)
		return;
	struct error err = {};
	f->is_dirty = write_copy(&f->copy, s->config.tls_dir, &err) != 0;
	if (f->is_dirty && !f->has_failed)
		log_warn("revocations-not-saved", "text=\"%s\"", err.text);
	f->has_failed = f->is_dirty;
}

const struct standing *revocation_file_lookup_lost(const struct revocation_file *f, const struct server *s,
                                                   const struct identity *who)
{
	return revocation_copy_lookup_lost(&f->copy, &s->machine.state.store, find_history(s), who);
}

static void on_committed(const struct error *err, uint64_t version, void *file)
{
	((struct revocation_file *)file)->is_proposed = false;
	if (err->code != 0 && err->code != ERR_NOT_LEADER) // it is tried again in a second
		log_warn("revocations-not-restored", "text=\"%s\"", err->text);
}

// The revoked identities may know the keys of a restored state, so those are rotated too.
void revocation_file_propose(struct revocation_file *f, struct server *s)
{
	const struct store *store = &s->machine.state.store;
	SCOPED(state_command_fini) struct state_command command = {};
	struct error err = {};
	revocation_file_update(f, s);
	if (f->is_proposed ||
	    revocation_copy_list_changes(&f->copy, store, server_clock_ms(), CHANGES_PER_COMMAND, &command.changes) != 0)
		return;
	if (command.changes.n == 0 ||
	    change_list_append(&command.changes, &(struct change){ .key.kind = OBJECT_KEYS }) != 0)
		return;
	f->is_proposed = true;
	if (server_propose(s, &command, on_committed, f, &err) != 0)
		on_committed(&err, 0, f);
}
