#include "common/bpf/loader/filter_set.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <errno.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/random.h>

#include "common/bpf/cache/mux_layout.h"
#include "common/io/os/scoped.h"
#include "common/model/limits.h"
#include "common/bpf/loader/arena_chunks.h"
#include "common/bpf/loader/inspect.h"

enum {
	PREFIXES_MAX = 2 * LIMIT_VIPS, // an update may add before it removes
	FRAGMENTED_DATAGRAMS = 1024,
	OWN_CALLS = 1024,
	LRU_SPARE_PER_CPU = 128, // each CPU hoards so many free entries, and the kernel evicts rather than take them back
};

static const char *const filter_names[N_FILTERS] = { "ananta_ingress",   "ananta_egress", "ananta_send",
	                                                 "ananta_deliver",   "ananta_reply",  "ananta_other_in",
	                                                 "ananta_other_out", "ananta_from_vm" };
static const char *const proxy_names[] = { "ananta_proxy_in", "ananta_proxy_eg" };
static const char *const set_names[N_ADDRESS_SETS] = { "vips",           "addresses", "hidden",  "sources", "muxes",
	                                                   "adjacent_muxes", "networks",  "servers", "relayed" };

// ---- Loading ----

// Sets the size of a map, if the filters have it: each program has only some of the maps. A map without entries is not
// created.
static void resize_map(struct filter_set *s, const char *name, uint32_t n)
{
	struct bpf_map *map = bpf_object__find_map_by_name(s->object, name);
	if (map == nullptr)
		return;
	(void)bpf_map__set_max_entries(map, n);
	(void)bpf_map__set_autocreate(map, n != 0);
}

static uint32_t count_usage_lanes(const struct filter_set *s)
{
	return s->cache.n_cpus > 0 && s->cache.n_cpus < USAGE_LANES ? s->cache.n_cpus : USAGE_LANES;
}

static void size_cache(struct filter_set *s, const struct shared_settings *settings)
{
	const bool has_cache = settings->n_cache_sets != 0;
	resize_map(s, "cache_head", has_cache);
	resize_map(s, "cache_board", has_cache);
	resize_map(s, "cache_sets", settings->n_cache_sets);
	resize_map(s, "cache_cells", has_cache ? cache_count_first_slots(settings->n_cache_sets) : 0);
	resize_map(s, "cache_chunks", has_cache ? settings->n_cache_sets / CACHE_SETS_PER_CHUNK + 1 : 0);
	resize_map(s, "cache_pins", has_cache ? settings->n_pin_sets : 0);
	resize_map(s, "cache_budgets", has_cache);
	resize_map(s, "cache_cpus", has_cache ? s->cache.n_cpus : 0);
	resize_map(s, "usage_control", has_cache);
	resize_map(s, "usage_counts", has_cache ? count_usage_lanes(s) * USAGE_PORTS : 0);
}

static bool size_reply_tables(struct filter_set *s, struct shared_settings *settings, uint32_t max_flows,
                              uint32_t n_spare)
{
	if (bpf_object__find_map_by_name(s->object, "small_records") == nullptr)
		return true;
	s->replies = (struct reply_tables){ s->object, .n_spare = n_spare };
	if (!reply_tables_configure(&s->replies, settings, max_flows))
		return false;
	resize_map(s, "record_signs", record_count_signs(settings->n_large_blocks));
	resize_map(s, "small_records", RECORD_SMALL_BLOCKS);
	resize_map(s, "fragments", FRAGMENTED_DATAGRAMS + n_spare);
	return true;
}

