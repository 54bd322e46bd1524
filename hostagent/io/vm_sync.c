#include "hostagent/io/vm_sync.h"

#include <net/if.h>
#include <string.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/reason.h"
#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "common/model/conditions/conditions.h"
#include "common/model/value_text.h"
#include "hostagent/core/config/deferred.h"
#include "hostagent/core/config/vm_plan.h"

enum { POLL_MS = 10 };

enum phase : uint8_t {
	PHASE_IDLE,
	PHASE_FLUSH, // deferred commands are on their way, and the leader's answer would not show them yet
	PHASE_QUERY,
	PHASE_STEPS,
	PHASE_APPLY, // the agent's store does not show the last step yet
};

struct job {
	struct conn *conn; // nullptr: the lister has gone
	struct message message;
};

struct reported_vm {
	struct vm_origin origin; // not set: the slot is free
	char object[NAME_BYTES];
};

struct vm_sync {
	const struct local_socket_config *config;
	uv_timer_t timer;
	uint32_t n_jobs;
	struct job *jobs[VM_SYNC_QUEUE_MAX]; // the first one is under way, unless the phase is PHASE_IDLE
	enum phase phase;
	bool is_asking;
	bool has_timed_out; // further steps would only keep the lister waiting
	uint64_t deadline_ms; // of PHASE_FLUSH or PHASE_APPLY
	struct store addresses; // as the leader has sent them
	uint32_t schema; // of that leader; 0: none has answered
	struct vm_plan plan;
	uint32_t next; // in the plan
	struct reported_vm reported[VM_SYNC_TROUBLES_MAX];
};

static void on_timer(uv_timer_t *timer);

// Answers may arrive inside a call of this module, so the work always continues from the loop.
static void resume_after(struct vm_sync *s, uint64_t ms)
{
	uv_timer_start(&s->timer, on_timer, ms, 0);
}

static struct vm_list *current_list(const struct vm_sync *s)
{
	return &s->jobs[0]->message.vm_list;
}

static bool lacks_leader(const struct vm_sync *s)
{
	return uv_now(s->timer.loop) >= s->config->runs->defer_ms;
}

static void remove_job(struct vm_sync *s, uint32_t i)
{
	message_fini(&s->jobs[i]->message);
	memory_free(s->jobs[i]);
	memmove(&s->jobs[i], &s->jobs[i + 1], (--s->n_jobs - i) * sizeof *s->jobs);
}

// ---- troubles ----

static const struct listed_vm *find_listed(const struct vm_list *list, const char *id)
{
	for (uint32_t i = 0; i < list->n_vms; i++)
		if (strcmp(list->vms[i].id, id) == 0)
			return &list->vms[i];
	return nullptr;
}

static void end_troubles(struct vm_sync *s, const struct vm_list *list)
{
	for (struct reported_vm *r = s->reported; r < s->reported + VM_SYNC_TROUBLES_MAX; r++) {
		if (strcmp(r->origin.orchestrator, list->orchestrator) != 0)
			continue;
		const struct listed_vm *vm = find_listed(list, r->origin.id);
		const bool lasts = vm != nullptr ? vm->result >= LISTED_PENDING : !list->is_complete;
		if (lasts)
			continue;
		node_trouble_end(s->config->runs->troubles, TROUBLE_VM_NOT_ATTACHED, r->object);
		*r = (struct reported_vm){};
	}
}

// A trouble has the VM's name as its object, or its id if a namesake has that already.
static void begin_trouble(struct vm_sync *s, const struct vm_list *list, const struct listed_vm *vm)
{
	struct reported_vm new = {};
	struct reported_vm *slot = nullptr;
	memcpy(new.origin.orchestrator, list->orchestrator, sizeof list->orchestrator);
	memcpy(new.origin.id, vm->id, sizeof vm->id);
	text_format(new.object, sizeof new.object, "VM %s", vm->name[0] != '\0' ? vm->name : vm->id);
	for (struct reported_vm *r = s->reported; r < s->reported + VM_SYNC_TROUBLES_MAX; r++) {
		if (vm_origin_is_same_vm(&r->origin, &new.origin) || (slot == nullptr && !vm_origin_is_set(&r->origin)))
			slot = r;
		else if (strcmp(r->object, new.object) == 0)
			text_format(new.object, sizeof new.object, "VM %s", vm->id);
	}
	if (slot == nullptr)
		return;
	if (!vm_origin_is_set(&slot->origin))
		*slot = new;
	node_trouble_begin(s->config->runs->troubles, TROUBLE_VM_NOT_ATTACHED, slot->object, "%s", vm->text);
}

