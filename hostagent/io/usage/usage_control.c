#include "hostagent/io/usage/usage_control.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>
#include <sys/random.h>

#include "common/base/counter.h"
#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/io/os/workers.h"
#include "common/io/rpc/manager_link.h"
#include "common/model/conditions/conditions.h"
#include "common/model/schema.h"
#include "common/wire/usage.h"
#include "hostagent/core/traffic/site_table.h"
#include "hostagent/core/traffic/usage_ledger.h"
#include "hostagent/io/usage/usage_files.h"

enum {
	SMALL_STORE_OBJECTS = 4096, // a larger store changes the site's addresses at most once a second
	REPORT_TIMEOUT_MS = 30000,
	RETRY_MS_MIN = 1000,
	RETRY_MS_MAX = 120000,
};

// An encoded ledger on its way to the files.
struct ledger_copy {
	uint8_t *bytes; // NULL: there is none
	size_t n_bytes;
	uint64_t closed_end; // counts the closed rows that it has, and all earlier ones
	bool is_in_state_dir;
};

struct usage_control {
	struct work disk_work;
	struct usage_control_parts parts;
	struct usage_counters *counters;
	struct usage_ledger ledger;
	struct usage_step step;
	bool has_subjects; // the meters are those of this process's ports
	bool has_unsaved_counts;
	uint64_t saved_ms; // of the loop, like the other times
	uint64_t site_built_ms;
	bool is_site_outdated;
	uint32_t n_omitted; // from the site's addresses
	struct workers *workers; // NULL: there is no copy on disk
	struct ledger_copy waiting;
	struct ledger_copy writing; // the other thread uses this and disk_error
	struct error disk_error;
	bool is_ending;
	// A row is reported only once it is saved as closed. Otherwise the next process would add later traffic to it.
	uint64_t saved_end;
	uint64_t n_stored; // the closed rows that the managers have stored
	uint32_t n_reported; // those that await their answer
	uint64_t retry_at_ms;
	uint32_t retry_ms;
	bool has_leader;
};

static struct usage_step *begin_step(struct usage_control *u)
{
	u->step.now_ms = clock_ms(CLOCK_REALTIME);
	return &u->step;
}

// ---- Counters ----

static void add_counters(struct usage_counts *sum, const struct usage_counts *counters)
{
	for (uint32_t i = 0; i < USAGE_COUNTS; i++)
		sum->all[i] += counter_read(&counters->all[i]);
}

static void read_workers(struct usage_control *u)
{
	for (uint32_t port = 0; port < u->ledger.n_meters; port++) {
		struct usage_meter *m = &u->ledger.meters[port];
		struct usage_counts now = {};
		add_counters(&now, &u->counters->ports[port]);
		u->has_unsaved_counts |= usage_meter_read(m, &m->of_workers, &now);
	}
}

static void read_counters(struct usage_control *u)
{
	const struct usage_maps *maps = u->parts.filters != nullptr ? &u->parts.filters->usage : &(struct usage_maps){};
	read_workers(u);
	for (uint32_t port = 0; port < u->ledger.n_meters; port++) {
		struct usage_meter *m = &u->ledger.meters[port];
		struct usage_counts now = {};
		for (uint32_t lane = 0; lane < maps->n_lanes; lane++)
			add_counters(&now, &maps->counts[lane * USAGE_PORTS + port]);
		u->has_unsaved_counts |= usage_meter_read(m, &m->of_filters, &now);
	}
}

// ---- Reports ----

static struct message make_report(const struct usage_control *u)
{
	const uint32_t n = (uint32_t)MIN(u->saved_end - u->n_stored, USAGE_REPORT_ROWS);
	return (struct message){ .type = MESSAGE_USAGE_REPORT, .usage = { .n = n, .items = u->ledger.closed.items } };
}

static bool may_report(const struct usage_control *u)
{
	return u->has_leader && u->saved_end > u->n_stored && manager_link_site_schema(*u->parts.link) >= SCHEMA_EXPLICIT;
}

