#include "mux/core/tables/live_rows.h"

#include "common/base/memory.h"

static struct live_row describe_backend(const struct avoided *avoided, const struct backend_key *key)
{
	const struct avoided_dip *dip = keyed_array_lookup(&avoided->dips, &key->dip);
	const struct backend_report *report = keyed_array_lookup(&avoided->reports, key);
	return (struct live_row){ .vip = key->vip,
		                      .dip = key->dip,
		                      .port = key->port,
		                      .protocol = (uint8_t)key->protocol,
		                      .is_lost = dip != nullptr && dip->reach[REACH_FOR_TCP] == REACH_LOST,
		                      .is_failing = report != nullptr && report->until_us[BACKEND_FAILS] != 0 };
}

// `rows` are those of the endpoint's DIPs, in their order.
static void mark_bucket_owners(const struct mux_tables *t, const struct vip_entry *entry, const struct endpoint *e,
                               struct live_row *rows)
{
	for (uint32_t bucket = 0; bucket < entry->n_buckets; bucket++) {
		struct ip_addr dip;
		addr_handles_expand(t->handles, vip_entry_dip(entry, vip_entry_bucket(entry, bucket)), dip.bytes);
		for (const struct endpoint_dip *d = endpoint_lookup_dip(e, &dip); d != nullptr;
		     d = endpoint_next_instance(e, d))
			rows[d - e->dips].is_used = true;
	}
}

static void add_endpoint(const struct mux_live_facts *f, const struct ip_addr *vip, const struct endpoint *e,
                         struct live_report *report)
{
	const struct vip_entry *own = mux_tables_lookup_vip(f->tables, vip);
	if (own == nullptr || report->n + e->n_dips > LIVE_ROWS_MAX)
		return;
	const struct addr_ref ref = { .value = (uint32_t)own->key };
	const struct vip_entry *entry = vip_lookup(f->tables, ref, be16_from(e->port), e->protocol);
	if (entry == nullptr)
		return;
	struct live_row *rows = &report->rows[report->n];
	report->n += e->n_dips;
	for (uint32_t i = 0; i < e->n_dips; i++) {
		rows[i] = describe_backend(f->avoided, &(struct backend_key){ *vip, e->dips[i].dip, e->port, e->protocol });
		rows[i].is_refused = vip_entry_is_refusing(entry);
	}
	if (!vip_entry_is_refusing(entry))
		mark_bucket_owners(f->tables, entry, e, rows);
}

void mux_live_report(const struct mux_live_facts *facts, struct live_report *ret_report)
{
	const uint32_t n_vips = facts->store->vips.n;
	struct live_report report = {};
	if (n_vips <= LIVE_ROWS_MAX)
		report.rows = memory_array(LIVE_ROWS_MAX, sizeof *report.rows);
	report.is_known = report.rows != nullptr;
	for (uint32_t i = 0; report.is_known && i < n_vips; i++) {
		const struct vip_config *vip = store_vip(facts->store, i);
		report.rows[report.n++] = (struct live_row){ .vip = vip->vip,
			                                         .is_used = facts->attracts(vip, facts->user),
			                                         .is_lost = facts->is_cut_off[!ip_addr_is_v4(&vip->vip)] };
	}
	for (uint32_t i = 0; report.is_known && i < n_vips; i++) {
		const struct vip_config *vip = store_vip(facts->store, i);
		for (uint32_t k = 0; k < vip->n_endpoints; k++)
			add_endpoint(facts, &vip->vip, &vip->endpoints[k], &report);
	}
	*ret_report = report;
}
