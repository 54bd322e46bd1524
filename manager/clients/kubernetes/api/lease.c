#include "manager/clients/kubernetes/api/lease.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/io/os/utc.h"
#include "common/io/os/utc_text.h"
#include "manager/clients/kubernetes/api/answer.h"
#include "manager/clients/kubernetes/api/process_name.h"
#include "manager/clients/kubernetes/core/watch/election.h"

enum { RELEASE_US = 2000000, LOG_EVERY_US = 10000000, PATH_BYTES = 400 };

struct kube_lease {
	uv_timer_t timer;
	struct kube_client *client;
	struct kube_election election;
	struct kube_process_name identity;
	char collection[PATH_BYTES];
	char path[PATH_BYTES];
	json_t *object; // as last seen, or NULL. Writes keep the fields that others have set
	struct kube_call *call;
	bool was_leader;
	void (*on_change)(bool is_leader, void *user);
	void (*on_released)(void *user);
	void *user;
	struct mono_time gives_up_at; // on the release
	struct mono_time quiet_until;
	struct error trouble;
	struct kube_lease_counters counters;
};

static void on_timer(uv_timer_t *timer);

// This clock also counts the time for which the machine was suspended.
static struct mono_time read_clock(void)
{
	return mono_from_us(clock_us(CLOCK_BOOTTIME));
}

static void report_leadership(struct kube_lease *l, struct mono_time now)
{
	if (l->was_leader == kube_election_is_leader(&l->election, now))
		return;
	l->was_leader = !l->was_leader;
	l->counters.acquired += l->was_leader;
	l->counters.lost += !l->was_leader;
	log_event(l->was_leader ? LOG_INFO : LOG_WARN, l->was_leader ? "lease-acquired" : "lease-lost", "identity=%s",
	          l->identity.text);
	l->on_change(l->was_leader, l->user);
}

static void schedule_next_move(struct kube_lease *l)
{
	const struct mono_time never = mono_from_us(UINT64_MAX);
	struct mono_time at = l->election.is_resigning ? l->gives_up_at : l->was_leader ? l->election.leads_until : never;
	if (l->call == nullptr && mono_is_before(l->election.due, at))
		at = l->election.due;
	uv_timer_start(&l->timer, on_timer, mono_elapsed_us(read_clock(), at) / 1000 + 1, 0);
}

static void note_failure(struct kube_lease *l, const struct error *err, uint32_t retry_after_ms, struct mono_time now)
{
	kube_election_on_failure(&l->election, retry_after_ms, now, kube_client_random(l->client));
	if (err->code == ERR_CONFLICT) // another process was quicker
		return;
	l->counters.failures++;
	l->trouble = *err;
	if (!mono_is_before(now, l->quiet_until)) {
		log_warn("lease-failed", "text=\"%s\"", err->text);
		l->quiet_until = mono_add_us(now, LOG_EVERY_US);
	}
}

// `object` is NULL if the Lease does not exist.
static void take_lease_object(struct kube_lease *l, json_t *object, struct mono_time now)
{
	const json_t *spec = json_object_get(object, "spec");
	const char *holder = kube_answer_text(spec, "holderIdentity");
	const json_int_t duration_s = json_integer_value(json_object_get(spec, "leaseDurationSeconds"));
	struct kube_lease_record record = { .duration_ms = duration_s > 0 && duration_s <= INT32_MAX
		                                                   ? (uint64_t)duration_s * 1000
		                                                   : 0 };
	if (holder[0] != '\0')
		record.holder = strcmp(holder, l->identity.text) == 0 ? KUBE_HOLDER_SELF : KUBE_HOLDER_OTHER;
	text_copy(record.version, sizeof record.version, kube_answer_metadata(object, "resourceVersion"));
	if (object != nullptr && (record.version[0] == '\0' || strcmp(kube_answer_text(object, "kind"), "Lease") != 0)) {
		note_failure(
			l, &(struct error){ .code = ERR_MALFORMED, .text = "the answer is not a Lease with a resourceVersion" }, 0,
			now);
		return;
	}
	if (record.holder == KUBE_HOLDER_OTHER && strcmp(holder, kube_lease_holder(l)) != 0)
		log_info("lease-held", "holder=\"%s\"", holder);
	if (record.holder == KUBE_HOLDER_OTHER ||
	    l->election.move != KUBE_MOVE_READ) // a read does not show that writes work
		l->trouble = (struct error){};
	json_decref(l->object);
	l->object = json_incref(object);
	kube_election_on_record(&l->election, &record, now);
}

static void on_reply(const struct kube_reply *reply, void *user)
{
	struct kube_lease *l = user;
	const struct mono_time now = read_clock();
	l->call = nullptr;
	report_leadership(l, now); // the owner must learn of a gap, even if this answer ends it
	if (reply->error.code == ERR_OK)
		take_lease_object(l, reply->body, now);
	else if (reply->status == 404 && l->election.move == KUBE_MOVE_READ)
		take_lease_object(l, nullptr, now);
	else
		note_failure(l, &reply->error, reply->retry_after_ms, now);
	report_leadership(l, now);
	schedule_next_move(l);
}