static void on_reply(struct message *reply, const struct error *err, void *user)
{
	struct usage_control *u = user;
	const uint32_t n = TAKE(u->n_reported);
	if (reply == nullptr || reply->type != MESSAGE_COMMAND_REPLY) {
		u->retry_ms = MIN(MAX(2 * u->retry_ms, RETRY_MS_MIN), RETRY_MS_MAX);
		u->retry_at_ms = uv_now(u->parts.loop) + u->retry_ms;
		return;
	}
	usage_ledger_forget(&u->ledger, n);
	u->n_stored += n;
	u->retry_ms = 0;
	u->step.must_save = true;
}

static void report_closed_rows(struct usage_control *u)
{
	if (!may_report(u) || u->n_reported > 0 || uv_now(u->parts.loop) < u->retry_at_ms)
		return;
	const struct message report = make_report(u);
	u->n_reported = report.usage.n;
	if (manager_link_request(*u->parts.link, &report, REPORT_TIMEOUT_MS, on_reply, u) != 0)
		u->n_reported = 0;
}

// ---- Files ----

static void note_write(struct usage_control *u, const char *file, const struct error *err)
{
	if (err->code != 0)
		node_trouble_begin(u->parts.troubles, TROUBLE_USAGE_NOT_SAVED, file, "%s", err->text);
	else
		node_trouble_end(u->parts.troubles, TROUBLE_USAGE_NOT_SAVED, file);
}

static void save_ledger(struct usage_control *u)
{
	struct ledger_copy copy = { .closed_end = u->n_stored + u->ledger.closed.n };
	struct error err = {};
	u->ledger.n_saves++;
	if (usage_ledger_encode(&u->ledger, &copy.bytes, &copy.n_bytes) != 0)
		return;
	copy.is_in_state_dir =
		usage_files_write(u->parts.dir->path, USAGE_LEDGER_FILE, copy.bytes, copy.n_bytes, false, &err) == 0;
	note_write(u, USAGE_LEDGER_FILE, &err);
	u->saved_ms = uv_now(u->parts.loop);
	u->step.must_save = false;
	u->has_unsaved_counts = !copy.is_in_state_dir;
	memory_free(u->waiting.bytes);
	u->waiting = copy;
	if (u->workers == nullptr && copy.is_in_state_dir)
		u->saved_end = copy.closed_end;
}

static void write_to_disk(struct work *work)
{
	struct usage_control *u = (struct usage_control *)work;
	u->disk_error = (struct error){};
	(void)!usage_files_write(u->parts.config->node.tls_dir, USAGE_DISK_FILE, u->writing.bytes, u->writing.n_bytes, true,
	                         &u->disk_error);
}

static void free_control(struct usage_control *u)
{
	u->writing = u->waiting;
	if (u->workers != nullptr && u->writing.bytes != nullptr)
		write_to_disk(&u->disk_work);
	workers_destroy(u->workers);
	memory_free(u->writing.bytes);
	usage_ledger_fini(&u->ledger);
	memory_free(u);
}

static void on_disk_written(struct work *work)
{
	struct usage_control *u = (struct usage_control *)work;
	const struct ledger_copy written = TAKE(u->writing);
	memory_free(written.bytes);
	if (u->is_ending) {
		free_control(u);
		return;
	}
	note_write(u, USAGE_DISK_FILE, &u->disk_error);
	u->has_unsaved_counts |= u->disk_error.code != 0;
	if (u->disk_error.code == 0 || written.is_in_state_dir)
		u->saved_end = written.closed_end;
	report_closed_rows(u);
}

static void submit_to_disk(struct usage_control *u)
{
	if (u->workers == nullptr || u->waiting.bytes == nullptr || u->writing.bytes != nullptr)
		return;
	u->writing = TAKE(u->waiting);
	u->disk_work = (struct work){ .run = write_to_disk, .on_done = on_disk_written };
	workers_submit(u->workers, &u->disk_work);
}

// ---- The configuration ----

