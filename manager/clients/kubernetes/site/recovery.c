// Going on with one manager, and the fence that keeps the earlier history away from Kubernetes.
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/io/os/pod.h"
#include "common/io/os/scoped.h"
#include "manager/config/config.h"
#include "manager/clients/kubernetes/api/answer.h"
#include "manager/clients/kubernetes/site/round.h"

#define MANAGER_FILE SITE_FILES "/manager.json"
#define ALONE_NOTE SITE_MANAGER_DATA "/" MANAGER_ALONE_NOTE

enum { LOOK_MS = 20, RESTART_MS = 60000, ANSWER_MS = 2000 };

// ---- the fence ----

static struct kube_managers read_list(const struct site_round *r, const char *key)
{
	struct kube_managers list = {};
	(void)!kube_managers_parse(kube_answer_text(r->record, key), &list, nullptr); // it may be empty
	return list;
}

bool site_record_lists(const struct site_round *r, const char *key, const char *api)
{
	const struct kube_managers list = read_list(r, key);
	for (uint32_t i = 0; i < list.n; i++)
		if (strcmp(list.items[i], api) == 0)
			return true;
	return false;
}

static bool is_in_cluster_of(const struct replica_view *m, const struct cluster_reply *other)
{
	if (!m->has_answered || other->leader_id == 0 || m->reply.term > other->term)
		return false;
	for (const struct replica_info *info = other->replicas; info < other->replicas + other->n_replicas; info++)
		if (info->id == m->reply.id && strcmp(info->api, m->info.api) == 0)
			return true;
	return false;
}

// The record may be outdated: the node may have joined again, or etcd may come from a backup.
bool site_is_fenced(const struct site_round *r, const struct replica_view *m)
{
	if (!site_record_lists(r, "fenced", m->info.api))
		return false;
	for (const struct replica_view *other = r->view.items; other < r->view.items + r->view.n; other++)
		if (other->has_answered && !site_record_lists(r, "fenced", other->info.api) &&
		    is_in_cluster_of(m, &other->reply))
			return false;
	return true;
}

static int save_fence(struct site_round *r, const struct kube_managers *fenced, struct error *err)
{
	if (json_object_set_new(r->record, "fenced", json_string(KUBE_MANAGERS_TEXT(fenced))) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return site_save_record(r, err);
}

static bool has_rejoined(const struct site_round *r, const char *api)
{
	for (uint32_t i = 0; i < r->view.n; i++)
		if (strcmp(r->view.items[i].info.api, api) == 0)
			return !r->known[i].is_fenced;
	return false;
}

int site_lift_fences(struct site_round *r, struct error *err)
{
	const struct kube_managers before = read_list(r, "fenced");
	struct kube_managers after = {};
	for (uint32_t i = 0; i < before.n; i++)
		if (!has_rejoined(r, before.items[i]))
			kube_managers_add(&after, before.items[i]);
	return after.n != before.n ? save_fence(r, &after, err) : 0;
}

// Adds the other managers to the record's fenced list. A full list drops its oldest addresses.
static int fence_others(struct site_round *r, struct error *err)
{
	const char *own = site_own_manager(r);
	const struct kube_managers before = read_list(r, "fenced");
	struct kube_managers after = {};
	for (uint32_t i = 0; i < r->view.n; i++)
		if (!r->known[i].is_own)
			kube_managers_add(&after, r->view.items[i].info.api);
	for (uint32_t i = 0; i < before.n; i++)
		if (strcmp(before.items[i], own) != 0)
			kube_managers_add(&after, before.items[i]);
	if (json_object_set_new(r->record, "managers", json_string(own)) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return save_fence(r, &after, err);
}

// ---- going on alone ----

static int pause_until(uint64_t until_ms, struct error *err)
{
	if (clock_ms(CLOCK_MONOTONIC) >= until_ms)
		return error_set(err, ERR_TIMEOUT, "the manager does not go on alone; see the log of the container manager");
	clock_sleep(LOOK_MS);
	return 0;
}

static int take_lock(const char *path, uint64_t until_ms, int *ret_fd, struct error *err)
{
	SCOPED_FD int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return error_set(err, ERR_IO, "%s: %s", path, strerror(errno));
	while (flock(fd, LOCK_EX | LOCK_NB) != 0)
		TRY(pause_until(until_ms, err));
	*ret_fd = fd_take(&fd);
	return 0;
}

// Writes the note that makes the manager restart alone. A manager that leads a fenced history would delete the note, so
// this function first stops the manager by taking its locks, as a new pod does.
static int restart_alone(uint64_t until_ms, struct error *err)
{
	SCOPED_FD int next = -1;
	SCOPED_FD int lock = -1;
	TRY(take_lock(MANAGER_FILE POD_NEXT_SUFFIX, until_ms, &next, err));
	TRY(take_lock(MANAGER_FILE POD_LOCK_SUFFIX, until_ms, &lock, err));
	return credentials_write_text(SITE_MANAGER_DATA, MANAGER_ALONE_NOTE, "\n", false, err);
}

// If several nodes try to recover at once, only one can write the record.
int site_recover(struct site_round *r, struct error *err)
{
	TRY(fence_others(r, err));
	log_warn("managers-fenced", "managers=%s", kube_answer_text(r->record, "fenced"));
	r->process->has_recovered = true;
	r->process->leases = (struct lease_watch){};
	r->process->unstranded_ms = 0;
	const uint64_t until_ms = clock_ms(CLOCK_MONOTONIC) + RESTART_MS;
	int code = restart_alone(until_ms, err);
	while (code == 0 && access(ALONE_NOTE, F_OK) == 0)
		code = pause_until(until_ms, err);
	(void)unlink(ALONE_NOTE); // or some later start would take the others for lost
	return code;
}

// ---- ending the other history, as `anantactl cluster keep` does ----

static int send_repair(const struct site_round *r, const char *api, enum repair_step step, struct error *err)
{
	struct message request = { .type = MESSAGE_REPAIR_REQUEST, .repair.step = step };
	struct message reply;
	text_copy(request.repair.address, sizeof request.repair.address, r->managers);
	if (client_ask(r->process->links.credentials, api, ANSWER_MS, &request, &reply, err) != 0)
		return error_prefix(err, "manager %s: ", api);
	message_fini(&reply);
	return 0;
}

int site_yield(struct site_round *r, struct error *err)
{
	return send_repair(r, site_own_manager(r), REPAIR_YIELD, err);
}

int site_point_root_at_leader(const struct site_round *r, struct error *err)
{
	json_auto_t *context = json_load_file(SITE_FILES "/context.json", 0, nullptr);
	if (json_object_set_new(context, "managers", json_pack("[s]", r->managers)) != 0)
		return 0;
	SCOPED_PTR(free) char *text = json_dumps(context, JSON_INDENT(2));
	return text != nullptr ? credentials_write_text(SITE_FILES, "context.json", text, false, err) : 0;
}

// The managers order histories by the time of day. A fenced history seems to be the later one if its node's clock was
// ahead.
int site_admit_fenced_nodes(struct site_round *r, struct error *err)
{
	r->process->has_recovered &= read_list(r, "fenced").n > 0;
	if (!r->process->has_recovered ||
	    cluster_reply_counter(&cluster_view_leader(&r->view)->reply, "newer_nodes", 0) == 0)
		return 0;
	return send_repair(r, r->managers, REPAIR_SUPERSEDE, err);
}
