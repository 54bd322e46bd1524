#include "hostagent/io/vm_runs.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "common/io/node/store_file.h"
#include "common/model/conditions/conditions.h"
#include "common/model/value_text.h"
#include "hostagent/core/config/deferred.h"

#define FILE_NAME "deferred"

static void save_deferred(const struct vm_runs *r)
{
	struct error err = {};
	if (store_file_write_as(r->dir, FILE_NAME, &(struct state_snapshot){ .objects = r->deferred }, &err) != 0)
		log_warn("deferred-not-saved", "text=\"%s\"", err.text);
}

void vm_runs_load(struct vm_runs *r)
{
	struct error err = {};
	struct state_snapshot saved;
	if (store_file_read_origin(r->dir, FILE_NAME).is_of_earlier_boot) // its interfaces may belong to other VMs now
		return;
	const int code = store_file_read_as(r->dir, FILE_NAME, &saved, &err);
	if (code != 0 && code != ERR_NOT_FOUND)
		log_warn("deferred-not-used", "text=\"%s\"", err.text);
	if (code != 0)
		return;
	r->deferred = TAKE(saved.objects);
	state_snapshot_fini(&saved);
}

void vm_runs_fini(struct vm_runs *r)
{
	change_list_fini(&r->deferred);
}

int vm_runs_correct_store(struct vm_runs *r)
{
	const uint32_t n = r->deferred.n;
	const int code = deferred_apply(&r->deferred, r->store);
	if (r->deferred.n != n)
		save_deferred(r);
	return code;
}

// ---- to the leader ----

// Returns the DIP of a start or stop as text, or the VM's name if the step names a network instead.
static const char *format_subject(const struct dip_info *step, char buf[IP_ADDR_TEXT_BYTES])
{
	return ip_addr_is_unspecified(&step->move.network) ? ip_addr_format(&step->dip, buf) : step->vm;
}

static void end_trouble(struct vm_runs *r, const struct dip_info *step)
{
	char text[IP_ADDR_TEXT_BYTES];
	node_trouble_end(r->troubles, TROUBLE_START_REFUSED, format_subject(step, text));
}

static void forget_entry(struct vm_runs *r, uint32_t i)
{
	end_trouble(r, &r->deferred.items[i].dip);
	if (i < r->next)
		r->next -= deferred_entry(&r->deferred, i).n;
	deferred_remove(&r->deferred, i);
	save_deferred(r);
}

static bool is_run_of_vm(const struct change *c)
{
	return change_names_network(c) ||
	       (c->key.kind == OBJECT_DIP && !c->is_delete && move_is_start_or_stop(&c->dip.move));
}

static int send_command(struct vm_runs *r, const struct message *command, manager_reply_fn on_reply, void *user,
                        struct error *err)
{
	const struct change *first = &command->changes.items[0];
	if (r->defer_ms == 0 && is_run_of_vm(first)) // a VM's start must not wait for a leader that may never come
		return error_set(err, ERR_UNAVAILABLE, "it has no leader yet, and does not know VM \"%s\"", first->dip.vm);
	const int code = manager_link_request(r->link, command, VM_RUNS_COMMAND_MS, on_reply, user);
	if (code == 0)
		return 0;
	return error_set(err, (enum error_code)code, "the command cannot be passed on: %s",
	                 error_code_name((enum error_code)code));
}

static int send_entry(struct vm_runs *r, uint32_t i, manager_reply_fn on_reply, struct error *err)
{
	const struct message command = { .type = MESSAGE_COMMAND_REQUEST, .changes = deferred_entry(&r->deferred, i) };
	return send_command(r, &command, on_reply, r, err);
}

