#include "manager/core/state/owner_intake.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/model/schema.h"

void owner_intake_note_muxes(struct owner_intake *in, uint64_t version, struct mono_time now)
{
	const uint32_t at = in->n_samples++ % OWNER_INTAKE_SAMPLES;
	in->samples[at].at = now;
	in->samples[at].version = version;
}

static bool muxes_had_version(const struct owner_intake *in, const struct owner_reports *reports, struct mono_time now)
{
	const uint64_t least_age_us = reports->age_ms * 1000ull + OWNER_INTAKE_MARGIN_US;
	for (uint32_t i = 0; i < OWNER_INTAKE_SAMPLES && i < in->n_samples; i++)
		if (in->samples[i].version >= reports->version && mono_elapsed_us(in->samples[i].at, now) >= least_age_us)
			return true;
	return false;
}

void owner_intake_take(struct owner_intake *in, const struct store *store, const char *host,
                       const struct owner_reports *reports, struct mono_time now, uint64_t now_ms)
{
	const bool are_muxes_current = muxes_had_version(in, reports, now);
	for (uint32_t i = 0; store->schema >= SCHEMA_OWNER_REPORTS && i < reports->list.n; i++) {
		struct owner_report r = reports->list.items[i];
		const struct dip_info *dip = store_lookup_member(store, &r.vip, &r.dip);
		const struct vip_config *vip = store_lookup_vip(store, &r.vip);
		const struct vip_history *history = store_lookup_history(store, &r.vip);
		const struct endpoint_history *h = vip_history_lookup(history, r.protocol, r.port);
		if (dip == nullptr || strcmp(dip->host, host) != 0 || vip == nullptr || h == nullptr)
			continue;
		const uint64_t drain_ms = vip->drain_s * 1000ull;
		if ((r.has_forgotten || !are_muxes_current) && r.buckets.as_of_ms + drain_ms > now_ms)
			r.buckets.as_of_ms = now_ms > drain_ms ? now_ms - drain_ms : 0;
		const uint32_t size = in->size + bucket_set_size(&r.buckets);
		if (size <= OWNER_INTAKE_SIZE_MAX && owner_report_is_useful(h, vip_history_size(history), &r) &&
		    owner_report_list_append(&in->queue, &r) == 0)
			in->size = size;
	}
}

struct owner_report_list owner_intake_drain(struct owner_intake *in)
{
	in->size = 0;
	return TAKE(in->queue);
}

void owner_intake_fini(struct owner_intake *in)
{
	owner_report_list_fini(&in->queue);
	*in = (struct owner_intake){};
}
