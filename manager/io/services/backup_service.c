// The whole state on its way out, into a backup, and back: each part of one that is restored is a Raft entry.
#include "manager/io/services/backup_service.h"

#include <string.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/io/log.h"
#include "common/wire/changes.h"
#include "manager/io/commands.h"
#include "manager/io/peer.h"
#include "manager/io/trust/audit_service.h"
#include "manager/io/unreadable.h"

enum { PART_BYTES = 512 * 1024 };

// The part of a backup that is on its way into the state.
struct restoring {
	bool is_pending;
	struct peer *peer; // who has sent it; NULL: gone meanwhile
	uint64_t request_id;
};

static int encode_state(const struct server *s, bool is_whole, uint8_t **ret_bytes, size_t *ret_n)
{
	struct state_snapshot all;
	int code = cluster_state_get_snapshot(&s->machine.state, &all);
	if (code != 0)
		return code;
	if (!is_whole)
		staged_list_fini(&all.staged); // nobody will commit them
	code = snapshot_encode(&all, ret_bytes, ret_n);
	state_snapshot_fini(&all);
	return code;
}

uint64_t backup_service_digest(const struct server *s)
{
	uint8_t *bytes;
	size_t n;
	if (encode_state(s, true, &bytes, &n) != 0)
		return 0;
	uint64_t digest = hash_bytes(bytes, n, 0);
	memory_free(bytes);
	return digest;
}

// A backup that cannot be read back would be found out when it is needed.
static int make_backup(struct peer *p, uint8_t **ret_bytes, size_t *ret_n, struct error *err)
{
	uint32_t schema;
	if (encode_state(p->server, false, ret_bytes, ret_n) != 0)
		return error_set(err, ERR_NO_MEMORY, "memory is short");
	int code = snapshot_check(*ret_bytes, *ret_n, &schema, err);
	if (code == 0)
		return 0;
	memory_free(*ret_bytes);
	if (code != ERR_NO_MEMORY)
		unreadable_note(p->server, UNREADABLE_SNAPSHOT, "backup", err->text);
	return error_prefix(err, "the state cannot be backed up, since it could not be read back: ");
}

void backup_service_send(struct peer *p, uint64_t request_id)
{
	uint8_t *bytes;
	size_t n;
	struct error err = { 0 };
	int code = make_backup(p, &bytes, &n, &err);
	if (code != 0) {
		server_send_error(p, request_id, &err);
		return;
	}
	audit_service_note(p->server, AUDIT_RECORD, p->author, conn_peer(p->conn), "backup-read", "cluster",
	                   "the whole state, with the cluster's keys");
	struct message m = { .type = MESSAGE_BACKUP_REPLY, .request_id = request_id };
	for (size_t at = 0; code == 0 && at < n; at += PART_BYTES) {
		size_t n_part = n - at < PART_BYTES ? n - at : PART_BYTES;
		m.state_part = (struct state_part){ .id = 1, .part = (uint32_t)(at / PART_BYTES), .is_last = at + n_part == n };
		m.state_part.bytes = bytes + at;
		m.state_part.n_bytes = n_part;
		code = conn_send(p->conn, &m);
	}
	memory_free(bytes);
	log_info("backup", "peer=%s version=%llu bytes=%zu", conn_peer(p->conn),
	         (unsigned long long)p->server->machine.state.store.version, n);
}

static void on_part_taken(const struct error *err, uint64_t result, void *user)
{
	struct server *s = user;
	struct peer *p = s->restoring->peer;
	s->restoring->is_pending = false;
	s->restoring->peer = NULL;
	if (p != NULL)
		commands_answer(p, s->restoring->request_id, err, result);
}

// One part at a time: with the last one the leader reads back the whole, of which it must have all that went before.
void backup_service_take(struct peer *p, uint64_t request_id, const struct state_part *part)
{
	struct server *s = p->server;
	struct state_command command = { .restore = *part };
	struct error err = { 0 };
	int code = 0;
	(void)text_copy(command.author, sizeof command.author, p->author);
	(void)text_copy(command.from, sizeof command.from, conn_peer(p->conn));
	if (part->id == 0)
		code = error_set(&err, ERR_INVALID, "a part of no backup");
	else if (s->restoring->is_pending)
		code =
			error_set(&err, ERR_LIMIT, "another part of a backup is being taken; send the next one after its answer");
	else
		code = server_propose(s, &command, on_part_taken, s, &err);
	if (code != 0) {
		commands_answer(p, request_id, &err, 0);
		return;
	}
	s->restoring->is_pending = true;
	s->restoring->peer = p;
	s->restoring->request_id = request_id;
}

static void forget_peer(struct peer *p)
{
	if (p->server->restoring->peer == p)
		p->server->restoring->peer = NULL;
}

const struct service backup_service_hooks = {
	SERVICE_STATE(restoring),
	.forget_peer = forget_peer,
};
