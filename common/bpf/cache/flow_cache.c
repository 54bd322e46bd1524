#include "common/bpf/cache/flow_cache.h"

#include <string.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/bpf/cache/counters.h"
#include "common/packet/parse.h"

enum {
	HEAT_SLOTS = 65536,
	RIVAL_ODDS = 8, // one in so many packets of other flows takes a slot that is warming up
	REFUSED_PACKETS = 56, // the extra packets that a refused flow must send before its next dry run
	CLOSED_SWEEPS = 2, // the sweeps until a closed entry is freed, since a filter may still be reading it
	COUNT_BATCH = 32,
	IDLE_SWEEPS = CACHE_IDLE_US / CACHE_SWEEP_US,
	ADDRESS_IDLE_SWEEPS = CACHE_ADDRESS_IDLE_US / CACHE_SWEEP_US,
};

// The state of an entry that only the worker needs.
struct note {
	struct cache_counters counted;
	uint32_t counters; // as in the entry, which a sweep then need not read
	uint32_t n_packets; // the packets that the filters have counted since the last sweep
	struct cache_cookie cookie;
	bool is_rated; // n_packets has been read. A copy that the running sweep has made only seems to be quiet
	bool is_closed;
	bool is_volatile;
	bool outlasts_silence;
	bool is_of_address;
	bool has_packets; // the worker has seen packets since the last sweep
	uint16_t n_quiet_sweeps; // since the last packet, or since it was closed
	uint16_t owner;
};

// Counts the packets that one flow with this hash has sent without an entry.
struct heat {
	uint8_t tag;
	int8_t n;
	uint8_t refusal; // the enum punt_reason of the flow's last dry run
};

// An entry's place is its set times CACHE_WAYS, plus its way.
#define NO_PLACE UINT32_MAX

struct flow_cache {
	struct cache_memory memory;
	struct cache_program program;
	struct cache_totals totals;
	const struct capture_filter *capture;
	struct mono_time now;
	struct mono_time swept;
	uint64_t n_rivals;
	uint64_t punt_list_digest;
	bool has_punt_list_changed; // the punt list has changed since the last review
	uint32_t version; // the last version that an entry was given
	uint32_t n_punt_seqs;
	struct punt_seq punt_seqs[CACHE_PUNT_SEQS_MAX];
	uint32_t n_owned[CACHE_OWNERS];
	struct heat heat[HEAT_SLOTS];
	struct cache_arena arena;
	struct counters counters;
	uint64_t n_packets; // the packets of all entries since the last sweep
	struct note *notes; // by place
	uint64_t used[]; // a bit for each place that is not free, so that a sweep touches only those
};

struct flow_cache *flow_cache_create(const struct cache_memory *memory, const struct cache_program *program)
{
	const size_t n_places = (size_t)memory->n_sets * CACHE_WAYS;
	struct flow_cache *c = memory_array(1, sizeof *c + (n_places / 64 + 1) * sizeof *c->used);
	if (c == nullptr)
		return nullptr;
	c->notes = memory_array(n_places, sizeof *c->notes);
	const uint32_t max_slots = memory->n_slots + memory->max_chunks * ARENA_SLOTS_PER_CHUNK;
	if (c->notes == nullptr || !cache_arena_init(&c->arena, memory->arena, memory->n_slots, max_slots)) {
		flow_cache_destroy(c);
		return nullptr;
	}
	c->memory = *memory;
	c->program = *program;
	c->counters = (struct counters){ .arena = &c->arena, .n_cpus = memory->n_cpus };
	c->memory.control->is_listening = true;
	return c;
}

void flow_cache_destroy(struct flow_cache *c)
{
	if (c == nullptr)
		return;
	cache_arena_fini(&c->arena);
	memory_free(c->notes);
	memory_free(c);
}

const struct cache_totals *flow_cache_totals(const struct flow_cache *c)
{
	return &c->totals;
}

struct cache_control *flow_cache_control_block(const struct flow_cache *c)
{
	return c->memory.control;
}

// ---- Keys and places ----

static bool is_of_port(const struct cache_key *key)
{
	return key->action == CACHE_WRAP || key->action == CACHE_SERVE;
}

