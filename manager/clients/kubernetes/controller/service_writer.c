#include "manager/clients/kubernetes/controller/service_writer.h"

#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "manager/clients/kubernetes/controller/service_json.h"

#define PATH_BYTES 512

static void end_write(struct service_write *s, bool is_done)
{
	struct kube_context *x = s->writer->context;
	kube_sync_on_written(x->sync, s->write, is_done, kube_context_now(x));
	json_decref(s->event);
	s->event = nullptr;
	s->write = nullptr;
	x->wake(x);
}

static void note_failure(struct service_write *s, const char *event, uint64_t *counter, const struct error *err)
{
	++*counter;
	if (kube_context_may_log(s->writer->context, &s->writer->log_debt_ms))
		log_warn(event, "service=%s/%s text=\"%s\"", s->service.namespace, s->service.name, err->text);
}

static void on_posted(const struct kube_reply *reply, void *user)
{
	struct service_write *s = user;
	struct kube_context *x = s->writer->context;
	s->call = nullptr;
	if (reply->error.code == 0)
		x->counters.events++;
	else
		note_failure(s, "event-not-posted", &x->counters.event_failures, &reply->error);
	x->wake(x);
}

static void post_event(struct service_write *s)
{
	char path[PATH_BYTES];
	log_event(s->write->event == KUBE_WRITE_WARNING ? LOG_WARN : LOG_INFO, "service",
	          "service=%s/%s reason=%s text=\"%s\"", s->service.namespace, s->service.name, s->write->reason,
	          s->write->message);
	text_format(path, sizeof path, "/api/v1/namespaces/%s/events", s->service.namespace);
	const struct kube_request request = {
		.method = "POST", .path = path, .body = s->event, .on_reply = on_posted, .user = s
	};
	s->call = kube_client_send(s->writer->context->client, &request);
}

static void on_patched(const struct kube_reply *reply, void *user)
{
	struct service_write *s = user;
	struct kube_counters *counters = &s->writer->context->counters;
	const int code = reply->error.code;
	s->call = nullptr;
	if (code == 0)
		counters->writes++;
	else if (code == ERR_CONFLICT || code == ERR_NOT_FOUND) // the watch will bring the newer state
		counters->write_conflicts++;
	else
		note_failure(s, "service-not-written", &counters->write_failures, &reply->error);
	if (code == 0 && s->event != nullptr)
		post_event(s);
	end_write(s, code == 0);
}

static void begin_write(struct service_write *s)
{
	char path[PATH_BYTES];
	struct kube_context *x = s->writer->context;
	const uint64_t now_ms = clock_ms(CLOCK_REALTIME);
	if (s->write->event != KUBE_WRITE_NO_EVENT)
		s->event = service_json_event(s->write, kube_lease_identity(x->lease), now_ms);
	if (s->write->is_event_only) {
		if (s->event != nullptr)
			post_event(s);
		end_write(s, true);
		return;
	}
	json_auto_t *patch = service_json_patch(s->write, now_ms);
	text_format(path, sizeof path, "/api/v1/namespaces/%s/services/%s/status", s->service.namespace, s->service.name);
	const struct kube_request request = { .method = "PATCH",
		                                  .path = path,
		                                  .body = patch,
		                                  .content_type = KUBE_STRATEGIC_PATCH,
		                                  .on_reply = on_patched,
		                                  .user = s };
	s->call = patch != nullptr ? kube_client_send(x->client, &request) : nullptr;
	if (s->call == nullptr)
		on_patched(&(struct kube_reply){ .error = { .code = ERR_NO_MEMORY, .text = "out of memory" } }, s);
}

void service_writer_step(struct service_writer *w)
{
	for (struct service_write *s = w->slots; s < w->slots + KUBE_RUNNING_MAX; s++) {
		if (s->call != nullptr)
			continue;
		const struct kube_write *write = kube_sync_next_write(w->context->sync);
		if (write == nullptr)
			return;
		*s = (struct service_write){ .writer = w, .write = write, .service = write->service->meta };
		begin_write(s);
	}
}

void service_writer_cancel(struct service_writer *w)
{
	for (struct service_write *s = w->slots; s < w->slots + KUBE_RUNNING_MAX; s++) {
		kube_call_cancel(s->call);
		s->call = nullptr;
		if (s->write != nullptr)
			end_write(s, false);
	}
}
