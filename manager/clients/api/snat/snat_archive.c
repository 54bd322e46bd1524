#include "manager/clients/api/snat/snat_archive.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/os/utc.h"
#include "manager/clients/api/base/archive_walk.h"

#define KEY_BYTES (3 * NAME_BYTES + IP_ADDR_TEXT_BYTES)

struct tracing {
	struct archive_walk walk;
	uint16_t port;
	uint64_t at_ms;
	json_t *lines; // by a key that sorts as they happened
	json_t *holders; // the result
	json_t *leases; // those of the result, by their time and epoch
	json_t *named; // the keys of the leases whose holder at at_ms is known
	json_t *last_lines; // of each block and VM
};

static void tracing_fini(struct tracing *t)
{
	archive_walk_fini(&t->walk);
	json_decref(t->lines);
	json_decref(t->holders);
	json_decref(t->leases);
	json_decref(t->named);
	json_decref(t->last_lines);
}

static bool keep_line(json_t *line, void *user)
{
	char key[KEY_BYTES];
	text_format(key, sizeof key, "%.24s %020llu %010llu", json_get_text(line, "time"),
	            (unsigned long long)json_get_number(line, "seq"), (unsigned long long)json_get_number(line, "part"));
	return json_object_set(((struct tracing *)user)->lines, key, line) == 0;
}

static json_t *make_name(const json_t *line, const char *field)
{
	return json_get_text(line, field)[0] != '\0' ? json_string(json_get_text(line, field)) : json_null();
}

// Makes the holder describe the VM as the line has it, instead of the VM that has its DIP today.
static void put_subject(json_t *holder, const json_t *line)
{
	json_object_update_new(holder,
	                       json_pack("{s:o, s:o, s:o, s:b}", "host", make_name(line, "host"), "vm",
	                                 make_name(line, "vm"), "tenant", make_name(line, "tenant"), "archived", true));
	if (json_given(line, "network") == nullptr)
		return;
	const char *address = json_get_text(line, "address");
	const char *network = json_get_text(line, "network");
	json_object_update_new(holder,
	                       json_pack("{s:s, s:s, s:o}", "address", address, "network", network, "reference",
	                                 json_sprintf("%s%%%s@%s", address, network, json_get_text(line, "tenant"))));
}

// Returns the block of the line, or the range of its lease that has the port.
static struct lease find_range(const struct tracing *t, const json_t *line)
{
	const uint64_t first_port = json_get_number(line, "first_port");
	const uint64_t n_ports = json_get_number(line, "last_port") + 1 - first_port;
	const uint64_t n_ranges = json_get_number(line, "ranges");
	const struct lease run = { .first_port = (uint16_t)first_port,
		                       .n_ports = (uint16_t)n_ports,
		                       .epoch = (uint32_t)json_get_number(line, "epoch"),
		                       .n_more = (uint16_t)(n_ranges - 1) };
	const bool is_run = n_ranges > 1 && n_ranges <= run.n_ports && lease_has_port(&run, t->port);
	return is_run ? lease_range_of_port(&run, t->port) : run;
}

static json_t *add_holder(struct tracing *t, const json_t *line, uint64_t since_ms, uint64_t until_ms)
{
	const struct lease range = find_range(t, line);
	json_t *holder = json_pack("{s:s, s:i, s:i, s:s, s:n, s:n, s:o, s:o, s:I}", "vip", json_get_text(line, "object"),
	                           "first_port", range.first_port, "last_port", range.first_port + range.n_ports - 1, "dip",
	                           json_get_text(line, "dip"), "host", "vm", "since", json_from_time(since_ms), "until",
	                           json_from_time(until_ms), "epoch", (json_int_t)range.epoch);
	put_subject(holder, line);
	return json_array_append_new(t->holders, holder) == 0 ? holder : nullptr;
}

// ---- leases ----

static const char *format_lease_key(const json_t *lease, uint64_t epoch, char key[KEY_BYTES])
{
	text_format(key, KEY_BYTES, "%s %llu", json_get_text(lease, "since"), (unsigned long long)epoch);
	return key;
}