// Builds the cache key of a frame, and returns false if it has none. Port 0 has no key, since Fastpath's messages use
// it. An IPv6 packet with mapped addresses must not pass for an IPv4 packet.
static bool key_of(const uint8_t *frame, const struct capture_headers *h, enum cache_action action,
                   struct cache_key *ret_key)
{
	if (h->n != 1 && !(h->n == 2 && action == CACHE_UNWRAP))
		return false;
	const struct capture_ends *e = &h->ends[h->n - 1];
	*ret_key = (struct cache_key){ .ports = e->src_port | (uint32_t)e->dst_port << 16,
		                           .protocol = e->protocol,
		                           .action = (uint16_t)action };
	memcpy(ret_key->src, e->src, sizeof ret_key->src);
	memcpy(ret_key->dst, e->dst, sizeof ret_key->dst);
	const bool is_ip6 = frame_ether_type(frame) == be16_from(ETHER_IP6);
	return e->src_port != 0 && e->dst_port != 0 && !e->is_quoted && cache_addr_is_ip6(ret_key->dst) == is_ip6;
}

static uint16_t *tag_at(const struct flow_cache *c, uint32_t place)
{
	return &c->memory.sets[place / CACHE_WAYS].tags[place % CACHE_WAYS];
}

static struct cache_entry *entry_at(const struct flow_cache *c, uint32_t place)
{
	return &c->memory.sets[place / CACHE_WAYS].entries[place % CACHE_WAYS];
}

static uint64_t hash_of(const struct flow_cache *c, const struct cache_key *key)
{
	return cache_hash(key, c->memory.head->seed);
}

// Returns the place of the open entry with this key, or a free place if `key` is NULL. Returns NO_PLACE if there is
// none.
static uint32_t find_place(const struct flow_cache *c, uint64_t hash, const struct cache_key *key)
{
	const uint16_t tag = key != nullptr ? cache_tag_of(hash) : CACHE_FREE;
	for (uint32_t probe = 0; probe < CACHE_PROBES; probe++) {
		const uint32_t set = cache_probed_set_of(hash, probe, c->memory.n_sets);
		for (uint32_t i = 0; i < CACHE_WAYS; i++) {
			const uint32_t place = set * CACHE_WAYS + (cache_way_of(hash) + i) % CACHE_WAYS;
			if (*tag_at(c, place) == tag && (key == nullptr || cache_key_equal(&entry_at(c, place)->key, key)))
				return place;
		}
		if (key != nullptr && c->memory.sets[set].n_passed == 0)
			break;
	}
	return NO_PLACE;
}

// Returns the place of the entry that the filters use for this key.
static uint32_t find_covering(const struct flow_cache *c, uint64_t hash, const struct cache_key *key)
{
	const uint32_t place = find_place(c, hash, key);
	if (place != NO_PLACE || key->action != CACHE_WRAP)
		return place;
	const struct cache_key of_range = cache_range_key(key);
	return find_place(c, hash_of(c, &of_range), &of_range);
}

static void count_in_passed_sets(const struct flow_cache *c, uint32_t place, int change)
{
	const uint64_t hash = hash_of(c, &entry_at(c, place)->key);
	for (uint32_t probe = 0; probe < CACHE_PROBES; probe++) {
		const uint32_t set = cache_probed_set_of(hash, probe, c->memory.n_sets);
		if (set == place / CACHE_WAYS)
			return;
		c->memory.sets[set].n_passed += (uint32_t)change;
	}
}

// Returns the first place from `place` on that is not free.
static uint32_t next_used(const struct flow_cache *c, uint32_t place)
{
	for (; place < c->memory.n_sets * CACHE_WAYS; place += 64 - place % 64) {
		const uint64_t bits = c->used[place / 64] >> place % 64;
		if (bits != 0)
			return place + (uint32_t)__builtin_ctzll(bits);
	}
	return NO_PLACE;
}

const struct cache_entry *flow_cache_find(const struct flow_cache *c, const struct cache_key *key)
{
	const uint32_t place = find_covering(c, hash_of(c, key), key);
	return place != NO_PLACE ? entry_at(c, place) : nullptr;
}

bool flow_cache_has_carried(const struct flow_cache *c, const struct cache_key *key, uint32_t us)
{
	const uint32_t place = find_place(c, hash_of(c, key), key);
	return place != NO_PLACE && c->notes[place].n_quiet_sweeps < us / CACHE_SWEEP_US;
}

uint64_t flow_cache_permit(const struct flow_cache *c, const struct cache_entry *e)
{
	return cache_permit(find_place(c, hash_of(c, &e->key), &e->key), e->version);
}

// ---- Dry runs ----

