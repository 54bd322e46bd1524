// Each part of a backup that is restored is a Raft entry. To decode a large backup takes seconds, so the leader makes three entries of the
// last part:
//
//   RESTORE_BYTES    its bytes
//   RESTORE_WHOLE    an empty part, at which each replica decodes the backup on another thread
//   RESTORE_FINAL    an empty last part, once the leader has decoded it. A replica that is not ready yet waits for its thread
#include "manager/io/services/backup_service.h"

#include "common/base/check.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/peer.h"

enum restore_step { RESTORE_IDLE, RESTORE_BYTES, RESTORE_WHOLE, RESTORE_DECODING, RESTORE_FINAL };

struct restoring {
	enum restore_step step; // RESTORE_FINAL also of a part that is one entry
	struct peer *peer; // NULL: gone
	uint64_t request_id;
	struct state_command command; // the last one, without its bytes
	uint32_t n_decodings; // whose end the loop has not seen
	bool must_wait; // for `decoded`
	uv_sem_t decoded;
};

// ---- at the leader ----

static void finish(struct server *s, const struct error *err, uint64_t result)
{
	struct peer *p = s->restoring->peer;
	s->restoring->step = RESTORE_IDLE;
	s->restoring->peer = NULL;
	if (p != NULL)
		commands_answer(p, s->restoring->request_id, err, result);
}

static void on_part_taken(const struct error *err, uint64_t result, void *user);

static void propose(struct server *s, enum restore_step step)
{
	struct restoring *r = s->restoring;
	struct state_command command = r->command;
	struct error err = { 0 };
	r->step = step;
	r->command.restore =
		(struct state_part){ .id = command.restore.id, .part = command.restore.part + 1, .is_last = true };
	command.restore.is_last = command.restore.is_last && step == RESTORE_FINAL;
	if (!server_is_serving(s))
		error_set(&err, ERR_UNAVAILABLE,
		          "this manager no longer leads, and the backup was not restored; repeat the restore");
	if (err.code != 0 || server_propose(s, &command, on_part_taken, s, &err) != 0)
		finish(s, &err, 0);
}

static void on_part_taken(const struct error *err, uint64_t result, void *user)
{
	struct server *s = user;
	struct restoring *r = s->restoring;
	if (err->code != 0 || r->step == RESTORE_FINAL)
		finish(s, err, result);
	else if (r->step == RESTORE_BYTES)
		propose(s, RESTORE_WHOLE);
	else if (r->n_decodings > 0)
		r->step = RESTORE_DECODING;
	else
		propose(s, RESTORE_FINAL);
}

// One part at a time: with the last one the leader reads back the whole, of which it must have all that went before.
void backup_service_take(struct peer *p, uint64_t request_id, const struct state_part *part)
{
	struct restoring *r = p->server->restoring;
	struct error err = { 0 };
	if (part->id == 0)
		error_set(&err, ERR_INVALID, "a part that belongs to no backup");
	else if (r->step != RESTORE_IDLE)
		error_set(&err, ERR_LIMIT, "another part of a backup is being taken; send the next one after its answer");
	if (err.code != 0) {
		commands_answer(p, request_id, &err, 0);
		return;
	}
	r->peer = p;
	r->request_id = request_id;
	r->command = (struct state_command){ .restore = *part };
	(void)text_copy(r->command.author, sizeof r->command.author, p->author);
	(void)text_copy(r->command.from, sizeof r->command.from, conn_peer(p->conn));
	propose(p->server, part->is_last && part->part > 0 ? RESTORE_BYTES : RESTORE_FINAL);
}

// ---- at every replica ----

static void decode(uv_work_t *work)
{
	struct server *s = work->data;
	machine_decode_backup(&s->machine);
	uv_sem_post(&s->restoring->decoded);
}

static void on_decoded(uv_work_t *work, int status)
{
	struct server *s = work->data;
	memory_free(work);
	if (--s->restoring->n_decodings == 0 && s->restoring->step == RESTORE_DECODING)
		propose(s, RESTORE_FINAL);
	server_release(s);
}

static void on_backup_whole(void *user)
{
	struct server *s = user;
	uv_work_t *work = memory_array(1, sizeof *work);
	if (work == NULL) {
		machine_decode_backup(&s->machine);
		return;
	}
	work->data = s;
	s->restoring->n_decodings++;
	s->restoring->must_wait = true;
	s->n_open++;
	CHECK(uv_queue_work(s->loop, work, decode, on_decoded) == 0);
}

static void await_backup(void *user)
{
	struct restoring *r = ((struct server *)user)->restoring;
	if (r->must_wait)
		uv_sem_wait(&r->decoded);
	r->must_wait = false;
}

static int init(struct server *s)
{
	CHECK(uv_sem_init(&s->restoring->decoded, 0) == 0);
	return 0;
}

static void start(struct server *s)
{
	s->machine.on_backup_whole = on_backup_whole;
	s->machine.await_backup = await_backup;
}

static void forget_peer(struct peer *p)
{
	if (p->server->restoring->peer == p)
		p->server->restoring->peer = NULL;
}

static void fini(struct server *s)
{
	s->machine.await_backup = NULL;
	uv_sem_destroy(&s->restoring->decoded);
}

const struct service backup_service_hooks = {
	SERVICE_STATE(restoring), .init = init, .start = start, .forget_peer = forget_peer, .fini = fini,
};
