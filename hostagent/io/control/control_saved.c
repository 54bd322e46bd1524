// Writes and reads the agent's saved state (docs/reference/failures.md).
//
// The file in state_dir serves the next process, and the boot state on disk serves the next boot. Each has its own
// saver, so a slow disk does not delay the first.
#include "common/base/hash.h"
#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/os/file_access.h"
#include "common/io/os/log.h"
#include "common/io/os/new_file.h"
#include "hostagent/core/config/deferred.h"
#include "hostagent/io/control/control_parts.h"

#define USED_FILE "boot-state-used" // an empty file in state_dir
#define SAVE_DELAY_MS 200 // many updates in a row are one write, as fast as they may follow each other
#define BOOT_SAVE_DELAY_MS 100 // these two are a mux's, so that both programs of a server boot with the same version
#define BOOT_SAVE_EVERY_MS 1000
#define SEEN_SAVES 16 // per snat_gone_s; sets how closely a restarted agent knows when it last had a leader
#define SEEN_SAVE_MS_MIN 1000
#define SEEN_SAVE_MS_MAX 600000
#define CLOCK_DRIFT_MS 60000 // a clock that is further behind the file says nothing about its age

static struct store_copy locate_boot_state(const struct node_config *node)
{
	struct store_copy copy = { .dir = node->tls_dir };
	copy.owner = hash_bytes(&node->address.addr, sizeof node->address.addr, 0);
	hash_add_text(&copy.owner, node->name);
	return copy;
}

// ---- Saving ----

static int take_snapshot(struct state_snapshot *ret_snapshot, void *user)
{
	struct saved_file *file = user;
	const struct control *c = file->control;
	struct state_snapshot s = { .version = c->store.version };
	if (store_get_all(&c->store, &s.objects) != 0 || snat_control_get(&c->snat, &s.snat) != 0) {
		change_list_fini(&s.objects);
		return ERR_NO_MEMORY;
	}
	s.snat.clock_ms = clock_ms(CLOCK_REALTIME) - (c->snat.is_up ? 0 : uv_now(c->loop) - c->snat.seen_ms);
	file->n_returns_taken = c->snat.counters.snat_leases_returned;
	*ret_snapshot = s;
	return 0;
}

// Leases go back to the managers once neither file holds them. A boot state that cannot be written is deleted.
static void on_saved(void *user)
{
	struct saved_file *file = user;
	struct control *c = file->control;
	const uint64_t n_returns = c->snat.counters.snat_leases_returned;
	const bool has_boot_state = c->for_boot.saver != nullptr && !state_saver_is_failing(c->for_boot.saver);
	file->n_returns_saved = file->n_returns_taken;
	if (has_boot_state && c->for_boot.n_returns_saved != n_returns)
		return;
	if (c->for_restart.n_returns_saved == n_returns)
		snat_control_on_saved(&c->snat);
}

int control_start_savers(struct control *c, struct error *err)
{
	struct state_saver_config config = { .dir = c->dir,
		                                 .delay_ms = SAVE_DELAY_MS,
		                                 .every_ms = SAVE_DELAY_MS,
		                                 .take = take_snapshot,
		                                 .on_saved = on_saved,
		                                 .user = &c->for_restart };
	c->for_restart.control = c->for_boot.control = c;
	TRY(state_saver_create(c->loop, &config, &c->for_restart.saver, err));
	if (!c->config->keeps_boot_state) {
		store_file_remove_copy(c->config->node.tls_dir);
		return 0;
	}
	config.copy = locate_boot_state(&c->config->node);
	config.delay_ms = BOOT_SAVE_DELAY_MS;
	config.every_ms = BOOT_SAVE_EVERY_MS;
	config.user = &c->for_boot;
	return state_saver_create(c->loop, &config, &c->for_boot.saver, err);
}

void control_save_for_boot(struct control *c)
{
	if (c->for_boot.saver != nullptr && !c->is_of_earlier_boot)
		state_saver_on_change(c->for_boot.saver);
}

void control_save(struct control *c)
{
	if (!c->is_of_earlier_boot)
		state_saver_on_change(c->for_restart.saver);
	control_save_for_boot(c);
}