// ---- the end of a list ----

static struct vm_facts make_facts(const struct vm_sync *s, bool of_leader)
{
	return (struct vm_facts){ .host = s->config->host,
		                      .store = of_leader ? &s->addresses : s->config->store,
		                      .schema = of_leader ? s->schema : 0,
		                      .deferred = &s->config->runs->deferred };
}

static int send_answer(struct vm_sync *s, const struct job *job)
{
	struct vm_list *list = current_list(s);
	const struct vm_facts facts = make_facts(s, false);
	TRY(vm_plan_fill_addresses(&facts, list));
	struct message reply = { .type = MESSAGE_VM_LIST_REPLY, .request_id = job->message.request_id, .vm_list = *list };
	SCOPED_MEMORY struct listed_vm *vms = memory_copy(list->vms, list->n_vms * sizeof *list->vms);
	if (vms == nullptr)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < list->n_vms; i++)
		vms[i].n_nics = 0;
	reply.vm_list.vms = vms;
	return conn_send(job->conn, &reply);
}

// `code` is 0, or the reason why the list could not be planned.
static void finish_list(struct vm_sync *s, int code)
{
	const struct job *job = s->jobs[0];
	const struct vm_list *list = current_list(s);
	struct error err = {};
	if (code == 0)
		end_troubles(s, list);
	for (uint32_t i = 0; code == 0 && i < list->n_vms; i++)
		if (list->vms[i].result == LISTED_REFUSED)
			begin_trouble(s, list, &list->vms[i]);
	if (code == 0 && job->conn != nullptr)
		code = send_answer(s, job);
	if (code != 0 && job->conn != nullptr) {
		error_set(&err, (enum error_code)code, "the list cannot be answered: %s",
		          error_code_name((enum error_code)code));
		(void)conn_send_error(job->conn, job->message.request_id, &err);
	}
	vm_plan_fini(&s->plan);
	remove_job(s, 0);
	s->phase = PHASE_IDLE;
	resume_after(s, 0);
}

// ---- steps ----

static const char *name_step(const struct dip_move *move)
{
	if (move->step == MOVE_STOP)
		return move->frees_address ? "free" : "stop";
	return move->step == MOVE_START ? "start" : "prepare";
}

static void take_answer(struct vm_sync *s, int code, enum listed_result result, const char *text)
{
	struct vm_step *step = &s->plan.steps[s->next];
	if (result == LISTED_CHANGED || (result == LISTED_REFUSED && step->vm_idx == VM_PLAN_OMITTED))
		log_info(code == 0 ? "vm-synced" : "vm-not-synced", "orchestrator=%s vm=%s step=%s",
		         current_list(s)->orchestrator, step->dip.vm, name_step(&step->dip.move));
	s->next += !vm_step_take_answer(step, current_list(s), code, result, text);
}

static void take_failure(struct vm_sync *s, const struct error *err)
{
	const bool is_undecided = err->code == ERR_UNAVAILABLE || err->code == ERR_TIMEOUT || err->code == ERR_NO_MEMORY ||
	                          error_reason(err) == REASON_BUSY;
	take_answer(s, (int)err->code, is_undecided ? LISTED_PENDING : LISTED_REFUSED, err->text);
}

