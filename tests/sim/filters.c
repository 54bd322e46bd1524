#include "tests/sim/filters.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/bpf/loader/address_sets.h"
#include "hostagent/io/loader/steered.h"

#define CACHE_ENTRIES 4096 // fewer than the default, since one process has the caches of all servers
#define MAX_FLOWS 1000000
#define TICKS_PER_EMPTYING 50 // on average

// ---- Loading ----

static uint32_t find_socket(void *user, const struct shared_tuple *flow)
{
	const struct filters *f = user;
	if (f->sim->options.has_vms)
		return 0;
	const uint32_t connection = connection_of(flow->remote.words[3], flow->remote_port);
	if (flow->protocol != IP_PROTO_TCP || connection >= f->sim->n_begun)
		return 0;
	if (flow->local.words[3] != f->sim->hosts[f->server].address) // no server has a VIP's address
		return 0;
	const uint32_t half = half_find(f->sim, connection, f->server);
	if (half == NONE)
		return BPF_TCP_LISTEN;
	if (f->sim->halves[half].tcp.state == TCP_DONE)
		return BPF_TCP_TIME_WAIT;
	return f->sim->halves[half].tcp.state == TCP_SYN_RCVD ? BPF_TCP_NEW_SYN_RECV : BPF_TCP_ESTABLISHED;
}

static struct shared_settings make_settings(const struct sim *s, uint32_t server, enum native_role role)
{
	const struct ip_addr own = sim_addr(s, s->hosts[server].address);
	struct shared_settings settings = { .uplink = LINK_UPLINK, .own = { shared_addr_of(&own), shared_addr_of(&own) } };
	const struct mac mac = sim_host_mac(s, server);
	memcpy(settings.mac, &mac, sizeof settings.mac);
	if (s->options.filters != FILTERS_OFF)
		settings.n_cache_sets = CACHE_ENTRIES / CACHE_WAYS;
	if (role == NATIVE_MUX) {
		settings.port_peer = LINK_MUX;
		settings.n_pin_sets = (s->options.max_pins + CACHE_PIN_WAYS - 1) / CACHE_PIN_WAYS;
	} else {
		settings.port_peer = LINK_AGENT;
		settings.machine_peer = LINK_SELF;
	}
	return settings;
}

// Every other machine routes by source, so that cached replies leave in both of their ways.
static void describe_machine(struct filters *f)
{
	const int fd = bpf_object__find_map_fd_by_name(f->steering.object, "ignores_source");
	CHECK(bpf_map_update_elem(fd, &(uint32_t){ 0 }, &(uint32_t){ f->server % 2 }, BPF_ANY) == 0);
}

struct filters *filters_load(struct sim *s, uint32_t server, enum native_role role)
{
	const struct shared_settings settings = make_settings(s, server, role);
	struct filters *f = memory_copy(&(struct filters){ .role = role, .sim = s, .server = server }, sizeof *f);
	CHECK(f != NULL);
	f->machine = (struct native_machine){ .random = random_next(&s->kernels), .find_socket = find_socket, .user = f };
	f->machine.now_ns = s->now_us * 1000;
	f->programs = native_load(&f->steering, role, &settings, MAX_FLOWS, &f->machine);
	if (role == NATIVE_AGENT)
		describe_machine(f);
	return f;
}

void filters_free(struct filters *f)
{
	if (f == NULL)
		return;
	filter_set_fini(&f->steering);
	native_free(f->programs);
	memory_free(f);
}

const struct cache_memory *filters_cache(const struct filters *f)
{
	return f != NULL && f->steering.cache.n_sets != 0 ? &f->steering.cache : NULL;
}

int filters_run(struct filters *f, enum filter_id filter, struct native_frame *frame)
{
	f->machine.now_ns = f->sim->now_us * 1000;
	return native_run(f->programs, filter, frame);
}

// ---- Maps ----

