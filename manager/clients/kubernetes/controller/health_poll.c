#include "manager/clients/kubernetes/controller/health_poll.h"

#include <string.h>

#include "common/io/os/log.h"

#define POLL_US 1000000
#define PAUSE_FACTOR 4 // times the length of the last round

static void end_round(struct health_poll *p, const struct error *err)
{
	struct kube_context *x = p->context;
	const struct mono_time now = kube_context_now(x);
	const uint64_t pause_us = err == nullptr ? PAUSE_FACTOR * mono_elapsed_us(p->began, now) : 0;
	if (err == nullptr) {
		kube_sync_on_health(x->sync, &p->state, &p->findings, now);
	} else if (x->link != nullptr) {
		x->counters.manager_failures++;
		if (kube_context_may_log(x, &p->log_debt_ms))
			log_warn("health-not-read", "code=%s text=\"%s\"", error_code_name(err->code), err->text);
	}
	store_fini(&p->next);
	memory_free(p->findings.items);
	p->findings = (struct traffic_findings){};
	p->is_running = false;
	p->due = mono_add_us(now, pause_us > POLL_US ? pause_us : POLL_US);
	x->wake(x);
}

static void ask_findings(struct health_poll *p);

static const struct error *keep_findings(struct traffic_findings *all, const struct traffic_findings *page)
{
	static const struct error no_memory = { .code = ERR_NO_MEMORY, .text = "out of memory" };
	struct traffic_finding *items = memory_resize(all->items, all->n + page->n, sizeof *items);
	if (items == nullptr)
		return &no_memory;
	memcpy(items + all->n, page->items, page->n * sizeof *items);
	all->items = items;
	all->n += page->n;
	return nullptr;
}

// A grant without the verb "read" shows no findings, but the rest still counts.
static void on_findings(struct message *reply, const struct error *err, void *user)
{
	struct health_poll *p = user;
	err = kube_reply_failure(reply, err, MESSAGE_FINDINGS_REPLY);
	if (err == nullptr && reply->findings.n > 0)
		err = keep_findings(&p->findings, &reply->findings);
	if (err == nullptr && reply->findings.n > 0 && reply->findings.has_more)
		ask_findings(p);
	else
		end_round(p, err != nullptr && err->code == ERR_DENIED ? nullptr : err);
}

static void ask_findings(struct health_poll *p)
{
	struct message m = { .type = MESSAGE_FINDINGS_REQUEST, .findings_request.vip = { { 0 } } }; // of all VIPs
	if (p->findings.n > 0)
		m.findings_request.after = p->findings.items[p->findings.n - 1].key;
	kube_context_ask(p->context, &m, on_findings, p);
}

static int on_object(struct change *object, uint64_t version, void *user)
{
	struct health_poll *p = user;
	return store_apply(&p->next, object);
}

static void start_query(struct health_poll *p, struct query q, void (*on_end)(const struct error *err, void *user))
{
	p->query =
		(struct paged_query){ .context = p->context, .query = q, .on_object = on_object, .on_end = on_end, .user = p };
	paged_query_start(&p->query);
}

static void on_vips(const struct error *err, void *user)
{
	struct health_poll *p = user;
	if (err != nullptr) {
		end_round(p, err);
		return;
	}
	const struct store old = p->state;
	p->state = p->next;
	p->next = old;
	ask_findings(p);
}

static void on_gone_hosts(const struct error *err, void *user)
{
	struct health_poll *p = user;
	const struct query vips = {
		.kind = OBJECT_VIP, .by = QUERY_TROUBLE, .with = WITH_DIPS, .filter.is_impaired = true
	};
	p->next.version = p->query.version;
	p->next.schema = p->query.schema;
	if (err != nullptr)
		end_round(p, err);
	else if (p->next.version == p->state.version)
		ask_findings(p);
	else
		start_query(p, vips, on_vips);
}

struct mono_time health_poll_step(struct health_poll *p)
{
	const struct mono_time now = kube_context_now(p->context);
	if (!p->is_running && !mono_is_before(now, p->due)) {
		p->is_running = true;
		p->began = now;
		start_query(p, query_all(OBJECT_HOST_GONE, 0), on_gone_hosts);
	}
	return p->is_running ? mono_from_us(UINT64_MAX) : p->due;
}

void health_poll_init(struct health_poll *p, struct kube_context *context)
{
	*p = (struct health_poll){ .context = context };
	store_init(&p->state);
	store_init(&p->next);
}

void health_poll_fini(struct health_poll *p)
{
	store_fini(&p->state);
	store_fini(&p->next);
	memory_free(p->findings.items);
}