// Returns the fields that the move sets. Only people read the times, but each write must differ from the previous one,
// or the server keeps the resourceVersion.
static json_t *changed_fields(const struct kube_lease *l, enum kube_move move)
{
	char stamp[UTC_TEXT_BYTES];
	const uint64_t us = clock_us(CLOCK_REALTIME);
	text_format(stamp, sizeof stamp, "%.19s.%06uZ", UTC_TEXT(us / 1000), (unsigned)(us % 1000000));
	const bool is_new = l->election.record.holder != KUBE_HOLDER_SELF;
	const uint64_t n_transitions =
		json_integer_value(json_object_get(json_object_get(l->object, "spec"), "leaseTransitions"));
	return json_pack("{s:{s:s, s:I, s:s, s:s*, s:i}}", "spec", "holderIdentity",
	                 move == KUBE_MOVE_CLAIM ? l->identity.text : "", "leaseDurationSeconds",
	                 ((json_int_t)l->election.duration_ms + 999) / 1000, "renewTime", stamp, "acquireTime",
	                 is_new ? stamp : nullptr, "leaseTransitions",
	                 (int)((n_transitions + (is_new && l->object != nullptr)) & INT32_MAX));
}

static struct kube_call *send_move(struct kube_lease *l, enum kube_move move)
{
	// The timeout leaves room for a second try on a new connection.
	struct kube_request request = { .path = l->path,
		                            .timeout_ms = l->election.renew_deadline_ms / 2,
		                            .is_urgent = true,
		                            .on_reply = on_reply,
		                            .user = l };
	if (move == KUBE_MOVE_READ)
		return kube_client_send(l->client, &request);
	json_auto_t *fields = changed_fields(l, move);
	json_auto_t *body = l->object != nullptr
	                        ? json_deep_copy(l->object)
	                        : json_pack("{s:s, s:s, s:{s:s}}", "apiVersion", "coordination.k8s.io/v1", "kind", "Lease",
	                                    "metadata", "name", strrchr(l->path, '/') + 1);
	request.method = l->object != nullptr ? "PUT" : "POST";
	request.path = l->object != nullptr ? l->path : l->collection;
	request.body = body;
	if (json_object_update_recursive(body, fields) != 0)
		return nullptr;
	return kube_client_send(l->client, &request);
}

static void on_timer(uv_timer_t *timer)
{
	struct kube_lease *l = timer->data;
	const struct mono_time now = read_clock();
	report_leadership(l, now);
	if (l->election.is_resigning && (!l->election.may_hold || !mono_is_before(now, l->gives_up_at))) {
		kube_call_cancel(l->call);
		l->call = nullptr;
		uv_timer_stop(timer);
		l->on_released(l->user);
		return;
	}
	if (l->call == nullptr && !mono_is_before(now, l->election.due)) {
		l->call = send_move(l, kube_election_move(&l->election, now));
		if (l->call == nullptr)
			note_failure(l, &(struct error){ .code = ERR_NO_MEMORY, .text = "out of memory" }, 0, now);
	}
	schedule_next_move(l);
}

int kube_lease_create(struct kube_client *client, const struct kube_lease_config *config, struct kube_lease **ret_lease,
                      struct error *err)
{
	struct kube_lease draft = { .client = client, .on_change = config->on_change, .user = config->user };
	TRY(kube_election_init(&draft.election, config->duration_ms, config->renew_deadline_ms, config->retry_ms, err));
	text_format(draft.collection, PATH_BYTES, "/apis/coordination.k8s.io/v1/namespaces/%s/leases", config->namespace);
	if (!text_format(draft.path, PATH_BYTES, "%s/%s", draft.collection, config->name))
		return error_set(err, ERR_INVALID, "the Lease's name is too long");
	struct kube_lease *l = memory_copy(&draft, sizeof draft);
	if (l == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	kube_process_name_init(&l->identity, config->identity, l->path);
	uv_timer_init(kube_client_loop(client), &l->timer);
	l->timer.data = l;
	schedule_next_move(l);
	*ret_lease = l;
	return 0;
}

static void on_closed(uv_handle_t *timer)
{
	memory_free(timer->data);
}

void kube_lease_destroy(struct kube_lease *lease)
{
	if (lease == nullptr)
		return;
	kube_call_cancel(lease->call);
	json_decref(lease->object);
	kube_process_name_fini(&lease->identity);
	uv_close((uv_handle_t *)&lease->timer, on_closed);
}

void kube_lease_yield(struct kube_lease *lease)
{
	kube_election_yield(&lease->election, read_clock());
	schedule_next_move(lease);
}

void kube_lease_release(struct kube_lease *lease, void (*on_released)(void *user))
{
	if (lease->election.is_resigning)
		return;
	const struct mono_time now = read_clock();
	kube_election_resign(&lease->election, now);
	lease->was_leader = false;
	lease->on_released = on_released;
	lease->gives_up_at = mono_add_us(now, RELEASE_US);
	uv_timer_start(&lease->timer, on_timer, 0, 0);
}

bool kube_lease_is_leader(const struct kube_lease *lease)
{
	return kube_election_is_leader(&lease->election, read_clock());
}

const char *kube_lease_identity(const struct kube_lease *lease)
{
	return lease->identity.text;
}

const char *kube_lease_holder(const struct kube_lease *lease)
{
	return kube_answer_text(json_object_get(lease->object, "spec"), "holderIdentity");
}

const char *kube_lease_trouble(const struct kube_lease *lease)
{
	return lease->trouble.text;
}

const struct kube_lease_counters *kube_lease_counters(const struct kube_lease *lease)
{
	return &lease->counters;
}