static uint32_t find_conditions(const struct flow_cache *c, const struct cache_key *key, const uint64_t addr[2],
                                uint32_t ports)
{
	struct capture_headers h = { .n = 2 };
	for (uint32_t i = 0; i < h.n; i++) {
		const uint32_t both = i == 0 ? key->ports : ports;
		h.ends[i] = (struct capture_ends){ .src_port = (be16)both,
			                               .dst_port = (be16)(both >> 16),
			                               .protocol = (uint8_t)key->protocol,
			                               .has_ports = true };
		memcpy(h.ends[i].src, key->src, sizeof key->src);
		memcpy(h.ends[i].dst, i == 0 ? key->dst : addr, sizeof key->dst);
	}
	return capture_filter_find(c->capture, &h);
}

// Returns true if the capture matches all packets of the entry. If a match depends on the client, that client is on the
// punt list.
static bool is_captured(const struct flow_cache *c, const struct cache_entry *e)
{
	uint32_t found = find_conditions(c, &e->key, e->addr, e->ports);
	for (uint32_t i = 0; e->table != 0 && i < c->arena.items[e->table].table.n_dips; i++) {
		const struct cache_dip dip = cache_arena_get_dip(&c->arena, e->table, i);
		found |= find_conditions(c, &e->key, dip.tunnel_dst, e->ports);
	}
	if (cache_key_is_range(&e->key) && (uint8_t)c->capture->port == (uint8_t)(e->key.ports >> 16))
		found |= c->capture->conditions & CAPTURE_PORT;
	if (cache_key_is_address(&e->key))
		found |= c->capture->conditions & CAPTURE_PORT;
	if (e->key.action == CACHE_UNWRAP || e->key.action == CACHE_SERVE) // the tunnel names the DIP
		found |= c->capture->conditions & CAPTURE_DIP;
	return found == c->capture->conditions;
}

// Adds any new chunks to the arena, and asks for another one if slots are short. Returns true if it awaits a chunk.
static bool await_arena_chunks(struct flow_cache *c)
{
	struct cache_growth *g = &c->memory.control->growth;
	const uint32_t n_chunks = __atomic_load_n(&g->n_chunks, __ATOMIC_ACQUIRE);
	cache_arena_grow(&c->arena, c->memory.n_slots + n_chunks * ARENA_SLOTS_PER_CHUNK);
	if (!cache_arena_is_low(&c->arena) || n_chunks == c->memory.max_chunks)
		return false;
	__atomic_store_n(&g->n_wanted, n_chunks + 1, __ATOMIC_RELAXED);
	return !__atomic_load_n(&g->has_failed, __ATOMIC_RELAXED);
}

static enum punt_reason do_dry_run(struct flow_cache *c, struct cache_dry_run *t)
{
	(void)await_arena_chunks(c);
	t->arena = &c->arena;
	const enum punt_reason refusal = c->program.decide(c->program.user, t);
	if (refusal == PUNT_NONE && c->capture != nullptr && is_captured(c, &t->entry))
		return PUNT_CAPTURE;
	return refusal;
}

static uint32_t heat_slot_of(uint64_t hash)
{
	return (hash >> 32) % HEAT_SLOTS;
}

static uint8_t heat_tag_of(uint64_t hash)
{
	return (uint8_t)(hash >> 24);
}

static void prepare_dry_runs(struct flow_cache *c)
{
	struct punt_list punt_lists[2];
	punt_list_init(punt_lists, c->capture);
	c->program.prepare(c->program.user, c->memory.control, punt_lists);
	punt_list_publish(c->memory.control, punt_lists);
	const uint64_t digest = hash_bytes(punt_lists, sizeof punt_lists, 0);
	c->has_punt_list_changed |= c->totals.n_used != 0 && digest != c->punt_list_digest;
	c->punt_list_digest = digest;
}

// ---- The life of an entry ----

// An empty cache has no sweeps, so it expires at once. The filters would otherwise take the worker for absent.
static void renew_deadline(const struct flow_cache *c)
{
	const uint64_t until_ns = (c->now.us + CACHE_DEADLINE_US) * 1000 - c->memory.control->monotonic_offset_ns;
	__atomic_store_n(&c->memory.head->until_ns, c->totals.n_used != 0 ? until_ns : 0, __ATOMIC_RELAXED);
}

static uint16_t owner_of(const struct flow_cache *c, const uint64_t vip[2])
{
	return (uint16_t)((cache_mix(cache_mix(c->memory.head->seed, vip[0]), vip[1]) >> 32) % CACHE_OWNERS);
}

static void count_in_lane(struct flow_cache *c, const struct cache_key *key, int change)
{
	uint16_t *n = &c->memory.control->lanes[cache_lane_of(hash_of(c, key))].n_entries;
	if (is_of_port(key))
		return;
	__atomic_store_n(n, (uint16_t)(*n + change), __ATOMIC_RELAXED);
	c->totals.n_of_flows += (uint32_t)change;
}

