// Muxes say what they forwarded to a VIP (vip_packets, and vip_snat_packets for replies to its connections), hosts what came
// straight from other hosts (direct_packets). Together that is all that came to it, but for what one VM sent to another of its host.
#include "manager/clients/cli/fastpath/fastpath_show.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/sorted.h"
#include "common/base/text.h"
#include "manager/clients/documents/settings_json.h"
#include "manager/clients/cli/shell/table.h"

struct pair_traffic {
	uint64_t packets;
	uint64_t bytes;
};

struct vip_view {
	struct pair_traffic direct;
	struct pair_traffic by_mux;
};

// The sum over all nodes.
static uint64_t sum_of(const struct node_list *nodes, const char *name)
{
	uint64_t sum = 0;
	for (uint32_t i = 0; i < nodes->n; i++)
		for (uint32_t k = 0; k < nodes->items[i].n_counters; k++)
			if (counter_is(&nodes->items[i].counters[k], name))
				sum += nodes->items[i].counters[k].value;
	return sum;
}

static struct vip_view *find_view(const struct store *state, struct vip_view *views, const char *text)
{
	struct ip_addr vip;
	void *found;
	if (ip_addr_parse(text, &vip, &(struct error){ 0 }) != 0)
		return NULL;
	uint32_t i = paged_array_find(&state->vips, &vip, ip_addr_compare_pointed, &found);
	return found != NULL ? &views[i] : NULL;
}

static void take_counter(const struct store *state, struct vip_view *views, const struct counter *c)
{
	struct vip_view *v = c->label[0] != '\0' ? find_view(state, views, c->label) : NULL;
	if (v == NULL)
		return;
	if (strcmp(c->name, "direct_packets") == 0)
		v->direct.packets += c->value;
	else if (strcmp(c->name, "direct_bytes") == 0)
		v->direct.bytes += c->value;
	else if (strcmp(c->name, "vip_packets") == 0 || strcmp(c->name, "vip_snat_packets") == 0)
		v->by_mux.packets += c->value;
	else if (strcmp(c->name, "vip_bytes") == 0 || strcmp(c->name, "vip_snat_bytes") == 0)
		v->by_mux.bytes += c->value;
}

// One for each VIP of the state; NULL: memory is short.
static struct vip_view *make_views(const struct store *state, const struct node_list *nodes)
{
	struct vip_view *views = memory_array(state->vips.n, sizeof *views);
	for (uint32_t i = 0; views != NULL && i < nodes->n; i++)
		for (uint32_t k = 0; k < nodes->items[i].n_counters; k++)
			take_counter(state, views, &nodes->items[i].counters[k]);
	return views;
}

static double share_of(uint64_t direct, uint64_t by_mux)
{
	return direct + by_mux == 0 ? 0 : (double)direct * 100 / (double)(direct + by_mux);
}

static bool prefix_holds(const struct ip_prefix *p, const struct ip_addr *addr)
{
	uint32_t n_bits = p->bits + (ip_addr_is_v4(&p->addr) ? 96u : 0u);
	bool is_same = ip_addr_is_same_family(&p->addr, addr);
	for (uint32_t bit = 0; is_same && bit < n_bits; bit++)
		is_same = ((p->addr.bytes[bit / 8] ^ addr->bytes[bit / 8]) >> (7 - bit % 8) & 1) == 0;
	return is_same;
}

// What the settings say of a VIP: "on", or why not.
static const char *switch_of(const struct store *state, const struct vip_config *vip)
{
	const struct cluster_settings *s = &state->settings;
	if (!s->fastpath_is_on)
		return "off";
	if (vip->avoids_fastpath || vip->stays_at_holder)
		return "off here";
	for (uint32_t i = 0; i < s->n_fastpath; i++)
		if (prefix_holds(&s->fastpath[i], &vip->vip))
			return "on";
	return "no prefix";
}

// ---- counters of all hosts together ----