static void on_step_reply(struct message *reply, const struct error *err, void *user)
{
	struct vm_sync *s = user;
	s->is_asking = false;
	if (reply == nullptr) {
		s->has_timed_out |= err->code == ERR_TIMEOUT || err->code == ERR_UNAVAILABLE;
		take_failure(s, err);
	} else if (reply->type != MESSAGE_COMMAND_REPLY) {
		take_answer(s, ERR_MALFORMED, LISTED_PENDING, "the leader gave an invalid answer");
	} else {
		current_list(s)->version = reply->version;
		take_answer(s, 0, reply->is_unchanged ? LISTED_UNCHANGED : LISTED_CHANGED,
		            reply->members[reply->members[0].warning[0] == '\0'].warning);
	}
	resume_after(s, 0);
}

static int submit_step(struct vm_sync *s, const struct vm_step *step, bool *ret_is_deferred, struct error *err)
{
	SCOPED(message_fini) struct message command = { .type = MESSAGE_COMMAND_REQUEST };
	if (vm_step_make_command(step, &command.changes) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	TRY(local_command_check(&command.changes, s->config->host, s->config->store, err));
	TRY(local_command_check_interfaces(s->config, &command.changes, err));
	if (lacks_leader(s) ? !deferred_admits(s->config->store, &command.changes) : s->has_timed_out)
		return error_set(err, ERR_UNAVAILABLE, "this needs a leader, and the agent has none");
	return vm_runs_submit(s->config->runs, &command, on_step_reply, s, ret_is_deferred, err);
}

static void take_next_step(struct vm_sync *s)
{
	const struct vm_step *step = &s->plan.steps[s->next];
	struct error err = {};
	bool is_deferred = false;
	if (vm_step_is_void(step, current_list(s))) {
		s->next++;
		return;
	}
	s->is_asking = true;
	const int code = submit_step(s, step, &is_deferred, &err);
	if (code == 0 && !is_deferred)
		return;
	s->is_asking = false;
	if (code != 0)
		take_failure(s, &err);
	else
		take_answer(s, 0, LISTED_DEFERRED, "");
}

// ---- the plan ----

static bool interface_exists(const struct dip_info *start)
{
	return dip_info_is_vhost_user(start) ? access(start->interface, F_OK) == 0 : if_nametoindex(start->interface) != 0;
}

static int make_plan(struct vm_sync *s)
{
	struct vm_list *list = current_list(s);
	const struct vm_facts facts = make_facts(s, s->schema != 0);
	for (struct listed_vm *vm = list->vms; vm < list->vms + list->n_vms; vm++)
		for (uint32_t i = 0; vm->state == LISTED_RUNNING && i < vm->n_nics; i++)
			vm->nics[i].has_interface = interface_exists(&vm->nics[i].start);
	const int code = vm_plan_make(&facts, list, &s->plan);
	store_fini(&s->addresses);
	return code;
}

// A leader of the previous release refuses the query. The plan then starts and stops VMs, and frees none.
static void on_query_reply(struct message *reply, const struct error *err, void *user)
{
	struct vm_sync *s = user;
	const bool is_update = reply != nullptr && reply->type == MESSAGE_UPDATE;
	for (uint32_t i = 0; is_update && i < reply->update.changes.n; i++)
		s->has_timed_out |= store_apply(&s->addresses, &reply->update.changes.items[i]) != 0;
	if (is_update && reply->update.more)
		return;
	if (is_update && !s->has_timed_out) {
		s->schema = manager_link_site_schema(s->config->runs->link);
		s->schema = reply->schema > s->schema ? reply->schema : s->schema;
		current_list(s)->version = reply->update.to_version;
	}
	s->is_asking = false;
	resume_after(s, 0);
}

static void send_query(struct vm_sync *s)
{
	struct message request = { .type = MESSAGE_STATE_REQUEST };
	request.state_request.query = query_name(OBJECT_DIP, QUERY_HOST, s->config->host, 0);
	s->is_asking = !lacks_leader(s);
	if (s->is_asking &&
	    manager_link_request(s->config->runs->link, &request, VM_RUNS_ELECTION_MS, on_query_reply, s) != 0)
		s->is_asking = false;
}

static bool is_flushing(const struct vm_runs *runs)
{
	return runs->defer_ms == UINT64_MAX && (runs->is_asking || runs->next < runs->deferred.n);
}

static void on_timer(uv_timer_t *timer)
{
	struct vm_sync *s = timer->data;
	const uint64_t now_ms = uv_now(timer->loop);
	if (s->n_jobs == 0 || s->is_asking)
		return;
	uint64_t pause_ms = 0;
	switch (s->phase) {
	case PHASE_IDLE:
		s->schema = s->next = 0;
		s->has_timed_out = false;
		s->deadline_ms = now_ms + VM_RUNS_ELECTION_MS;
		s->phase = PHASE_FLUSH;
		break;
	case PHASE_FLUSH:
		if (is_flushing(s->config->runs) && now_ms < s->deadline_ms) {
			pause_ms = POLL_MS;
			break;
		}
		s->phase = PHASE_QUERY;
		send_query(s);
		break;
	case PHASE_QUERY:
		s->phase = PHASE_STEPS;
		if (make_plan(s) != 0)
			finish_list(s, ERR_NO_MEMORY);
		break;
	case PHASE_STEPS:
		s->deadline_ms = now_ms + LOCAL_APPLY_MS;
		if (s->next < s->plan.n)
			take_next_step(s);
		else
			s->phase = PHASE_APPLY;
		break;
	case PHASE_APPLY:
		if (s->plan.n > 0 && s->config->store->version < current_list(s)->version && now_ms < s->deadline_ms)
			pause_ms = POLL_MS;
		else
			finish_list(s, 0);
		break;
	}
	if (!s->is_asking)
		resume_after(s, pause_ms);
}

// ---- the queue ----

static int check_list(const struct vm_list *list, struct error *err)
{
	if (!text_is_name(list->orchestrator) || list->n_absent > 0)
		return error_set(err, ERR_INVALID, "orchestrator: the list needs the name of one");
	for (uint32_t i = 0; i < list->n_vms; i++)
		if (!text_is_name(list->vms[i].id) || list->vms[i].n_addresses > 0)
			return error_set(err, ERR_INVALID, "vms[%u].id: must be a name", i);
	return 0;
}

static int add_job(struct vm_sync *s, struct conn *conn, struct message *request, struct error *err)
{
	TRY(check_list(&request->vm_list, err));
	if (s->n_jobs == VM_SYNC_QUEUE_MAX)
		return error_because(err, REASON_BUSY, "%d lists are waiting already; try again", VM_SYNC_QUEUE_MAX);
	struct job *job = memory_array(1, sizeof *job);
	if (job == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	*job = (struct job){ conn, *request };
	job->message.vm_list.version = 0;
	request->vm_list = (struct vm_list){};
	s->jobs[s->n_jobs++] = job;
	return 0;
}

void vm_sync_submit(struct vm_sync *s, struct conn *conn, struct message *request)
{
	struct error err = {};
	if (add_job(s, conn, request, &err) != 0)
		(void)conn_send_error(conn, request->request_id, &err);
	else if (s->phase == PHASE_IDLE)
		resume_after(s, 0);
}

void vm_sync_on_close(struct vm_sync *s, const struct conn *conn)
{
	for (uint32_t i = s->n_jobs; i-- > 0;) {
		if (s->jobs[i]->conn != conn)
			continue;
		s->jobs[i]->conn = nullptr;
		if (i > 0 || s->phase == PHASE_IDLE)
			remove_job(s, i);
	}
}

struct vm_sync *vm_sync_create(uv_loop_t *loop, const struct local_socket_config *config)
{
	struct vm_sync *s = memory_array(1, sizeof *s);
	if (s == nullptr)
		return nullptr;
	s->config = config;
	store_init(&s->addresses);
	uv_timer_init(loop, &s->timer);
	s->timer.data = s;
	return s;
}

static void on_timer_closed(uv_handle_t *handle)
{
	memory_free(handle->data);
}

void vm_sync_destroy(struct vm_sync *s)
{
	if (s == nullptr)
		return;
	while (s->n_jobs > 0)
		remove_job(s, s->n_jobs - 1);
	vm_plan_fini(&s->plan);
	store_fini(&s->addresses);
	uv_close((uv_handle_t *)&s->timer, on_timer_closed);
}