static void for_each_block(struct flow_cache *c, const struct cache_entry *e,
                           void (*callback)(struct cache_arena *, uint32_t))
{
	callback(&c->arena, e->table);
	callback(&c->arena, e->list);
	if (e->key.action != CACHE_WRAP)
		return;
	callback(&c->arena, e->earlier_table);
	callback(&c->arena, e->limits);
}

// A VIP gets another entry only while it has fewer than are free, so a flood always leaves room for the other VIPs.
static bool open_entry(struct flow_cache *c, const struct cache_dry_run *t, bool is_per_cpu)
{
	const uint64_t hash = hash_of(c, &t->entry.key);
	const uint64_t *vip = t->entry.key.action == CACHE_REPLY ? t->entry.addr : t->entry.key.dst;
	const uint16_t owner = t->cookie.vip != 0 ? t->cookie.vip % CACHE_OWNERS : owner_of(c, vip);
	const uint32_t place = find_place(c, hash, nullptr);
	if (place == NO_PLACE || c->n_owned[owner] >= c->memory.n_sets * CACHE_WAYS - c->totals.n_used)
		return false;
	const uint32_t counters = t->wants_counters ? counters_allocate(&c->counters, is_per_cpu) : 0;
	if (t->wants_counters && counters == 0)
		return false;
	*entry_at(c, place) = t->entry;
	entry_at(c, place)->version = ++c->version;
	entry_at(c, place)->counters = counters;
	for_each_block(c, &t->entry, cache_arena_hold);
	c->notes[place] =
		(struct note){ .counters = counters, .cookie = t->cookie, .is_volatile = t->is_volatile, .owner = owner };
	c->notes[place].outlasts_silence = t->outlasts_silence;
	c->notes[place].is_of_address = cache_key_is_address(&t->entry.key);
	c->used[place / 64] |= 1ull << place % 64;
	c->n_owned[owner]++;
	c->totals.n_used++;
	c->totals.n_open++;
	count_in_lane(c, &t->entry.key, 1);
	count_in_passed_sets(c, place, 1);
	c->memory.sets[place / CACHE_WAYS].checks[place % CACHE_WAYS] = cache_check_of(hash);
	renew_deadline(c);
	__atomic_store_n(tag_at(c, place), cache_tag_of(hash), __ATOMIC_RELEASE);
	return true;
}

static struct cache_counters read_counts(const struct flow_cache *c, uint32_t place)
{
	if (c->notes[place].counters != 0)
		return counters_read(&c->counters, c->notes[place].counters);
	return (struct cache_counters){ .counts = *(const volatile struct cache_counts *)&entry_at(c, place)->counts };
}

// Reports an entry's new packets to the program.
static void count_traffic(struct flow_cache *c, uint32_t place)
{
	struct note *n = &c->notes[place];
	const struct cache_counters now = read_counts(c, place);
	if (memcmp(&now, &n->counted, sizeof now) == 0)
		return;
	const struct cache_counters added = counters_subtract(now, &n->counted);
	const uint64_t n_packets = counters_offered(&added);
	n->counted = now;
	n->n_packets += (uint32_t)n_packets;
	c->n_packets += n_packets;
	const struct cache_traffic traffic = { .key = &entry_at(c, place)->key,
		                                   .cookie = n->cookie,
		                                   .counts = added.counts,
		                                   .of_limits = added.of_limits,
		                                   .n_offered = n_packets,
		                                   .is_open = !n->is_closed };
	c->program.count(c->program.user, &traffic);
}

static void close_entry(struct flow_cache *c, uint32_t place)
{
	__atomic_store_n(tag_at(c, place), CACHE_CLOSED, __ATOMIC_SEQ_CST);
	c->totals.n_open--;
	counters_retire(&c->counters, c->notes[place].counters);
	count_in_lane(c, &entry_at(c, place)->key, -1);
	count_in_passed_sets(c, place, -1);
	c->notes[place].is_closed = true;
	c->notes[place].n_quiet_sweeps = 0;
	count_traffic(c, place);
}

void flow_cache_close(struct flow_cache *c, const struct cache_key *key)
{
	const uint32_t place = find_place(c, hash_of(c, key), key);
	if (place != NO_PLACE)
		close_entry(c, place);
}

static void free_entry(struct flow_cache *c, uint32_t place)
{
	counters_free(&c->counters, c->notes[place].counters);
	for_each_block(c, entry_at(c, place), cache_arena_release);
	*tag_at(c, place) = CACHE_FREE;
	c->used[place / 64] &= ~(1ull << place % 64);
	c->n_owned[c->notes[place].owner]--;
	c->totals.n_used--;
}