void control_save_seen(struct control *c)
{
	uint64_t every_ms = (uint64_t)c->store.settings.snat_gone_s * 1000 / SEEN_SAVES;
	if (!c->snat.is_up || c->snat.leases.n == 0 || every_ms == 0)
		return;
	if (every_ms < SEEN_SAVE_MS_MIN)
		every_ms = SEEN_SAVE_MS_MIN;
	if (every_ms > SEEN_SAVE_MS_MAX)
		every_ms = SEEN_SAVE_MS_MAX;
	if (uv_now(c->loop) - state_saver_taken_ms(c->for_restart.saver) >= every_ms)
		control_save(c);
}

// ---- Loading ----

// Returns how long ago the agent last had a leader. If the clock cannot tell, the leases count as expired.
static uint64_t compute_unseen_ms(uint64_t seen_ms, int64_t clock_step_ms)
{
	const int64_t age_ms = (int64_t)(clock_ms(CLOCK_REALTIME) - seen_ms - (uint64_t)clock_step_ms);
	if (seen_ms == 0)
		return 0;
	if (age_ms < -CLOCK_DRIFT_MS)
		return UINT32_MAX * 1000ULL;
	return age_ms > 0 ? (uint64_t)age_ms : 0;
}

bool control_has_boot_state(const struct control *c)
{
	return c->config->keeps_boot_state && store_file_has_copy(c->config->node.tls_dir);
}

bool control_has_used_boot_state(const struct control *c)
{
	char path[STATE_PATH_BYTES];
	return file_is_accessible(state_dir_path(c->dir, USED_FILE, path), F_OK);
}

struct log_position control_read_boot_position(const struct control *c)
{
	const struct store_copy copy = locate_boot_state(&c->config->node);
	SCOPED(snat_image_fini) struct snat_image leases = {};
	SCOPED(store_fini) struct store store = {};
	store_init(&store);
	struct error err = {};
	if (store_file_load_copy(&copy, &store, &leases, &err) != 0)
		log_warn("last-config-not-used", "code=%s text=\"%s\"", error_code_name(err.code), err.text);
	return store.cluster.position;
}

static int load_boot_state(struct control *c, struct error *err)
{
	char path[STATE_PATH_BYTES];
	const struct store_copy copy = locate_boot_state(&c->config->node);
	const int fd = new_file_create(state_dir_path(c->dir, USED_FILE, path), 0600);
	if (fd >= 0) // otherwise the next process waits for a leader again
		close(fd);
	return store_file_load_copy(&copy, &c->store, &c->saved_leases, err);
}

bool control_load(struct control *c, const struct saved_file *file, uint64_t *ret_unseen_ms)
{
	struct error err = {};
	struct store_file_origin origin = { .is_of_earlier_boot = true };
	int code;
	if (file == &c->for_boot) {
		code = load_boot_state(c, &err);
	} else {
		origin = store_file_read_origin(c->dir, STORE_FILE_NAME);
		code = store_file_load(c->dir, &c->store, &c->saved_leases, &err);
	}
	if (code == 0 && origin.is_of_earlier_boot && deferred_stop_all(&c->store, c->config->node.name) != 0) {
		store_fini(&c->store);
		snat_image_fini(&c->saved_leases);
		code = error_set(&err, ERR_NO_MEMORY, "out of memory");
	}
	if (code != 0 && code != ERR_NOT_FOUND)
		log_warn("last-config-not-used", "code=%s text=\"%s\"", error_code_name(err.code), err.text);
	if (code != 0)
		return false;
	c->is_of_earlier_boot = origin.is_of_earlier_boot;
	*ret_unseen_ms = compute_unseen_ms(c->saved_leases.clock_ms, origin.clock_step_ms);
	return true;
}

void control_use_saved_leases(struct control *c, uint64_t unseen_ms)
{
	struct snat_image usable = { .version = c->saved_leases.version };
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < c->saved_leases.held.n; i++) {
		const struct lease *lease = &c->saved_leases.held.items[i];
		if (!c->is_of_earlier_boot || store_lookup_dip(&c->store, &lease->dip) != nullptr)
			code = lease_list_append(&usable.held, lease);
	}
	if (code == 0)
		code = snat_control_load(&c->snat, &usable, unseen_ms, uv_now(c->loop));
	if (code != 0)
		log_warn("last-leases-not-used", "text=\"out of memory\"");
	snat_image_fini(&usable);
	snat_control_tick(&c->snat, c->store.settings.snat_gone_s, uv_now(c->loop));
}