static int configure_object(struct filter_set *s, struct shared_settings *settings, uint32_t max_flows)
{
	const int n_cpus = libbpf_num_possible_cpus();
	const uint32_t n_spare = LRU_SPARE_PER_CPU * (n_cpus > 0 ? (uint32_t)n_cpus + 1 : 1);
	s->cache.n_cpus = n_cpus > 0 ? (uint32_t)n_cpus : 0;
	for (int i = 0; i < N_ADDRESS_SETS; i++)
		resize_map(s, set_names[i], PREFIXES_MAX);
	resize_map(s, "overlaps", FILTER_OVERLAPS_MAX);
	resize_map(s, "mac_peers", MAC_PEER_SETS);
	resize_map(s, "mac_paths", MAC_PATH_SETS);
	resize_map(s, "own_calls", OWN_CALLS + n_spare);
	resize_map(s, "receivers", FRAGMENTED_DATAGRAMS + n_spare);
	struct bpf_program *xdp = bpf_object__find_program_by_name(s->object, "ananta_xdp");
	if (xdp != nullptr) {
		(void)bpf_program__set_autoload(xdp, settings->uses_xdp != 0);
		(void)bpf_program__set_flags(xdp, settings->xdp_flags);
	}
	size_cache(s, settings);
	if (!size_reply_tables(s, settings, max_flows, n_spare))
		return -errno;
	return bpf_map__set_initial_value(bpf_object__find_map_by_name(s->object, ".rodata.settings"), settings,
	                                  sizeof *settings);
}