// Shared counters take less room, and a sweep moves them once the entry is busy.
static bool open_with_any_counters(struct flow_cache *c, const struct cache_dry_run *t)
{
	if (t->wants_counters && counters_want_per_cpu(&c->counters, 0, 0) && open_entry(c, t, true))
		return true;
	return open_entry(c, t, false);
}

// Opens the entry that a dry run has yielded, or remembers why there is none, and when to try again.
static void conclude_dry_run(struct flow_cache *c, const struct cache_dry_run *t, enum punt_reason refusal)
{
	const uint64_t hash = hash_of(c, &t->entry.key);
	struct heat *heat = &c->heat[heat_slot_of(hash)];
	if (refusal == PUNT_NONE && !open_with_any_counters(c, t))
		refusal = PUNT_CACHE_FULL;
	const bool lacks_room = refusal == PUNT_CACHE_FULL || t->lacks_slots;
	if (await_arena_chunks(c) && lacks_room) {
		*heat = (struct heat){ .tag = heat_tag_of(hash), .n = CACHE_HOT_PACKETS - 1 };
		return;
	}
	c->totals.n_without_room += lacks_room;
	*heat = (struct heat){ .tag = heat_tag_of(hash), .refusal = (uint8_t)refusal };
	const bool is_lasting = refusal != PUNT_NONE && refusal != PUNT_FLOW_STATE;
	if (is_lasting && t->before == nullptr)
		heat->n = -REFUSED_PACKETS;
}

// A mux's port gets an entry of its own only if its range cannot have one.
static void try_new_key(struct flow_cache *c, const struct cache_key *key)
{
	struct cache_dry_run dry_run = { .entry.key = cache_range_key(key) };
	if (key->action == CACHE_WRAP && do_dry_run(c, &dry_run) == PUNT_NONE && open_with_any_counters(c, &dry_run))
		return;
	dry_run = (struct cache_dry_run){ .entry.key = *key };
	conclude_dry_run(c, &dry_run, do_dry_run(c, &dry_run));
}

static void revalidate_entry(struct flow_cache *c, uint32_t place)
{
	const struct cache_entry *e = entry_at(c, place);
	struct cache_dry_run dry_run = { .entry = { .key = e->key, .counters = e->counters }, .before = e };
	const enum punt_reason refusal = do_dry_run(c, &dry_run);
	if (refusal == PUNT_NONE && memcmp(&dry_run.entry, e, offsetof(struct cache_entry, version)) == 0) {
		c->notes[place].cookie = dry_run.cookie;
		c->notes[place].is_volatile = dry_run.is_volatile;
		return;
	}
	conclude_dry_run(c, &dry_run, refusal); // first, so that the filters always find an entry
	close_entry(c, place);
}

// An entry never changes, so a copy with the other kind of counters replaces it.
static void move_counters(struct flow_cache *c, uint32_t place, uint32_t n_packets)
{
	const struct note *n = &c->notes[place];
	const bool is_per_cpu = counters_want_per_cpu(&c->counters, n->counters, n_packets);
	if (is_per_cpu == ((n->counters & CACHE_PER_CPU) != 0))
		return;
	const struct cache_dry_run copy = {
		.entry = *entry_at(c, place), .cookie = n->cookie, .is_volatile = n->is_volatile, .wants_counters = true
	};
	if (open_entry(c, &copy, is_per_cpu))
		close_entry(c, place);
}

// ---- Frames ----

// Keeps a punt sequence number until its frame has left. A number that finds no room is lost. The flow's next packet is
// then punted, too, and brings another number.
static void keep_punt_seq(struct flow_cache *c, struct punt_seq stamp)
{
	if (c->n_punt_seqs > 0 && c->punt_seqs[c->n_punt_seqs - 1].lane == stamp.lane)
		c->n_punt_seqs--;
	if (c->n_punt_seqs < CACHE_PUNT_SEQS_MAX)
		c->punt_seqs[c->n_punt_seqs++] = stamp;
}