// Handles the answer to the entry that was sent last. Returns false if no leader has decided.
static bool take_answer(struct vm_runs *r, int code, const struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct dip_info *asked = &r->asked.dip;
	if (code == ERR_UNAVAILABLE || code == ERR_TIMEOUT || code == ERR_NO_MEMORY)
		return false;
	const uint32_t i = deferred_find(&r->deferred, &r->asked);
	if (i == r->deferred.n || !dip_info_equal(&r->deferred.items[i].dip, asked))
		return true;
	if (code == 0 || (asked->move.step == MOVE_STOP && code != ERR_LIMIT)) {
		forget_entry(r, i);
		return true;
	}
	if (asked->move.step == MOVE_START)
		node_trouble_begin(r->troubles, TROUBLE_START_REFUSED, format_subject(asked, text), "VM %s: %s", asked->vm,
		                   err->text);
	r->next = i + deferred_entry(&r->deferred, i).n;
	r->repeat_ms = uv_now(r->loop) + VM_RUNS_REPEAT_MS;
	return true;
}

static void on_entry_reply(struct message *reply, const struct error *err, void *user)
{
	struct vm_runs *r = user;
	r->is_asking = false;
	if (take_answer(r, reply != nullptr ? 0 : (int)err->code, err))
		vm_runs_tend(r);
}

void vm_runs_tend(struct vm_runs *r)
{
	if (r->next >= r->deferred.n && uv_now(r->loop) >= r->repeat_ms)
		r->next = 0;
	while (!r->is_asking && r->defer_ms == UINT64_MAX && r->next < r->deferred.n) {
		struct error err = {};
		r->asked = r->deferred.items[r->next];
		if (deferred_find(&r->deferred, &r->asked) != r->next) { // the file held something that is no entry
			forget_entry(r, r->next);
			continue;
		}
		const int code = send_entry(r, r->next, on_entry_reply, &err);
		r->is_asking = code == 0;
		if (code != 0 && !take_answer(r, code, &err))
			return;
	}
}

void vm_runs_on_link(struct vm_runs *r, bool is_up)
{
	if (is_up || r->defer_ms == UINT64_MAX)
		r->defer_ms = is_up ? UINT64_MAX : uv_now(r->loop) + VM_RUNS_ELECTION_MS;
	r->next = 0;
}

// ---- commands of the socket ----

static int defer_command(struct vm_runs *r, struct change_list *command, struct error *err)
{
	const struct dip_info step = command->items[0].dip;
	const int code = deferred_add(&r->deferred, command);
	if (code == ERR_LIMIT)
		return error_set(err, ERR_LIMIT, "%u changes wait for a leader, which is the limit", r->deferred.n);
	if (code != 0 || deferred_apply(&r->deferred, r->store) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	log_info(step.move.step == MOVE_START ? "start-deferred" : "stop-deferred", "vm=%s dip=%s", step.vm,
	         IP_ADDR_TEXT(&step.dip));
	end_trouble(r, &step);
	save_deferred(r);
	r->on_store(r->user);
	return 0;
}

static void ignore_reply(struct message *reply, const struct error *err, void *user)
{
}

// Sends the deferred entries that have the same subject as the command. The store already shows these entries, so the
// managers must get them, and must get them before the command.
static void send_overtaken(struct vm_runs *r, const struct change_list *command)
{
	struct error err = {};
	for (uint32_t k = 0; k < command->n; k++)
		for (uint32_t i; (i = deferred_find(&r->deferred, &command->items[k])) < r->deferred.n;) {
			(void)send_entry(r, i, ignore_reply, &err);
			forget_entry(r, i);
		}
}

int vm_runs_submit(struct vm_runs *r, struct message *command, manager_reply_fn on_reply, void *user, bool *ret_is_done,
                   struct error *err)
{
	*ret_is_done = uv_now(r->loop) >= r->defer_ms && deferred_admits(r->store, &command->changes);
	if (*ret_is_done)
		return defer_command(r, &command->changes, err);
	for (uint32_t i = 0; r->defer_ms != UINT64_MAX && i < command->changes.n; i++)
		if (deferred_find(&r->deferred, &command->changes.items[i]) < r->deferred.n)
			return error_set(err, ERR_UNAVAILABLE,
			                 "it has no leader, and an earlier command for this DIP waits for one");
	send_overtaken(r, &command->changes);
	return send_command(r, command, on_reply, user, err);
}