static const struct {
	const char *counter;
	const char *text;
} totals[] = {
	{ "fastpath_flows", "flows that go direct now" },
	{ "fastpath_offers", "offered" },
	{ "fastpath_agreed", "began to go direct" },
	{ "fastpath_fallbacks", "went back to the muxes" },
	{ "fastpath_held", "packets held while their flow went direct" },
	{ "fastpath_limited", "not offered: too many at once" },
	{ "drop_fastpath_malformed", "messages refused: malformed" },
	{ "drop_fastpath_forged", "messages refused: wrong tag or key" },
	{ "drop_fastpath_stale", "messages refused: late or repeated" },
	{ "drop_fastpath_misdirected", "messages refused: unknown flow" },
};
#define N_TOTALS (sizeof totals / sizeof *totals)

static void print_prefixes(const struct cluster_settings *s)
{
	char text[IP_PREFIX_TEXT_BYTES];
	printf("fastpath  %s", s->fastpath_is_on ? "on" : "off");
	for (uint32_t i = 0; i < s->n_fastpath; i++)
		printf("%s%s", i == 0 ? ", for " : ", ", ip_prefix_format(&s->fastpath[i], text));
	puts(s->n_fastpath == 0 ? ", but for no prefix (settings fastpath.prefixes)" : "");
}

static json_t *make_vip(const struct store *state, uint32_t i, const struct vip_view *v)
{
	return json_pack("{s:o, s:s, s:I, s:I, s:I, s:I, s:f, s:f}", "vip", json_from_addr(&store_vip(state, i)->vip),
	                 "fastpath", switch_of(state, store_vip(state, i)), "direct_packets", (json_int_t)v->direct.packets,
	                 "mux_packets", (json_int_t)v->by_mux.packets, "direct_bytes", (json_int_t)v->direct.bytes,
	                 "mux_bytes", (json_int_t)v->by_mux.bytes, "percent_of_packets",
	                 share_of(v->direct.packets, v->by_mux.packets), "percent_of_bytes",
	                 share_of(v->direct.bytes, v->by_mux.bytes));
}

// One object for each VIP; none when memory is short.
static json_t *make_vips(const struct store *state, const struct node_list *nodes)
{
	struct vip_view *views = make_views(state, nodes);
	json_t *vips = json_array();
	for (uint32_t i = 0; views != NULL && i < state->vips.n; i++)
		json_array_append_new(vips, make_vip(state, i, &views[i]));
	memory_free(views);
	return vips;
}

void fastpath_show_text(const struct store *state, const struct node_list *nodes)
{
	json_t *vips = make_vips(state, nodes);
	json_t *vip;
	size_t k;
	print_prefixes(&state->settings);
	for (size_t i = 0; i < N_TOTALS; i++)
		printf("%10llu  %s\n", (unsigned long long)sum_of(nodes, totals[i].counter), totals[i].text);
	putchar('\n');
	json_array_foreach(vips, k, vip)
	{
		char share[16];
		(void)text_format(share, sizeof share, "%.1f%%", json_real_value(json_object_get(vip, "percent_of_bytes")));
		json_object_set_new(vip, "share", json_string(share));
	}
	table_print_rows("@VIP FASTPATH <DIRECT-PACKETS <MUX-PACKETS <DIRECT-BYTES <MUX-BYTES <SHARE", vips);
}

json_t *fastpath_show_json(const struct store *state, const struct node_list *nodes)
{
	const struct cluster_settings *s = &state->settings;
	char text[IP_PREFIX_TEXT_BYTES];
	json_t *prefixes = json_array();
	json_t *counters = json_object();
	for (uint32_t i = 0; i < s->n_fastpath; i++)
		json_array_append_new(prefixes, json_string(ip_prefix_format(&s->fastpath[i], text)));
	for (size_t i = 0; i < N_TOTALS; i++)
		json_object_set_new(counters, totals[i].counter, json_integer((json_int_t)sum_of(nodes, totals[i].counter)));
	return json_pack("{s:b, s:o, s:o, s:o}", "enabled", (int)s->fastpath_is_on, "prefixes", prefixes, "counters",
	                 counters, "vips", make_vips(state, nodes));
}
