#include "manager/clients/kubernetes/controller/outage.h"

#include "common/base/prose.h"
#include "common/io/os/log.h"
#include "common/io/os/pod.h"

#define REPORT_US 1000000
#define LONG_US 8000000 // longer than an election, and shorter than the Lease
#define DOUBLINGS_MAX 3

static bool is_unreachable(const struct error *err)
{
	return err->code == ERR_UNAVAILABLE || err->code == ERR_TIMEOUT || err->code == ERR_IO;
}

static void report_outage(struct outage *o, const struct error *err)
{
	char text[KUBE_PROBLEM_BYTES] = "";
	if (o->cause.code == 0 || is_unreachable(&o->cause) != is_unreachable(err))
		o->cause = *err;
	prose_append(text, sizeof text, "the controller cannot use Ananta's managers: %s", o->cause.text);
	// Muxes outside the cluster go on without managers. Inside it, they may have been lost together.
	const bool concerns_all = pod_is_of_site() && mono_elapsed_us(o->began, kube_context_now(o->context)) >= LONG_US;
	kube_sync_on_outage(o->context->sync, is_unreachable(err) ? "ManagersUnreachable" : "NoAccess", text, concerns_all);
}

struct mono_time outage_step(struct outage *o, const struct error *err)
{
	struct kube_context *x = o->context;
	const struct mono_time now = kube_context_now(x);
	if (err->code == 0)
		return x->link != nullptr ? mono_from_us(UINT64_MAX)
		                          : mono_add_us(now, REPORT_US); // the identity reports no failure
	if (o->began.us == 0)
		o->began = now;
	if (o->yields_at.us == 0)
		o->yields_at = mono_add_us(now, x->config.lease_s * 1000000ULL << o->n_doublings);
	if (!mono_is_before(now, o->yields_at)) {
		log_warn("lease-yielded", "text=\"%s\"", err->text);
		o->n_doublings += o->n_doublings < DOUBLINGS_MAX;
		kube_lease_yield(x->lease);
	} else if (!mono_is_before(now, o->reports_at)) {
		report_outage(o, err);
		o->reports_at = mono_add_us(now, REPORT_US);
	}
	return o->reports_at;
}