static void update_site(struct usage_control *u)
{
	SCOPED_MEMORY struct site_table *site = memory_array(1, sizeof *site);
	if (site == nullptr)
		return;
	const uint32_t n_omitted = site_table_build(site, u->parts.store);
	if (data_plane_set_usage(u->parts.dp, u->counters->ports, site) != 0)
		return;
	struct usage_control_block *of_filters = u->parts.filters != nullptr ? u->parts.filters->usage.control : nullptr;
	if (of_filters != nullptr && memcmp(&of_filters->site, site, sizeof *site) != 0)
		of_filters->site = *site;
	if (n_omitted > 0 && u->n_omitted == 0)
		log_warn("site-addresses-omitted",
		         "count=%u text=\"their traffic is billed as that of the Internet; add their prefixes to snat.never\"",
		         n_omitted);
	u->n_omitted = n_omitted;
	u->is_site_outdated = false;
	u->site_built_ms = uv_now(u->parts.loop);
}

void usage_control_follow_site(struct usage_control *u)
{
	const struct store *s = u->parts.store;
	u->is_site_outdated = true;
	if (!u->has_subjects || s->hosts.n + s->dips.n + s->policies.n <= SMALL_STORE_OBJECTS)
		update_site(u);
}

// Completes the rows of the earlier process with the last counts of its filters, and closes them. The ports may have
// other numbers now.
static void take_over_meters(struct usage_control *u, const struct agent_config *config)
{
	struct filter_set *filters = u->parts.filters;
	const struct earlier_usage earlier = filters != nullptr ? TAKE(filters->earlier_usage) : (struct earlier_usage){};
	for (uint32_t port = 0; port < u->ledger.n_meters; port++) {
		struct usage_meter *m = &u->ledger.meters[port];
		if (port < earlier.n_ports)
			usage_meter_read(m, &m->of_filters, &earlier.counts[port]);
		m->of_filters = (struct usage_counts){};
	}
	memory_free(earlier.counts);
	usage_ledger_close_all(&u->ledger, &u->step);
	u->ledger.filters_id = hash_mix64(u->step.next_id++);
	if (filters != nullptr && filters->usage.control != nullptr)
		filters->usage.control->filters_id = u->ledger.filters_id;
	for (uint16_t port = 0; port < config->n_ports; port++) {
		struct usage_subject subject;
		if (usage_find_subject(config, u->parts.store, port, &subject))
			usage_ledger_renumber(&u->ledger, port, &subject);
	}
	u->step.must_save = true;
}

void usage_control_follow_ports(struct usage_control *u)
{
	const struct agent_config *config = data_plane_get_config(u->parts.dp);
	struct usage_step *step = begin_step(u);
	if (u->has_subjects)
		read_counters(u);
	else
		take_over_meters(u, config);
	u->has_subjects = true;
	const uint16_t n_ports = (uint16_t)MAX(config->n_ports, u->ledger.n_meters);
	for (uint16_t port = 0; port < n_ports; port++) {
		struct usage_subject subject;
		usage_find_subject(config, u->parts.store, port, &subject);
		if (usage_ledger_assign(&u->ledger, port, &subject, step) != 0) // its counters wait for the next configuration
			log_warn("usage-not-metered", "port=%u text=\"out of memory\"", port);
	}
	if (step->must_save)
		save_ledger(u);
}

// ---- Life ----

// The ledger is saved two seconds early, which leaves time for the next poll and for the disk.
void usage_control_poll(struct usage_control *u, bool has_leader)
{
	const uint64_t now_ms = uv_now(u->parts.loop);
	if (has_leader && !u->has_leader)
		u->retry_at_ms = 0;
	u->has_leader = has_leader;
	if (!u->has_subjects)
		return;
	if (u->is_site_outdated && now_ms >= u->site_built_ms + 1000)
		update_site(u);
	read_counters(u);
	usage_ledger_close_due(&u->ledger, begin_step(u));
	if (u->step.n_lost > 0)
		log_error("usage-lost", "rows=%u text=\"too many rows wait for the managers\"", TAKE(u->step.n_lost));
	if (u->step.must_save || (u->has_unsaved_counts && now_ms + 2000 >= u->saved_ms + USAGE_SAVE_MS))
		save_ledger(u);
	submit_to_disk(u);
	report_closed_rows(u);
}

