#include "manager/raft/boot_log.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "manager/raft/replica_parts.h"

struct boot_record {
	struct boot_record *next;
	raft_index index; // 0: the snapshot
	size_t n_bytes;
	uint64_t words[];
};

void boot_log_fini(struct replica *r)
{
	while (r->boot_log.first != nullptr) {
		struct boot_record *record = r->boot_log.first;
		r->boot_log.first = record->next;
		memory_free(record);
	}
}

// Puts a copy of the buffer at the front of the log. Returns false if there is no room.
static bool prepend_record(struct boot_log *log, raft_index index, const struct raft_buffer *buf)
{
	log->n_bytes += buf->len;
	struct boot_record *record =
		log->n_bytes <= BOOT_LOG_MAX_BYTES ? memory_array(1, sizeof *record + buf->len) : nullptr;
	if (record == nullptr)
		return false;
	*record = (struct boot_record){ .next = log->first, .index = index, .n_bytes = buf->len };
	memcpy(record->words, buf->base, buf->len);
	log->first = record;
	return true;
}

static int load_and_keep(struct raft_io *io, raft_term *term, raft_id *voted_for, struct raft_snapshot **snapshot,
                         raft_index *start_index, struct raft_entry *entries[], size_t *n_entries)
{
	struct replica *r = ((struct raft *)io->data)->data;
	struct boot_log *log = &r->boot_log;
	const int status = log->load(io, term, voted_for, snapshot, start_index, entries, n_entries);
	if (status != 0)
		return status;
	const raft_index snapshot_index = *snapshot != nullptr ? (*snapshot)->index : 0;
	bool has_room = true;
	log->last_index = *start_index + *n_entries - 1;
	for (size_t i = *n_entries; has_room && i-- > 0;)
		if ((*entries)[i].type == RAFT_COMMAND && *start_index + i > snapshot_index)
			has_room = prepend_record(log, *start_index + i, &(*entries)[i].buf);
	if (has_room && *snapshot != nullptr)
		has_room = prepend_record(log, 0, &(*snapshot)->bufs[0]);
	if (!has_room)
		boot_log_fini(r);
	return 0;
}

void boot_log_install(struct replica *r)
{
	r->boot_log.load = r->io.load;
	r->io.load = load_and_keep;
}

// A leader may have cut the log short.
void boot_log_step(struct replica *r)
{
	const uint64_t applied = replica_applied_index(r);
	if (applied < r->boot_log.last_index && applied < replica_last_index(r))
		return;
	r->boot_log.last_index = 0;
	boot_log_fini(r);
}

enum boot_log_state replica_boot_log_state(const struct replica *r)
{
	if (r->boot_log.last_index == 0)
		return BOOT_LOG_APPLIED;
	return r->boot_log.first != nullptr ? BOOT_LOG_KEPT : BOOT_LOG_TOO_LARGE;
}

static int replay_record(struct boot_record *record, const struct replica_machine *machine, struct error *err)
{
	const struct raft_buffer buf = { .base = record->words, .len = record->n_bytes };
	struct replica_entry entry = { .index = record->index };
	uint64_t version;
	*err = (struct error){};
	if (padded_decode(&buf, &entry.bytes, &entry.n))
		entry.is_checked = padded_is_checked(&buf);
	if (record->index == 0)
		return machine->restore(entry.bytes, entry.n, err, machine->user);
	const int code = machine->apply(&entry, &version, err, machine->user);
	const bool is_refusal = code != ERR_NO_MEMORY && code != ERR_MALFORMED && code != ERR_VERSION;
	return is_refusal ? 0 : code;
}

int replica_replay_boot_log(const struct replica *r, const struct replica_machine *machine, struct error *err)
{
	for (struct boot_record *record = r->boot_log.first; record != nullptr; record = record->next)
		TRY(replay_record(record, machine, err));
	return 0;
}