// Takes the punt sequence number out of a frame. It lies in the source MAC of a frame from the wire, and in the
// destination MAC of one from the machine or a VM. `key` is the frame's, or NULL if it has none.
// Returns the punt reason that came with the number, or PUNT_NONE if the frame has no number.
static enum punt_reason take_punt_seq(struct flow_cache *c, uint8_t *frame, enum cache_action action,
                                      const struct cache_key *key)
{
	static const struct mac next_hop = { { SHARED_NEXT_HOP } };
	uint8_t *mac = action == CACHE_REPLY ? frame : frame + MAC_BYTES;
	struct punt_seq stamp;
	memcpy(&stamp, mac, sizeof stamp);
	if (stamp.mark != PUNT_SEQ_MARK)
		return PUNT_NONE;
	memcpy(mac, &next_hop, sizeof next_hop);
	// A VM can forge a number, and must not upset the order of other flows with it.
	if (action != CACHE_REPLY || (key != nullptr && stamp.lane == cache_lane_of(hash_of(c, key))))
		keep_punt_seq(c, stamp);
	if (stamp.reason == PUNT_NONE || stamp.reason >= PUNT_OF_FILTERS_END)
		return PUNT_RESTART; // the filters are of another version
	return stamp.reason;
}

static bool is_neighbor_discovery(const uint8_t *frame, uint32_t n_bytes, const struct capture_headers *h)
{
	if (h->n != 1 || h->ends[0].protocol != IP_PROTO_ICMP6 || h->l4_offset >= n_bytes)
		return false;
	return frame[h->l4_offset] == ICMP6_NEIGHBOR_SOLICITATION || frame[h->l4_offset] == ICMP6_NEIGHBOR_ADVERTISEMENT;
}

static bool has_ip6(const struct capture_ends *e)
{
	return cache_addr_is_ip6((const uint64_t[]){ load64(e->dst), load64(e->dst + sizeof(uint64_t)) });
}

// Returns the reason why no entry could ever carry this frame.
static enum punt_reason classify_keyless(const uint8_t *frame, uint32_t n_bytes, const struct capture_headers *h,
                                         enum cache_action action)
{
	if (frame_ether_type(frame) == be16_from(ETHER_ARP))
		return PUNT_NEIGHBOR;
	if (h->n == 0)
		return PUNT_HEADER;
	const bool is_tunnelled = action == CACHE_UNWRAP && h->n > 1 && capture_tunnel(h) != nullptr;
	const struct capture_ends *packet = &h->ends[is_tunnelled ? 1 : 0];
	if (packet->is_fragment)
		return PUNT_FRAGMENT;
	if (is_neighbor_discovery(frame, n_bytes, h))
		return PUNT_NEIGHBOR;
	if (packet->protocol != IP_PROTO_TCP && packet->protocol != IP_PROTO_UDP)
		return PUNT_PROTOCOL;
	if (has_ip6(packet) != has_ip6(&h->ends[0]))
		return PUNT_OTHER_FAMILY;
	return PUNT_HEADER;
}

static bool begins_or_ends(const uint8_t *frame, uint32_t n_bytes, const struct capture_headers *h)
{
	const uint32_t at = h->l4_offset + (uint32_t)offsetof(struct tcp_header, flags);
	return h->ends[h->n - 1].protocol == IP_PROTO_TCP &&
	       (at >= n_bytes || (frame[at] & (TCP_SYN | TCP_FIN | TCP_RST)) != 0);
}

static void warm_flow(struct flow_cache *c, const struct cache_key *key, uint64_t hash, bool starts_over)
{
	struct heat *heat = &c->heat[heat_slot_of(hash)];
	const uint8_t tag = heat_tag_of(hash);
	if (heat->tag != tag) {
		// If a rival always won the slot, two flows that take turns would both stay cold.
		if (starts_over || (heat->n > 0 && (cache_mix(hash, c->n_rivals++) >> 32) % RIVAL_ODDS != 0))
			return;
		*heat = (struct heat){ .tag = tag };
	}
	if (starts_over) {
		heat->n = 0;
	} else if (++heat->n == CACHE_HOT_PACKETS) {
		heat->n = 0;
		if (c->totals.n_used == 0) // no sweep runs while the cache is empty
			prepare_dry_runs(c);
		try_new_key(c, key);
	}
}

static void on_packet(struct flow_cache *c, const struct cache_key *key, bool is_boundary)
{
	const uint64_t hash = hash_of(c, key);
	const uint32_t place = is_of_port(key) || c->totals.n_of_flows > 0 ? find_covering(c, hash, key) : NO_PLACE;
	if (place == NO_PLACE)
		warm_flow(c, key, hash, is_boundary);
	else if (is_boundary)
		close_entry(c, place);
	else
		c->notes[place].has_packets = true;
}

static void on_packet_to_port(struct flow_cache *c, const struct punt *p)
{
	const struct cache_key of_port =
		p->key.action == CACHE_WRAP ? cache_port_key(&p->key) : cache_serve_key(&p->key, p->headers.ends[0].dst);
	on_packet(c, &of_port, false);
}