void filters_follow_store(struct filters *f, const struct store *store)
{
	const enum node_role role = f->role == NATIVE_MUX ? ROLE_MUX : ROLE_AGENT;
	CHECK(address_sets_prune_vips(&f->steering, role, store));
	for (uint32_t i = 0; i < store->vips.n; i++)
		CHECK(address_sets_follow_vip(&f->steering, role, store, &store_vip(store, i)->vip));
	if (role == ROLE_AGENT)
		CHECK(address_sets_follow_muxes(&f->steering, store));
	const bool is_ip6 = f->sim->options.is_ip6;
	const struct ip_prefix segment = { is_ip6 ? (struct ip_addr){} : ip_addr_from_v4(0), 0 };
	if (f->server % 4 != 3) // as it has registered
		mac_peers_follow(&f->steering.macs, store,
		                 (const struct ip_prefix *[]){ is_ip6 ? nullptr : &segment, is_ip6 ? &segment : nullptr });
}

static void fetch_reports(struct filters *f, struct filters *earlier, uint16_t format, uint16_t traits)
{
	for (uint32_t i = 0;; i++) {
		struct cache_request q = {
			.ether_type = be16_from(CACHE_REQUEST_TYPE), .format = format, .index = i, .report.traits = traits
		};
		struct native_frame frame = { .skb.len = sizeof q, .data = (uint8_t *)&q, .capacity = sizeof q };
		(void)filters_run(earlier, FILTER_SEND, &frame);
		CHECK(frame.target.ifindex == LINK_AGENT);
		if (q.format == 0)
			return;
		if (format == CACHE_RECORD_FORMAT)
			reply_tables_restore_record(&f->steering.replies, &q.report);
		else
			reply_tables_restore_report(&f->steering.replies, &q.report);
		f->sim->stats.reports_fetched++;
	}
}

static void restore_flows(struct filters *f, const struct flow_table *flows)
{
	const struct sim *s = f->sim;
	const struct node_config node = { .address.addr = sim_addr(s, s->hosts[f->server].address) };
	struct tcp_sockets sockets = { 0 };
	for (uint32_t i = 0; i < s->n_halves; i++) {
		const struct half *h = &s->halves[i];
		const bool is_unacknowledged = h->tcp.state == TCP_SYN_RCVD || h->tcp.wants_fin;
		if (!h->is_used || h->tcp.state == TCP_DONE || h->vm != f->server || !is_unacknowledged)
			continue;
		sockets.items = memory_grow(sockets.items, sockets.n, &sockets.capacity, sizeof *sockets.items);
		CHECK(sockets.items != NULL);
		sockets.items[sockets.n++] =
			(struct tcp_socket){ node.address.addr, sim_addr(s, h->peer), be16_from(VM_TCP_PORT), h->peer_port };
	}
	steered_restore_flows_with(&f->steering, &node, flows, &sockets);
	memory_free(sockets.items);
}

void filters_inherit(struct filters *f, const struct flow_table *flows, struct filters *earlier)
{
	if (!f->sim->options.has_vms && !sim_is_sabotaged(f->sim, "no-restore"))
		restore_flows(f, flows);
	if (earlier == NULL || sim_is_sabotaged(f->sim, "no-fetch"))
		return;
	fetch_reports(f, earlier, CACHE_REPORT_FORMAT, CACHE_OF_VM);
	if (flows->n_flows == 0)
		fetch_reports(f, earlier, CACHE_RECORD_FORMAT, CACHE_ESTABLISHED);
}

void filters_empty_by_chance(struct filters *f, struct flow_cache *cache)
{
	struct sim *s = f->sim;
	const struct cache_memory *memory = &f->steering.cache;
	if (s->options.filters != FILTERS_EMPTIED || random_below(&s->kernels, TICKS_PER_EMPTYING) != 0)
		return;
	s->stats.entries_emptied += flow_cache_totals(cache)->n_open;
	for (const struct cache_set *set = memory->sets; set < memory->sets + memory->n_sets; set++)
		for (uint32_t way = 0; way < CACHE_WAYS; way++)
			if (set->tags[way] >= CACHE_FIRST_TAG)
				flow_cache_close(cache, &set->entries[way].key);
}