// A lease has several releases if its DIP has passed from VM to VM. The first one after at_ms names the VM of that
// time.
static void take_lease_release(struct tracing *t, const json_t *line)
{
	char key[KEY_BYTES];
	const uint64_t since_ms = archive_get_time(line, "since");
	const uint64_t time_ms = archive_get_time(line, "time");
	if (t->at_ms != 0 && (t->at_ms < since_ms || t->at_ms >= time_ms))
		return;
	json_t *holder = json_object_get(t->leases, format_lease_key(line, find_range(t, line).epoch, key));
	const bool is_named = json_object_get(t->named, key) != nullptr;
	if (holder == nullptr) {
		json_object_set(t->leases, key, add_holder(t, line, since_ms, time_ms));
	} else if (json_get_flag(holder, "archived") && json_given(holder, "vm_until") == nullptr) {
		json_object_set_new(holder, "until", json_from_time(time_ms));
		if (t->at_ms == 0)
			put_subject(holder, line);
	} else if (t->at_ms != 0 && !is_named && strcmp(json_get_text(holder, "vm"), json_get_text(line, "vm")) != 0) {
		put_subject(holder, line);
		json_object_set_new(holder, "vm_until", json_from_time(time_ms));
	}
	json_object_set_new(t->named, key, json_true());
}

// ---- blocks ----

static const char *format_block_key(const json_t *block, char key[KEY_BYTES])
{
	text_format(key, KEY_BYTES, "%s %llu %llu %s", json_get_text(block, "dip"),
	            (unsigned long long)json_get_number(block, "first_port"),
	            (unsigned long long)json_get_number(block, "last_port"), json_get_text(block, "vm"));
	return key;
}

static bool is_wanted(const struct tracing *t, uint64_t since_ms, uint64_t until_ms)
{
	return t->at_ms == 0 || (since_ms <= t->at_ms && t->at_ms < until_ms);
}

// Adds the holder of an assignment without a release. If a gap has followed, the release may lie in it, so the holder
// is certain only until then. Otherwise its VM has moved away, and its connections keep the block.
static void add_unreleased(struct tracing *t, const json_t *assignment)
{
	const uint64_t since_ms = archive_get_time(assignment, "time");
	uint64_t until_ms = UINT64_MAX;
	for (const struct time_span *gap = t->walk.gaps.items; gap < t->walk.gaps.items + t->walk.gaps.n; gap++)
		if (gap->until_ms > since_ms)
			until_ms = MIN(until_ms, MAX(gap->since_ms, since_ms));
	if (is_wanted(t, since_ms, until_ms))
		add_holder(t, assignment, since_ms, until_ms != UINT64_MAX ? until_ms : 0);
}

// A holder whose assignment is missing is certain since the archive is complete.
static void take_block_line(struct tracing *t, json_t *line, bool is_release)
{
	char key[KEY_BYTES];
	const json_t *earlier = json_object_get(t->last_lines, format_block_key(line, key));
	const bool is_open = earlier != nullptr && strcmp(json_get_text(earlier, "what"), ARCHIVE_RELEASED) != 0;
	const uint64_t time_ms = archive_get_time(line, "time");
	const uint64_t since_ms = is_open ? archive_get_time(earlier, "time") : 0;
	const uint64_t certain_ms =
		is_open ? since_ms : archive_walk_complete_since_ms(&t->walk, json_get_text(line, "tenant"), time_ms);
	if (is_release && is_wanted(t, certain_ms, time_ms))
		add_holder(t, line, since_ms, time_ms);
	if (!is_release && is_open)
		add_unreleased(t, earlier);
	json_object_set(t->last_lines, key, line);
}

// `tenant` may be NULL. The block may have been released since the state was read.
static void add_present_block(struct tracing *t, json_t *holder, const char *tenant)
{
	char key[KEY_BYTES];
	const json_t *line = json_object_get(t->last_lines, format_block_key(holder, key));
	const bool is_open = line != nullptr && strcmp(json_get_text(line, "what"), ARCHIVE_RELEASED) != 0;
	uint64_t certain_ms = archive_get_time(line, "time");
	if (is_open)
		json_object_update_new(
			holder, json_pack("{s:o, s:o}", "since", json_from_time(certain_ms), "tenant", make_name(line, "tenant")));
	else
		certain_ms = MAX(certain_ms, archive_walk_complete_since_ms(&t->walk, tenant, UINT64_MAX));
	if (is_wanted(t, certain_ms, UINT64_MAX))
		json_array_append(t->holders, holder);
	json_object_del(t->last_lines, key);
}