struct punt flow_cache_on_frame(struct flow_cache *c, uint8_t *frame, uint32_t n_bytes, enum cache_action action)
{
	struct punt p = { .reason = PUNT_HEADER };
	if (n_bytes < ETH_BYTES)
		return p;
	capture_read_headers(frame, n_bytes, &p.headers);
	const bool has_key = key_of(frame, &p.headers, action, &p.key);
	const enum punt_reason of_punt_seq = take_punt_seq(c, frame, action, has_key ? &p.key : nullptr);
	if (!has_key) {
		p.reason = classify_keyless(frame, n_bytes, &p.headers, action);
		return p;
	}
	if (of_punt_seq != PUNT_NONE)
		p.reason = of_punt_seq;
	if (action == CACHE_WRAP || p.headers.n == 2)
		on_packet_to_port(c, &p);
	if (action != CACHE_WRAP)
		on_packet(c, &p.key, begins_or_ends(frame, n_bytes, &p.headers));
	return p;
}

void flow_cache_open_now(struct flow_cache *c, const struct cache_key *key)
{
	const uint64_t hash = hash_of(c, key);
	const struct heat *heat = &c->heat[heat_slot_of(hash)];
	const bool was_refused = heat->tag == heat_tag_of(hash) && heat->n < 0;
	if (was_refused || find_place(c, hash, key) != NO_PLACE)
		return;
	if (c->totals.n_used == 0)
		prepare_dry_runs(c);
	try_new_key(c, key);
}

// Scans reach all VIPs, so their entries leave the last eighth of the table to the ports in use.
void flow_cache_on_stray(struct flow_cache *c, const struct cache_key *key)
{
	const struct cache_key of_address = cache_address_key(key);
	if (c->totals.n_used < c->memory.n_sets * CACHE_WAYS / 8 * 7)
		on_packet(c, &of_address, false);
}

void flow_cache_on_permit_used(struct flow_cache *c, uint64_t permit)
{
	if (permit != 0)
		c->notes[cache_place_of_permit(permit)].has_packets = true;
}

void flow_cache_on_sent(struct flow_cache *c)
{
	for (const struct punt_seq *t = c->punt_seqs; t < c->punt_seqs + c->n_punt_seqs; t++)
		__atomic_store_n(&c->memory.control->lanes[t->lane].done, t->number, __ATOMIC_RELEASE);
	c->n_punt_seqs = 0;
}

void flow_cache_give_up_order(struct flow_cache *c)
{
	for (uint32_t i = 0; i < CACHE_LANES; i++) {
		volatile struct cache_lane *lane = &c->memory.control->lanes[i];
		if (lane->last != lane->done)
			lane->tag++;
	}
}

// ---- The causes of punts ----

// Returns the reason why this key has no entry, or PUNT_NONE if it has one.
static enum punt_reason find_refusal(const struct flow_cache *c, const struct cache_key *key)
{
	const uint64_t hash = hash_of(c, key);
	const struct heat *heat = &c->heat[heat_slot_of(hash)];
	if (find_covering(c, hash, key) != NO_PLACE)
		return PUNT_NONE;
	if (heat->tag != heat_tag_of(hash) || heat->refusal == PUNT_NONE)
		return PUNT_NO_ENTRY;
	return heat->refusal;
}

// Mirrors punt_list_init, which puts a client on the punt list by its address or by its port.
static bool is_punted_for_capture(const struct flow_cache *c, const struct cache_key *key)
{
	const struct cache_key source = { .src = { key->src[0], key->src[1] }, .ports = (uint16_t)key->ports };
	return c->capture != nullptr && find_conditions(c, &source, source.dst, source.ports) != 0;
}

enum punt_reason flow_cache_refine_by_port(const struct flow_cache *c, enum punt_reason reason,
                                           const struct cache_key *of_client, struct cache_key of_port)
{
	if (reason != PUNT_NO_ENTRY && reason != PUNT_FLOW_STATE && reason != PUNT_CLIENT)
		return reason;
	const enum punt_reason refusal = find_refusal(c, &of_port);
	if (refusal != PUNT_NONE)
		return refusal;
	if (is_punted_for_capture(c, of_client))
		return PUNT_CAPTURE;
	return punt_list_has_source(c->memory.control, of_client) ? PUNT_CLIENT : reason;
}

