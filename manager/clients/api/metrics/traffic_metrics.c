#include "manager/clients/api/metrics/traffic_metrics.h"

#include "manager/clients/api/metrics/metric_names.h"

// All labels but the last, which is the metric's own.
struct series {
	struct metrics *metrics;
	struct metric_label labels[METRIC_LABELS_MAX];
};

static void add_part(struct series *s, enum own_metric metric, const char *part, const char *label, double value)
{
	char name[METRIC_NAME_BYTES];
	s->labels[METRIC_LABELS_MAX - 1] =
		(struct metric_label){ label != nullptr ? own_metrics[metric].label : nullptr, label };
	metrics_add_part(s->metrics, metric_format_own(metric, name), part, own_metrics[metric].help, s->labels, value);
}

static void add(struct series *s, enum own_metric metric, const char *label, uint64_t value)
{
	add_part(s, metric, "", label, (double)value);
}

struct traffic_metrics traffic_metrics_plan(struct metrics *m, const struct store *state)
{
	struct traffic_metrics t = { .metrics = m, .state = state, .ask = { .page = 1, .wants_usage = true } };
	for (uint32_t i = 0; i < state->vips.n; i++) {
		const struct vip_config *vip = store_vip(state, i);
		uint32_t n = vip->n_snat_dips + vip_config_has_vm(vip);
		for (uint32_t k = 0; k < vip->n_endpoints; k++)
			n += vip->endpoints[k].n_dips;
		if (t.n_omitted == 0 && t.n_left + n <= TRAFFIC_METRICS_ROWS_MAX) {
			t.n_left += n;
			continue;
		}
		if (t.n_omitted == 0)
			t.ask.below = vip->vip;
		t.n_omitted += n;
	}
	t.n_spare = TRAFFIC_METRICS_ROWS_MAX - t.n_left;
	return t;
}

static void add_handshakes(struct series *s, const struct traffic_counts *c)
{
	uint64_t n = 0;
	for (uint32_t i = 0; i < TRAFFIC_BUCKETS; i++) {
		char bound[16] = "+Inf";
		if (i + 1 < TRAFFIC_BUCKETS)
			text_format(bound, sizeof bound, "%g", traffic_bucket_us(i) / 1e6);
		n += c->handshakes[i];
		add_part(s, METRIC_DIP_HANDSHAKE, "_bucket", bound, (double)n);
	}
	add_part(s, METRIC_DIP_HANDSHAKE, "_sum", nullptr, (double)c->handshake_us / 1e6);
	add_part(s, METRIC_DIP_HANDSHAKE, "_count", nullptr, (double)n);
}

static void add_counts(struct series *s, enum traffic_source kind, const struct traffic_counts *c)
{
	add(s, METRIC_DIP_PACKETS, "in", c->packets_in);
	add(s, METRIC_DIP_PACKETS, "out", c->packets_out);
	add(s, METRIC_DIP_BYTES, "in", c->bytes_in);
	add(s, METRIC_DIP_BYTES, "out", c->bytes_out);
	if (kind == TRAFFIC_OF_WHOLE)
		return;
	add(s, METRIC_DIP_CONNECTIONS, nullptr, c->begun);
	add(s, METRIC_DIP_OPEN, nullptr, c->open);
	if (kind == TRAFFIC_OF_SNAT) {
		add(s, METRIC_DIP_SNAT_REFUSED, nullptr, c->outcomes[TRAFFIC_LIMITED]);
		return;
	}
	for (uint32_t i = 0; i < TRAFFIC_OUTCOMES; i++)
		add(s, METRIC_DIP_OUTCOMES, traffic_outcome_name(i), c->outcomes[i]);
	add_handshakes(s, c);
}

// Adds the series of an endpoint that balances by load. `vip` may be NULL.
static void add_load(struct series *s, const struct vip_config *vip, const struct traffic_row *row)
{
	const struct endpoint *e =
		vip != nullptr ? vip_config_lookup_endpoint(vip, row->key.protocol, row->key.port) : nullptr;
	if (e == nullptr || e->balance != BALANCE_LOAD)
		return;
	add(s, METRIC_DIP_PASSED, nullptr, row->counts.passed);
	add(s, METRIC_DIP_TAKEN, nullptr, row->counts.taken);
	const struct endpoint_dip *d = endpoint_lookup_dip(e, &row->key.dip);
	if (d != nullptr)
		add_part(s, METRIC_DIP_LOAD, "", nullptr, traffic_counts_load(&row->counts, d->weight));
}

void traffic_metrics_add_row(const struct traffic_row *row, const char *host, void *traffic_metrics)
{
	struct traffic_metrics *t = traffic_metrics;
	const struct traffic_key *key = &row->key;
	const struct vip_config *config = store_lookup_vip(t->state, &key->vip);
	uint32_t *n_left = config != nullptr ? &t->n_left : &t->n_spare;
	char vip[IP_ADDR_TEXT_BYTES];
	char dip[IP_ADDR_TEXT_BYTES];
	char endpoint[16];
	if (*n_left == 0) {
		t->n_omitted++;
		return;
	}
	--*n_left;
	if (protocol_name(key->protocol) != nullptr)
		text_format(endpoint, sizeof endpoint, "%s/%u", protocol_name(key->protocol), key->port);
	else
		text_copy(endpoint, sizeof endpoint, key->kind == TRAFFIC_OF_SNAT ? "snat" : "vm");
	struct series s = { t->metrics,
		                { { "vip", ip_addr_format(&key->vip, vip) },
		                  { "tenant", config != nullptr ? config->tenant : "" },
		                  { "endpoint", endpoint },
		                  { "dip", ip_addr_format(&key->dip, dip) },
		                  { "host", host } } };
	add_counts(&s, key->kind, &row->counts);
	add_load(&s, config, row);
	if (row->n_cached == 0 && row->n_punted == 0)
		return;
	add(&s, METRIC_DIP_KERNEL_PACKETS, nullptr, row->n_cached);
	add(&s, METRIC_DIP_PUNTS, nullptr, row->n_punted);
}

void traffic_metrics_finish(const struct traffic_metrics *t, const struct traffic_findings *findings)
{
	add(&(struct series){ .metrics = t->metrics }, METRIC_CLUSTER_DIPS_OMITTED, nullptr, t->n_omitted);
	for (uint32_t i = 0; i < findings->n;) {
		char text[IP_ADDR_TEXT_BYTES];
		const struct ip_addr *vip = &findings->items[i].key.vip;
		struct series s = { t->metrics, { { "vip", ip_addr_format(vip, text) } } };
		uint32_t n[FINDING_CAUSES] = {};
		for (; i < findings->n && ip_addr_equal(&findings->items[i].key.vip, vip); i++)
			n[findings->items[i].cause] += traffic_finding_is_fault(&findings->items[i]);
		for (struct traffic_finding f = {}; f.cause < FINDING_CAUSES; f.cause++)
			if (n[f.cause] > 0)
				add(&s, METRIC_VIP_FAILING, traffic_finding_name(&f), n[f.cause]);
	}
}