// ---- the result ----

static int compare_keys(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static int take_lines(struct tracing *t)
{
	SCOPED_MEMORY const char **keys = memory_array(json_object_size(t->lines) + 1, sizeof *keys);
	size_t n = 0;
	if (keys == nullptr)
		return ERR_NO_MEMORY;
	for (void *at = json_object_iter(t->lines); at != nullptr; at = json_object_iter_next(t->lines, at))
		keys[n++] = json_object_iter_key(at);
	qsort(keys, n, sizeof *keys, compare_keys);
	for (size_t i = 0; i < n; i++) {
		json_t *line = json_object_get(t->lines, keys[i]);
		const bool is_release = strcmp(json_get_text(line, "what"), ARCHIVE_RELEASED) == 0;
		if (json_given(line, "since") == nullptr)
			take_block_line(t, line, is_release);
		else if (is_release)
			take_lease_release(t, line);
	}
	return 0;
}

static const char *get_start(const json_t *holder)
{
	return json_get_text(holder, "since");
}

// Returns the holders, oldest first. Most are in order already.
static json_t *sort_holders(const json_t *holders)
{
	json_t *sorted = json_array();
	for (size_t i = 0; i < json_array_size(holders); i++) {
		json_t *holder = json_array_get(holders, i);
		size_t at = json_array_size(sorted);
		while (at > 0 && strcmp(get_start(json_array_get(sorted, at - 1)), get_start(holder)) > 0)
			at--;
		json_array_insert(sorted, at, holder);
	}
	return sorted;
}

static int trace_port(struct tracing *t, struct api_call *call, const json_t *known)
{
	char key[KEY_BYTES];
	const char *name;
	json_t *item;
	size_t i;
	json_array_foreach(known, i, item)
	{
		if (json_given(item, "since") != nullptr)
			json_object_set(t->leases, format_lease_key(item, json_get_number(item, "epoch"), key), item);
	}
	TRY(take_lines(t));
	json_array_foreach(known, i, item)
	{
		const struct ip_addr dip = json_get_addr(item, "dip");
		const char *tenant = store_owner(&call->state, &dip);
		if (json_given(item, "since") != nullptr)
			json_array_append(t->holders, item);
		else
			add_present_block(t, item, tenant[0] != '\0' ? tenant : nullptr);
	}
	json_object_foreach(t->last_lines, name, item)
	{
		if (strcmp(json_get_text(item, "what"), ARCHIVE_RELEASED) != 0)
			add_unreleased(t, item);
	}
	return 0;
}

int snat_archive_complete(struct api_call *call, uint64_t at_ms, bool is_outside, json_t *result)
{
	SCOPED(tracing_fini)
	struct tracing t = { .port = (uint16_t)json_get_number(result, "port"),
		                 .at_ms = at_ms,
		                 .lines = json_object(),
		                 .holders = json_array(),
		                 .leases = json_object(),
		                 .named = json_object(),
		                 .last_lines = json_object() };
	t.walk = (struct archive_walk){
		.wanted = { .kind = AUDIT_PORT_LOG, .port = t.port }, .since_ms = at_ms, .take = keep_line, .user = &t
	};
	text_format(t.walk.wanted.text, sizeof t.walk.wanted.text, "\"object\":\"%s\"", json_get_text(result, "vip"));
	TRY(archive_walk_run(&t.walk, call));
	if (trace_port(&t, call, json_object_get(result, "leases")) != 0)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	// The replicated log has the leases since its own start, but no blocks. An address that is no VIP may have had
	// some.
	const bool has_blocks = is_outside || call->leases.n_pools == 0;
	const uint64_t logged_ms = has_blocks ? clock_ms(CLOCK_REALTIME) : call->leases.log_since_ms;
	const uint64_t since_ms = archive_walk_complete_since_ms(&t.walk, nullptr, logged_ms);
	json_object_update_new(result, json_pack("{s:o, s:b, s:o}", "log_since", json_from_time(since_ms), "before_log",
	                                         at_ms != 0 && at_ms < since_ms && json_array_size(t.holders) == 0,
	                                         "leases", sort_holders(t.holders)));
	return 0;
}