enum punt_reason flow_cache_refine_by_flow(const struct flow_cache *c, enum punt_reason reason,
                                           const struct cache_key *key)
{
	if (reason != PUNT_NO_ENTRY && reason != PUNT_FLOW_STATE)
		return reason;
	const enum punt_reason refusal = find_refusal(c, key);
	return refusal != PUNT_NONE ? refusal : reason;
}

// ---- Time and changes ----

void flow_cache_begin_iteration(struct flow_cache *c, struct mono_time now, const struct capture_filter *capture)
{
	c->now = now;
	c->capture = capture;
}

static void sweep_entry(struct flow_cache *c, uint32_t place)
{
	struct note *n = &c->notes[place];
	const uint32_t n_packets = n->n_packets;
	const bool is_busy = n->is_of_address ? n_packets >= CACHE_HOT_PACKETS : n_packets != 0 || n->has_packets;
	if (n->is_closed) {
		if (++n->n_quiet_sweeps >= CLOSED_SWEEPS)
			free_entry(c, place);
		return;
	}
	n->n_packets = 0;
	n->has_packets = false;
	if (is_busy)
		n->n_quiet_sweeps = 0;
	else if (n->n_quiet_sweeps < IDLE_SWEEPS)
		n->n_quiet_sweeps++;
	if (n->n_quiet_sweeps >= (n->is_of_address ? ADDRESS_IDLE_SWEEPS : IDLE_SWEEPS) && !n->outlasts_silence)
		close_entry(c, place);
	else if (is_busy && n->is_volatile)
		revalidate_entry(c, place);
	if (n->counters != 0 && n->is_rated && !n->is_closed)
		move_counters(c, place, n_packets);
}

// Works in batches, so that the entries' cache misses overlap.
void flow_cache_count(struct flow_cache *c)
{
	for (uint32_t place = next_used(c, 0); place != NO_PLACE;) {
		uint32_t batch[COUNT_BATCH];
		uint32_t n = 0;
		for (; n < COUNT_BATCH && place != NO_PLACE; place = next_used(c, place + 1)) {
			__builtin_prefetch(&c->notes[place].counted);
			c->notes[place].is_rated = true;
			batch[n++] = place;
		}
		for (uint32_t i = 0; i < n; i++)
			counters_prefetch(&c->counters, c->notes[batch[i]].counters);
		for (uint32_t i = 0; i < n; i++)
			count_traffic(c, batch[i]);
	}
}

bool flow_cache_sweep(struct flow_cache *c)
{
	if (c->totals.n_used + c->arena.n_used == 0 || mono_elapsed_us(c->swept, c->now) < CACHE_SWEEP_US)
		return false;
	c->swept = c->now;
	prepare_dry_runs(c);
	flow_cache_count(c);
	c->counters.n_packets = c->n_packets;
	c->n_packets = 0;
	for (uint32_t place = next_used(c, 0); place != NO_PLACE; place = next_used(c, place + 1))
		sweep_entry(c, place);
	cache_arena_sweep(&c->arena);
	(void)await_arena_chunks(c);
	renew_deadline(c);
	return true;
}

void flow_cache_review_some(struct flow_cache *c, uint16_t traits)
{
	prepare_dry_runs(c);
	for (uint32_t place = next_used(c, 0); place != NO_PLACE; place = next_used(c, place + 1)) {
		if ((traits != 0 && (c->notes[place].cookie.traits & traits) == 0) || *tag_at(c, place) == CACHE_CLOSED)
			continue;
		if (c->has_punt_list_changed)
			__atomic_store_n(&entry_at(c, place)->version, ++c->version, __ATOMIC_RELEASE);
		revalidate_entry(c, place);
	}
	c->has_punt_list_changed = false;
}

void flow_cache_review_vips(struct flow_cache *c, uint16_t traits, const struct ip_addr *vips, uint32_t n_vips)
{
	bool is_named[CACHE_OWNERS] = { false }; // spares the loop from reading the entries of other VIPs
	for (uint32_t i = 0; i < n_vips; i++)
		is_named[owner_of(c, (const uint64_t[]){ load64(vips[i].bytes), load64(vips[i].bytes + 8) })] = true;
	prepare_dry_runs(c);
	for (uint32_t place = next_used(c, 0); place != NO_PLACE; place = next_used(c, place + 1)) {
		const struct note *n = &c->notes[place];
		const bool is_concerned = (n->cookie.traits & traits) != 0 || n->cookie.vip != 0 || is_named[n->owner];
		if (is_concerned && !n->is_closed)
			revalidate_entry(c, place);
	}
}

void flow_cache_review(struct flow_cache *c)
{
	flow_cache_review_some(c, 0);
}