static void *map_memory(const struct filter_set *s, const char *map, size_t n_bytes)
{
	const int fd = bpf_object__find_map_fd_by_name(s->object, map);
	void *memory = mmap(nullptr, n_bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	return memory != MAP_FAILED ? memory : nullptr;
}

// A time namespace shifts the program's clocks, but not those of the filters.
static void read_clock_offsets(uint64_t *monotonic_ns, uint64_t *boottime_ns)
{
	SCOPED_PTR(fclose) FILE *file = fopen("/proc/self/timens_offsets", "re");
	if (file == nullptr) // the kernel has no such namespaces
		return;
	long long s[2];
	unsigned long long ns[2];
	// NOLINTNEXTLINE(cert-err34-c): the kernel writes these numbers
	if (fscanf(file, "monotonic %lld %llu boottime %lld %llu", &s[0], &ns[0], &s[1], &ns[1]) == 4) {
		*monotonic_ns = (uint64_t)s[0] * 1000000000 + ns[0];
		*boottime_ns = (uint64_t)s[1] * 1000000000 + ns[1];
	}
}

static bool map_reply_tables(struct filter_set *s)
{
	uint64_t offset_ns = 0;
	if (s->replies.object == nullptr)
		return true;
	read_clock_offsets(&offset_ns, &(uint64_t){ 0 });
	s->cache.records = &s->replies.records;
	return reply_tables_map(&s->replies, offset_ns);
}

static bool map_mac_tables(struct filter_set *s)
{
	struct mac_tables *t = &s->macs;
	read_clock_offsets(&t->clock_offset_ns, &(uint64_t){ 0 });
	t->peers = map_memory(s, "mac_peers", MAC_PEER_SETS * sizeof *t->peers);
	if (bpf_object__find_map_by_name(s->object, "mac_paths") == nullptr)
		return t->peers != nullptr;
	t->paths = map_memory(s, "mac_paths", MAC_PATH_SETS * sizeof *t->paths);
	return t->peers != nullptr && t->paths != nullptr;
}

static bool map_mux_memory(struct filter_set *s)
{
	struct cache_memory *m = &s->cache;
	const struct bpf_map *budgets = bpf_object__find_map_by_name(s->object, "cache_budgets");
	if (budgets == nullptr)
		return true;
	m->cpus = map_memory(s, "cache_cpus", m->n_cpus * sizeof *m->cpus);
	m->n_budget_bytes = bpf_map__value_size(budgets);
	m->budgets = map_memory(s, "cache_budgets", m->n_budget_bytes);
	return m->cpus != nullptr && m->budgets != nullptr;
}

static bool map_usage(struct filter_set *s)
{
	struct usage_maps *m = &s->usage;
	if (bpf_object__find_map_by_name(s->object, "usage_control") == nullptr)
		return true;
	m->n_lanes = count_usage_lanes(s);
	m->control = map_memory(s, "usage_control", sizeof *m->control);
	m->counts = map_memory(s, "usage_counts", m->n_lanes * USAGE_PORTS * sizeof *m->counts);
	return m->control != nullptr && m->counts != nullptr;
}

static bool map_cache(struct filter_set *s, const struct shared_settings *settings)
{
	struct cache_memory *m = &s->cache;
	uint64_t seed;
	m->n_sets = settings->n_cache_sets;
	m->n_pin_sets = settings->n_pin_sets;
	if ((m->head = map_memory(s, "cache_head", sizeof *m->head)) == nullptr ||
	    (m->control = map_memory(s, "cache_board", sizeof *m->control)) == nullptr ||
	    (m->sets = map_memory(s, "cache_sets", m->n_sets * sizeof *m->sets)) == nullptr ||
	    !arena_chunks_map(s->object, m) ||
	    (m->n_pin_sets != 0 && (m->pins = map_memory(s, "cache_pins", m->n_pin_sets * sizeof *m->pins)) == nullptr) ||
	    getrandom(&seed, sizeof seed, 0) != sizeof seed)
		return false;
	m->head->seed = seed;
	read_clock_offsets(&m->control->monotonic_offset_ns, &m->control->boottime_offset_ns);
	return map_mux_memory(s) && map_usage(s);
}

// Loads one build of the filters, and maps its memory. Returns an errno.
static int load_object(struct filter_set *s, struct filter_build build, struct shared_settings settings,
                       uint32_t max_flows)
{
	LIBBPF_OPTS(bpf_object_open_opts, options, .object_name = "ananta");
	*s = (struct filter_set){ .object = bpf_object__open_mem(build.bytes, build.n_bytes, &options) };
	if (s->object != nullptr && configure_object(s, &settings, max_flows) == 0 && bpf_object__load(s->object) == 0 &&
	    map_reply_tables(s) && map_mac_tables(s) && (settings.n_cache_sets == 0 || map_cache(s, &settings)))
		return 0;
	const int cause = errno != 0 ? errno : EINVAL;
	filter_set_fini(s);
	return cause;
}

// Distributions add features to old kernels, so the verifier's answer chooses the build, and no version number does.
static int load_either_build(struct filter_set *s, const struct filter_builds *builds, struct shared_settings settings,
                             uint32_t max_flows)
{
	const libbpf_print_fn_t print = libbpf_set_print(nullptr); // the first refusal is no error
	int cause = load_object(s, builds->usual, settings, max_flows);
	libbpf_set_print(print);
	if (cause == 0)
		return 0;
	cause = load_object(s, builds->compat, settings, max_flows);
	s->is_compat = true;
	return cause;
}

// Gives up XDP, and then the flow cache, until the kernel accepts the rest.
static int load_most(struct filter_set *s, const struct filter_builds *builds, struct shared_settings settings,
                     uint32_t max_flows)
{
	int xdp_refusal = 0;
	int cache_refusal = 0;
	int cause = load_either_build(s, builds, settings, max_flows);
	if (cause != 0 && settings.uses_xdp) {
		xdp_refusal = cause;
		settings.uses_xdp = false;
		cause = load_either_build(s, builds, settings, max_flows);
	}
	if (cause != 0 && settings.n_cache_sets != 0) {
		cache_refusal = cause;
		settings.n_cache_sets = 0;
		cause = load_either_build(s, builds, settings, max_flows);
	}
	s->xdp_refusal = xdp_refusal;
	s->cache_refusal = cache_refusal;
	return cause;
}

int filter_set_init(struct filter_set *s, const struct filter_builds *builds, const struct shared_settings *settings,
                    uint32_t max_flows, struct error *err)
{
	const int cause = load_most(s, builds, *settings, max_flows);
	if (cause != 0)
		return error_set(err, ERR_IO,
		                 "the kernel refuses the filters, which need bpf() with the features of Linux 5.10, "
		                 "CAP_BPF, CAP_PERFMON, CAP_NET_ADMIN and, before Linux 5.11, `ulimit -l unlimited`: %s",
		                 strerror(cause));
	for (int i = 0; i < N_FILTERS; i++) {
		struct bpf_prog_info info;
		uint32_t n = sizeof info;
		const struct bpf_program *program = bpf_object__find_program_by_name(s->object, filter_names[i]);
		const int fd = program != nullptr ? bpf_program__fd(program) : -1;
		memset(&info, 0, sizeof info);
		s->filters[i].fd = fd >= 0 && bpf_obj_get_info_by_fd(fd, &info, &n) == 0 ? fd : -1;
		s->filters[i].id = info.id;
	}
	for (int i = 0; i < N_ADDRESS_SETS; i++)
		s->set_fds[i] = bpf_object__find_map_fd_by_name(s->object, set_names[i]);
	for (uint32_t i = FILTER_INGRESS; i <= FILTER_EGRESS; i++) {
		s->proxy_fds[i] = bpf_program__fd(bpf_object__find_program_by_name(s->object, proxy_names[i]));
		(void)bpf_map_update_elem(bpf_object__find_map_fd_by_name(s->object, "proxied"), &i, &s->filters[i].fd,
		                          BPF_ANY);
	}
	const struct bpf_program *xdp = bpf_object__find_program_by_name(s->object, "ananta_xdp");
	s->xdp_fd = xdp != nullptr ? bpf_program__fd(xdp) : -1;
	s->activity_fd = bpf_object__find_map_fd_by_name(s->object, "activity");
	return 0;
}

static void unmap_memory(void *memory, size_t n_bytes)
{
	if (memory != nullptr)
		munmap(memory, n_bytes);
}

void filter_set_fini(struct filter_set *s)
{
	const struct cache_memory *m = &s->cache;
	unmap_memory(m->head, sizeof *m->head);
	unmap_memory(m->control, sizeof *m->control);
	unmap_memory(m->sets, m->n_sets * sizeof *m->sets);
	arena_chunks_unmap(m);
	unmap_memory(m->pins, m->n_pin_sets * sizeof *m->pins);
	unmap_memory(m->budgets, m->n_budget_bytes);
	unmap_memory(m->cpus, m->n_cpus * sizeof *m->cpus);
	s->cache = (struct cache_memory){};
	unmap_memory(s->macs.peers, MAC_PEER_SETS * sizeof *s->macs.peers);
	unmap_memory(s->macs.paths, MAC_PATH_SETS * sizeof *s->macs.paths);
	s->macs = (struct mac_tables){};
	unmap_memory(s->usage.control, sizeof *s->usage.control);
	unmap_memory((void *)s->usage.counts, s->usage.n_lanes * USAGE_PORTS * sizeof *s->usage.counts);
	s->usage = (struct usage_maps){};
	reply_tables_fini(&s->replies);
	bpf_object__close(s->object);
	s->object = nullptr;
}

// ---- Maps ----

static bool write_summary(const struct filter_set *s)
{
	const int fd = bpf_object__find_map_fd_by_name(s->object, "summary");
	return bpf_map_update_elem(fd, &(uint32_t){ 0 }, &s->summary, BPF_ANY) == 0;
}

bool filter_set_note_filled(struct filter_set *s, enum shared_optional_map map)
{
	static const char *const names[SHARED_OPTIONAL_MAPS] = { "addresses", "sources", "networks", "routes", "overlaps" };
	struct shared_prefix first; // no key is longer
	if (s->object == nullptr) // the filters of another process, whose sets only shrink
		return true;
	const int fd = bpf_object__find_map_fd_by_name(s->object, names[map]);
	s->summary.is_filled[map] = bpf_map_get_next_key(fd, nullptr, &first) != -ENOENT;
	return write_summary(s);
}

void filter_set_put_second_pass(struct filter_set *s, enum shared_second_pass packets)
{
	if (s->summary.second_pass == packets)
		return;
	s->summary.second_pass = packets;
	(void)write_summary(s); // an array refuses no update
}

void filter_set_put_precedes_agent(struct filter_set *s, bool precedes_agent)
{
	if (s->summary.precedes_agent == precedes_agent)
		return;
	s->summary.precedes_agent = precedes_agent;
	(void)write_summary(s); // an array refuses no update
}

void filter_set_renew_hops(struct filter_set *s)
{
	s->summary.hop_generation++;
	(void)write_summary(s); // cached next hops also expire by themselves
}

static bool note_set_change(struct filter_set *s, enum address_set_id set)
{
	const bool is_of_muxes = set == ADDRESS_SET_MUXES || set == ADDRESS_SET_ADJACENT_MUXES;
	if (is_of_muxes || set == ADDRESS_SET_NETWORKS)
		s->summary.mux_generation++;
	if (is_of_muxes)
		return s->object == nullptr || write_summary(s);
	if (set == ADDRESS_SET_ADDRESSES)
		return filter_set_note_filled(s, SHARED_ADDRESSES);
	if (set == ADDRESS_SET_SOURCES)
		return filter_set_note_filled(s, SHARED_SOURCES);
	if (set == ADDRESS_SET_NETWORKS)
		return filter_set_note_filled(s, SHARED_NETWORKS);
	return true;
}

bool filter_set_put(struct filter_set *s, enum address_set_id set, const struct ip_addr *addr, uint32_t bits)
{
	const int fd = s->set_fds[set];
	const struct shared_prefix wanted = { bits, shared_addr_of(addr) };
	struct shared_prefix old = {};
	if (bpf_map_lookup_elem(fd, &(struct shared_prefix){ 128, wanted.addr }, &old) != 0 ||
	    memcmp(&old.addr, &wanted.addr, sizeof old.addr) != 0)
		old.bits = 0;
	if (old.bits == bits)
		return true;
	if (bits != 0 && bpf_map_update_elem(fd, &wanted, &wanted, BPF_ANY) != 0)
		return false;
	if (old.bits != 0 && bpf_map_delete_elem(fd, &old) != 0)
		return false;
	return note_set_change(s, set);
}

// The walk steps past a key before it deletes that key, since a key that is gone would restart the walk.
bool filter_set_prune(struct filter_set *s, enum address_set_id set, filter_set_wanted_fn wanted, const void *user)
{
	const int fd = s->set_fds[set];
	struct shared_prefix next;
	int code = bpf_map_get_next_key(fd, nullptr, &next);
	while (code == 0) {
		const struct shared_prefix key = next;
		struct ip_addr addr;
		memcpy(addr.bytes, &key.addr, sizeof addr.bytes);
		code = bpf_map_get_next_key(fd, &key, &next);
		if (wanted(&addr, user) != key.bits && bpf_map_delete_elem(fd, &key) != 0)
			return false;
	}
	return code == -ENOENT && note_set_change(s, set);
}

bool filter_set_put_overlap(struct filter_set *s, const struct ip_addr *addr, const struct vip_config *vip,
                            const struct takeover *takeovers)
{
	const int fd = bpf_object__find_map_fd_by_name(s->object, "overlaps");
	if (vip == nullptr)
		return bpf_map_delete_elem(fd, addr->bytes) == 0 && filter_set_note_filled(s, SHARED_OVERLAPS);
	struct shared_service service = { .first_spare_port = SHARED_NO_PORT, .n_endpoints = vip->n_endpoints };
	if (vip_config_has_vm(vip))
		service.first_spare_port = 0;
	else if (vip->n_snat_dips > 0)
		service.first_spare_port = vip->snat.first_port;
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		const uint8_t protocol = e->protocol == IP_PROTO_ANY ? SHARED_OTHER_PROTOCOLS : e->protocol;
		service.endpoints[i] =
			(struct shared_endpoint){ protocol, SHARED_PASS_NOTHING, e->port, endpoint_last_port(e) };
		if (takeovers[i].state != TAKEOVER_DONE)
			service.endpoints[i].pass = takeovers[i].has_served ? SHARED_PASS_NEW : SHARED_PASS_ALL;
	}
	return bpf_map_update_elem(fd, addr->bytes, &service, BPF_ANY) == 0 && filter_set_note_filled(s, SHARED_OVERLAPS);
}

static uint32_t wants_none(const struct ip_addr *addr, const void *user)
{
	return 0;
}

bool filter_set_clear_addresses_of(uint32_t program_id)
{
	struct filter_set other = {};
	for (enum address_set_id set = 0; set < N_ADDRESS_SETS; set++) {
		SCOPED_FD const int fd = inspect_open_map(program_id, set_names[set]);
		if (fd < 0) // each filter uses only some of the sets
			continue;
		other.set_fds[set] = fd;
		if (!filter_set_prune(&other, set, wants_none, nullptr))
			return false;
	}
	SCOPED_FD const int head_fd = inspect_open_map(program_id, "cache_head");
	if (head_fd < 0)
		return true;
	return bpf_map_update_elem(head_fd, &(uint32_t){ 0 }, &(struct cache_head){}, BPF_ANY) == 0;
}

struct shared_impostors filter_set_read_impostors(const struct filter_set *s)
{
	struct shared_impostors seen = {};
	(void)bpf_map_lookup_elem(bpf_object__find_map_fd_by_name(s->object, "impostors"), &(uint32_t){ 0 }, &seen);
	return seen;
}