void usage_control_fill(struct usage_control *u, struct node_status *status)
{
	const struct traffic_ask *ask = status->traffic_ask;
	if (ask == nullptr || !ask->wants_usage)
		return;
	if (u->has_subjects)
		read_counters(u);
	if (usage_ledger_fill_page(&u->ledger, ask->page, &status->traffic) != 0)
		status->traffic.is_known = false;
}

// Counts that no meter has begun to read have no known subject, so they are dropped.
static void open_counters(struct usage_control *u)
{
	static struct usage_counters in_memory;
	struct usage_ledger *l = &u->ledger;
	u->counters = usage_files_map_counters(u->parts.dir->path);
	if (u->counters == nullptr) {
		node_trouble_begin(u->parts.troubles, TROUBLE_USAGE_NOT_SAVED, USAGE_COUNTERS_FILE,
		                   "cannot create it in state_dir: %s; restart the agent when there is room", strerror(errno));
		u->counters = &in_memory;
	}
	const bool is_known = l->workers_id != 0 && u->counters->id == l->workers_id;
	const uint32_t n_kept = is_known ? l->n_meters : 0;
	memset(u->counters->ports + n_kept, 0, (USAGE_PORTS - n_kept) * sizeof *u->counters->ports);
	if (!is_known)
		u->counters->id = l->workers_id = hash_mix64(u->step.next_id++);
	read_workers(u);
}

static int request_earlier_counts(struct usage_control *u)
{
	if (u->parts.filters == nullptr)
		return 0;
	struct usage_counts *counts = memory_array(u->ledger.n_meters, sizeof *counts);
	if (counts == nullptr)
		return ERR_NO_MEMORY;
	u->parts.filters->earlier_usage = (struct earlier_usage){ u->ledger.filters_id, u->ledger.n_meters, counts };
	return 0;
}

int usage_control_create(const struct usage_control_parts *parts, struct usage_control **ret_control, struct error *err)
{
	const struct agent_file_config *config = parts->config;
	struct usage_control *u = memory_array(1, sizeof *u);
	if (u == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory for the usage meters");
	u->parts = *parts;
	if (getrandom(&u->step.next_id, sizeof u->step.next_id, 0) != sizeof u->step.next_id)
		u->step.next_id = clock_us(CLOCK_REALTIME);
	text_copy(u->ledger.host, sizeof u->ledger.host, config->node.name);
	usage_files_load_newer(parts->dir->path, USAGE_LEDGER_FILE, &u->ledger);
	usage_files_load_newer(config->node.tls_dir, USAGE_DISK_FILE, &u->ledger);
	open_counters(u);
	int code = request_earlier_counts(u);
	if (code == 0 && config->keeps_boot_state)
		code = workers_create(parts->loop, 1, 0, &u->workers);
	if (code != 0) {
		usage_control_destroy(u);
		return error_set(err, ERR_NO_MEMORY, "out of memory for the usage meters");
	}
	*ret_control = u;
	return 0;
}

void usage_control_stop(struct usage_control *u)
{
	if (u == nullptr || !u->has_subjects)
		return;
	read_counters(u);
	usage_ledger_close_all(&u->ledger, begin_step(u));
	save_ledger(u);
	if (u->waiting.is_in_state_dir)
		u->saved_end = u->waiting.closed_end;
	const struct message report = make_report(u);
	if (may_report(u))
		(void)manager_link_send(*u->parts.link, &report); // the next process sends the rows again
}

void usage_control_destroy(struct usage_control *u)
{
	if (u == nullptr)
		return;
	if (u->parts.filters != nullptr)
		memory_free(TAKE(u->parts.filters->earlier_usage).counts);
	u->is_ending = true;
	if (u->writing.bytes == nullptr)
		free_control(u);
}
