#include "manager/io/server/image_streams.h"

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "common/wire/changes.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/unreadable.h"
#include "manager/io/server/cluster_reply.h"

enum { PART_BYTES = 512 * 1024 };

// ---- backups ----

struct backup_stream {
	struct stream stream;
	struct state_view view;
	struct error err;
	uint8_t *bytes;
	size_t n_bytes;
	size_t n_sent;
	uint32_t n_parts; // that were sent
};

// Nobody will commit the staged transactions of a backup.
static int begin_backup(struct stream *st)
{
	struct state_view *view = &((struct backup_stream *)st)->view;
	const int code = state_view_init(view, &st->server->machine.state, false);
	view->copied.clock.uncertain = st->server->machine.clock.uncertain;
	return code;
}

// Encodes the backup and reads it back. Otherwise an unreadable backup would be noticed only when it is needed.
static void prepare_backup(struct stream *st)
{
	struct backup_stream *b = (struct backup_stream *)st;
	uint32_t schema;
	int code = machine_encode_view(&b->view, &b->bytes, &b->n_bytes);
	if (code == 0)
		code = snapshot_check(b->bytes, b->n_bytes, &schema, &b->err);
	b->err.code = (enum error_code)code;
}

static void send_part(struct backup_stream *b, struct state_part part)
{
	part.id = 1;
	part.part = b->n_parts++;
	const struct message m = { .type = MESSAGE_BACKUP_REPLY, .request_id = b->stream.request_id, .state_part = part };
	if (conn_send(b->stream.peer->conn, &m) != 0)
		server_close_peer(b->stream.peer, nullptr);
}

static enum stream_step step_backup(struct stream *st)
{
	struct backup_stream *b = (struct backup_stream *)st;
	struct peer *p = st->peer;
	if (b->err.code == ERR_NO_MEMORY)
		return STREAM_NO_MEMORY;
	if (b->err.code != 0) {
		unreadable_note(p->server, UNREADABLE_SNAPSHOT, "backup", b->err.text);
		error_prefix(&b->err, "the state cannot be backed up, since it could not be read back: ");
		server_send_error(p, st->request_id, &b->err);
		return STREAM_DONE;
	}
	if (b->n_sent == 0) {
		audit_service_note(p->server, AUDIT_RECORD, p->author, conn_peer(p->conn), "backup-read", "cluster",
		                   "the whole state, with the site's keys");
		log_info("backup", "peer=%s version=%llu bytes=%zu", conn_peer(p->conn),
		         (unsigned long long)b->view.store.version, b->n_bytes);
		state_view_fini(&b->view);
	}
	const bool is_last = b->n_bytes - b->n_sent <= PART_BYTES;
	const size_t n = is_last ? b->n_bytes - b->n_sent : PART_BYTES;
	send_part(b, (struct state_part){ .is_last = is_last, .n_bytes = n, .bytes = b->bytes + b->n_sent });
	b->n_sent += n;
	return is_last ? STREAM_DONE : STREAM_MORE;
}

static void keep_backup_alive(struct stream *st)
{
	send_part((struct backup_stream *)st, (struct state_part){});
}

static void fini_backup(struct stream *st)
{
	struct backup_stream *b = (struct backup_stream *)st;
	state_view_fini(&b->view);
	memory_free(b->bytes);
}

void image_streams_add_backup(struct peer *p, uint64_t request_id)
{
	static const struct stream_type type = {
		.begin = begin_backup,
		.prepare = prepare_backup,
		.step = step_backup,
		.keep_alive = keep_backup_alive,
		.fini = fini_backup,
		.needs_leader = true,
	};
	const struct backup_stream b = { .stream = {
										 .type = &type, .lane = LANE_IMAGE, .peer = p, .request_id = request_id } };
	streams_add(&b.stream, sizeof b);
}

// ---- digests ----

struct digest_stream {
	struct stream stream;
	struct state_view view;
	bool is_whole; // false: the replica is taking in a snapshot
	uint64_t applied_index;
	uint64_t digest; // 0: there is none
};

static int begin_digest(struct stream *st)
{
	struct digest_stream *d = (struct digest_stream *)st;
	d->is_whole = !st->server->machine.load.is_shed;
	d->applied_index = replica_applied_index(st->server->replica);
	return state_view_init(&d->view, &st->server->machine.state, true);
}

static void prepare_digest(struct stream *st)
{
	struct digest_stream *d = (struct digest_stream *)st;
	SCOPED_MEMORY uint8_t *bytes = nullptr;
	size_t n;
	if (!d->is_whole || machine_encode_view(&d->view, &bytes, &n) != 0)
		return;
	d->digest = hash_bytes(bytes, n, 0);
}

static enum stream_step step_digest(struct stream *st)
{
	const struct digest_stream *d = (struct digest_stream *)st;
	struct message m = { .type = MESSAGE_CLUSTER_REPLY, .request_id = st->request_id };
	replies_describe_cluster(st->peer, &m.cluster);
	m.cluster.applied_index = d->applied_index;
	m.cluster.version = d->view.store.version;
	m.cluster.digest = d->digest;
	(void)server_send(st->peer, &m);
	return STREAM_DONE;
}

static void fini_digest(struct stream *st)
{
	state_view_fini(&((struct digest_stream *)st)->view);
}

void image_streams_add_digest(struct peer *p, uint64_t request_id)
{
	static const struct stream_type type = {
		.begin = begin_digest, .prepare = prepare_digest, .step = step_digest, .fini = fini_digest
	};
	const struct digest_stream d = { .stream = {
										 .type = &type, .lane = LANE_IMAGE, .peer = p, .request_id = request_id } };
	streams_add(&d.stream, sizeof d);
}
