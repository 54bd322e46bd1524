#include "mux/core/health/path_probes.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/limits.h"
#include "common/model/objects/machine.h"

// The kinds of probes, from the most demanding to the least demanding.
enum kind { KIND_FULL, KIND_SMALL, KIND_HOST, KINDS };

#define COOKIE_KIND_SHIFT 24 // above the number of the path; the i-th copy of a train has the kind KINDS + i
#define FIRST_SOURCE_KIND (KINDS + PATH_TRAIN_MAX) // likewise for the copy from the i-th source
#define PER_STEP             \
	(PATH_PROBES_PER_S / 2 / \
	 (1000000u / PATH_PROBES_STEP_US)) // usual probes of those that are often due, and as many others
#define IDLE_PER_STEP 10
#define COPIES_PER_HOST 1280u // of one train of each mux
#define MUXES_PER_FAST_STEP 8 // each so many muxes add a step between fast trains
#define LATE_US 2000000u // an answer that takes longer says nothing

static_assert(LIMIT_HOSTS * PATH_FAMILIES < 1u << COOKIE_KIND_SHIFT, "the number of a path fits into a cookie");
static_assert(FIRST_SOURCE_KIND + ENCAP_SOURCES_MAX <= PATH_COOKIE_TOO_BIG >> COOKIE_KIND_SHIFT,
              "the other kinds of notes have higher cookies");

static uint32_t step_of(struct mono_time now)
{
	return (uint32_t)(now.us / PATH_PROBES_STEP_US);
}

void path_probes_init(struct path_probes *p, bool has_ip4, bool has_ip6, struct mono_time now)
{
	*p = (struct path_probes){ .has_family = { has_ip4, has_ip6 },
		                       .hosts = KEYED_ARRAY(struct probed_host, name),
		                       .step = step_of(now) };
	token_bucket_init(&p->usual, PATH_PROBES_PER_S, PATH_PROBES_PER_S / 5, now);
	token_bucket_init(&p->urgent, PATH_PROBES_URGENT_PER_S, PATH_PROBES_URGENT_PER_S / 5, now);
}

void path_probes_fini(struct path_probes *p)
{
	keyed_array_fini(&p->hosts);
	memory_free(p->due);
	*p = (struct path_probes){};
}

static bool is_none(const struct pin_addr *a)
{
	return (load64(a->bytes) | load64(a->bytes + 8)) == 0;
}

static void schedule_report(struct path_probes *p, struct probed_host *h)
{
	p->n_due += !h->is_due;
	h->is_due = true;
}

// ---- the list of hosts ----

static struct probed_host *host_at(const struct path_probes *p, uint32_t i)
{
	return (struct probed_host *)p->hosts.items + i;
}

static struct probed_host *lookup_host(const struct path_probes *p, const char *name)
{
	char key[NAME_BYTES] = "";
	text_copy(key, sizeof key, name);
	return keyed_array_lookup(&p->hosts, key);
}

const struct probed_host *path_probes_lookup(const struct path_probes *p, const char *host)
{
	return lookup_host(p, host);
}

// Returns the due steps of the host's two paths.
static uint32_t *due_of(const struct path_probes *p, const struct probed_host *h)
{
	return &p->due[(h - host_at(p, 0)) * PATH_FAMILIES];
}

static uint32_t own_families(const struct path_probes *p, bool skips_spare_ip6)
{
	return (p->has_family[PATH_IP4] ? PATH_HAS_IP4 : 0) | (p->has_family[PATH_IP6] ? PATH_HAS_IP6 : 0) |
	       (skips_spare_ip6 ? PATH_SPARE_IP6 : 0);
}

static struct pin_addr address_of(const struct path_probes *p, const struct node_info *node, uint32_t family,
                                  bool skips_spare_ip6)
{
	const struct ip_addr *both[] = { &node->addr, &node->addr6 };
	const uint32_t probed = path_families_probed(own_families(p, skips_spare_ip6), path_families_of_host(node));
	for (uint32_t i = 0; (probed >> family & 1) != 0 && i < 2; i++)
		if (!ip_addr_is_unspecified(both[i]) && ip_addr_is_v4(both[i]) == (family == PATH_IP4))
			return pin_addr_from_ip6(both[i]->bytes); // IPv4 as IPv4-mapped, in both
	return (struct pin_addr){ { 0 } };
}

// Adds a host, or updates its addresses. The first probes of new paths are spread over several steps.
static int follow_host(struct path_probes *p, const struct node_info *node, uint32_t *n_new)
{
	char key[NAME_BYTES] = "";
	const uint32_t n_before = p->hosts.n;
	uint32_t *due = memory_grow(p->due, n_before, &p->due_capacity, PATH_FAMILIES * sizeof *due);
	if (due == nullptr)
		return ERR_NO_MEMORY;
	p->due = due;
	text_copy(key, sizeof key, node->name);
	struct probed_host *h = keyed_array_put(&p->hosts, key);
	if (h == nullptr)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < PATH_FAMILIES; i++) {
		const struct pin_addr addr = address_of(p, node, i, p->skips_spare_ip6);
		if (p->hosts.n == n_before && pin_addr_equal(&addr, &h->paths[i].host))
			continue;
		if (h->paths[i].state != PATH_UNKNOWN)
			schedule_report(p, h);
		p->n_often -= h->paths[i].is_often;
		p->has_loss_changed |= h->paths[i].loss.is_lossy;
		p->n_new -= h->paths[i].is_new;
		h->paths[i] = (struct path){ .host = addr, .is_new = !is_none(&addr) };
		p->n_new += h->paths[i].is_new;
		due_of(p, h)[i] = is_none(&addr) ? PATH_NEVER : p->step + (*n_new)++ / PER_STEP;
	}
	return 0;
}

// Removes a host, whose number goes to the last host. An answer that is on its way under the last host's old number is
// ignored, and must not count as a loss.
static void forget_host(struct path_probes *p, const struct probed_host *h)
{
	struct probed_host *last = host_at(p, p->hosts.n - 1);
	p->n_due -= h->is_due;
	for (uint32_t i = 0; i < PATH_FAMILIES; i++) {
		p->n_often -= h->paths[i].is_often;
		p->n_new -= h->paths[i].is_new;
		due_of(p, h)[i] = due_of(p, last)[i];
		last->paths[i].awaits = false;
		last->paths[i].n_copies = 0;
		p->has_loss_changed |= h->paths[i].loss.is_lossy;
	}
	keyed_array_remove(&p->hosts, h->name);
	if (p->cursor >= p->hosts.n * PATH_FAMILIES)
		p->cursor = 0;
}

static bool is_ip6_spare(const struct path_probes *p, const struct store *store)
{
	return p->has_family[PATH_IP4] && !store_has_ip6_vip(store);
}

int path_probes_update(struct path_probes *p, const struct store *store)
{
	uint32_t n_new = 0;
	p->n_muxes = store->muxes.n;
	p->skips_spare_ip6 = is_ip6_spare(p, store);
	for (uint32_t i = p->hosts.n; i-- > 0;)
		if (store_lookup_host(store, host_at(p, i)->name) == nullptr)
			forget_host(p, host_at(p, i));
	for (uint32_t i = 0; i < store->hosts.n; i++)
		TRY(follow_host(p, store_host(store, i), &n_new));
	return 0;
}

bool path_probes_is_affected(const struct path_probes *p, const struct store *store, const struct tables_change *change)
{
	return change->is_all || change->hosts.n > 0 || p->skips_spare_ip6 != is_ip6_spare(p, store);
}

int path_probes_change(struct path_probes *p, const struct store *store, const struct tables_change *change)
{
	const struct changed_host *hosts = change->hosts.items;
	uint32_t n_new = 0;
	p->n_muxes = store->muxes.n;
	if (change->is_all || p->skips_spare_ip6 != is_ip6_spare(p, store))
		return path_probes_update(p, store);
	for (uint32_t i = 0; i < change->hosts.n; i++) {
		const struct node_info *node = store_lookup_host(store, hosts[i].name);
		const struct probed_host *h = lookup_host(p, hosts[i].name);
		if (node != nullptr)
			TRY(follow_host(p, node, &n_new));
		else if (h != nullptr)
			forget_host(p, h);
	}
	return 0;
}

// ---- states ----

// Returns true if a range that is still to be reported will cover the host.
static bool awaits_range(const struct path_probes *p, const struct probed_host *h)
{
	return p->owes_range && strcmp(h->name, p->range.end) >= 0;
}

// Sets a path's state, and schedules a report if one is due. `is_clear` says that the leader need not wait for the
// outcome any longer.
static void set_state(struct path_probes *p, struct probed_host *h, struct path *x, enum path_state state,
                      bool is_clear)
{
	if (state != PATH_REACHED) {
		p->has_loss_changed |= x->loss.is_lossy;
		x->loss = (struct path_loss){};
		x->n_copies = 0;
	}
	const bool is_often = x->is_used || state > PATH_REACHED || x->loss.is_lossy;
	const bool is_left_to_range = x->state == PATH_UNKNOWN && state == PATH_REACHED && awaits_range(p, h);
	if ((state != x->state && !is_left_to_range) || (is_clear && x->is_asked))
		schedule_report(p, h);
	p->n_new -= x->is_new;
	x->is_new = false;
	p->is_warm |= p->n_new == 0;
	p->n_often += (uint32_t)is_often - x->is_often;
	x->is_often = is_often;
	x->is_asked = x->is_asked && !is_clear;
	x->state = (uint8_t)state;
}

// Derives a path's state from its counts of losses. After an answer, the path is in one of the states that work.
static void settle_path(struct path_probes *p, struct probed_host *h, struct path *x, bool is_answered)
{
	const bool is_silent = x->n_lost == PATH_PROBES_DECISIVE;
	enum path_state state = x->state;
	if (is_silent)
		state = PATH_SILENT;
	else if (is_answered && x->n_dip_lost == PATH_PROBES_DECISIVE)
		state = PATH_HOST_ONLY;
	else if (is_answered && x->n_full_lost == PATH_PROBES_DECISIVE)
		state = PATH_SMALL_ONLY;
	else if (is_answered)
		state = PATH_REACHED;
	set_state(p, h, x, state, is_answered || is_silent);
}

static void count_up(uint8_t *n)
{
	*n = (uint8_t)(*n + (*n < PATH_PROBES_DECISIVE));
}

// Returns true if more probes must show the meaning of the losses. If packets of full size, or packets to DIPs, are
// known not to arrive, then the loss of those probes is nothing new.
static bool is_open(const struct path *x)
{
	const uint8_t n_usual = x->state == PATH_HOST_ONLY ? 2 : x->state == PATH_SMALL_ONLY;
	const bool is_partly_lost = (x->n_full_lost > 0 && x->n_full_lost < PATH_PROBES_DECISIVE) ||
	                            (x->n_dip_lost > 0 && x->n_dip_lost < PATH_PROBES_DECISIVE);
	return x->is_asked || (x->n_lost > n_usual && x->n_lost < PATH_PROBES_DECISIVE) ||
	       (x->n_lost < PATH_PROBES_DECISIVE && is_partly_lost);
}

static uint32_t at_least(uint32_t a, uint32_t b)
{
	return a > b ? a : b;
}

// Returns the steps until the path's next probe, chosen so that each step has its share of the probes. A few probes of
// idle paths in each step cost nothing. So with few hosts each path is probed sooner, and an unreachable host is found
// before the first connection to it.
static uint32_t steps_to_next(const struct path_probes *p, const struct path *x)
{
	const uint32_t longest = PATH_PROBES_IDLE_US / PATH_PROBES_STEP_US;
	const uint32_t shortest = PATH_PROBES_USED_US / PATH_PROBES_STEP_US / (path_probes_are_few(p) ? 2 : 1);
	if (is_open(x))
		return 1;
	if (x->is_often)
		return at_least(shortest, p->n_often / PER_STEP);
	const uint32_t n_steps = at_least(shortest, p->hosts.n * PATH_FAMILIES / IDLE_PER_STEP);
	return n_steps < longest ? n_steps : longest;
}

// Returns the steps until a path that has just been sent a probe is checked again. The answer to a usual probe may take
// longer than a step. An urgent probe is one of many, so it gets only one step.
static uint32_t steps_to_loss(const struct path_probes *p, const struct path *x, bool is_urgent)
{
	if (x->state == PATH_SILENT && !is_urgent)
		return steps_to_next(p, x);
	return is_urgent ? 1 : 3;
}

// ---- trains ----

static uint32_t at_most(uint32_t a, uint32_t b)
{
	return a < b ? a : b;
}

// Takes or frees a fast slot, as the verdict needs it. A path whose time is over waits for one usual interval, in which
// others may take the slot.
static bool keep_fast(struct path_probes *p, struct path *x)
{
	const bool is_wanted = path_loss_is_open(&x->loss);
	for (uint8_t i = 0; is_wanted && x->fast_until == 0 && i < PATH_FAST_SLOTS; i++)
		if (p->fast_until[i] <= p->step) {
			p->fast_until[i] = x->fast_until = p->step + PATH_FAST_STEPS;
			x->fast_slot = i;
		}
	const bool has_slot = x->fast_until > p->step;
	if (has_slot && is_wanted)
		return true;
	if (has_slot)
		p->fast_until[x->fast_slot] = 0;
	x->fast_until = 0;
	return false;
}

// Counts the losses of a train, and returns the steps until the next probe. It runs after all answers of a step, since
// copies may overtake each other.
static uint32_t count_train(struct path_probes *p, struct probed_host *h, struct path *x)
{
	const bool was_lossy = x->loss.is_lossy;
	const uint32_t n_lost = (uint32_t)__builtin_popcount(x->copies_missing);
	path_loss_add_train(&x->loss, x->n_copies, n_lost);
	x->n_copies = 0;
	p->counters.copies_lost += n_lost;
	p->has_loss_changed |= x->loss.is_lossy != was_lossy;
	settle_path(p, h, x, false);
	const uint32_t n_usual = steps_to_next(p, x);
	return keep_fast(p, x) ? at_most(p->n_muxes / MUXES_PER_FAST_STEP, n_usual) : n_usual;
}

// Copies go to the probe's destination, and precede the probe, because an agent infers lost routes from the probe that
// it answered last. They are small unless the path is suspect. Then they are of full size, since bit errors hit long
// frames most.
uint32_t path_probes_train(struct path_probes *p, const struct path_note *probe, struct path_note *ret_copies,
                           uint32_t max)
{
	const uint32_t number = probe->cookie & ((1u << COOKIE_KIND_SHIFT) - 1);
	struct path *x = &host_at(p, number / PATH_FAMILIES)->paths[number % PATH_FAMILIES];
	if (!probe->is_full || x->state != PATH_REACHED || x->is_asked || x->n_lost > 0 || x->n_full_lost > 2)
		return 0;
	const uint32_t n_per_s = at_most(p->n_often, PATH_PROBES_PER_S / 2) +
	                         at_least(IDLE_PER_STEP * (1000000u / PATH_PROBES_STEP_US),
	                                  p->hosts.n * PATH_FAMILIES / (PATH_PROBES_IDLE_US / 1000000));
	uint32_t n = x->fast_until > p->step ? PATH_TRAIN_MAX : at_most(PATH_TRAIN_MAX / 2, PATH_COPIES_PER_S / n_per_s);
	n = at_most(at_most(n, max), COPIES_PER_HOST / at_least(p->n_muxes, 1));
	for (uint32_t i = 0; i < n; i++) {
		ret_copies[i] = *probe;
		ret_copies[i].cookie = number | (KINDS + i) << COOKIE_KIND_SHIFT;
		ret_copies[i].is_full = x->loss.score > 0;
	}
	x->n_copies = (uint8_t)n;
	x->copies_missing = (uint16_t)((1u << n) - 1);
	p->counters.copies_sent += n;
	return n;
}

// Notes the answer to the i-th copy of a train. A copy that the mux could not send does not count as missing either.
static void take_copy(struct path *x, const struct path_note *answer, uint32_t i)
{
	if (i < x->n_copies && answer->stamp_us == x->sent_us &&
	    (is_none(&answer->addr) || pin_addr_equal(&answer->addr, &x->host)))
		x->copies_missing &= (uint16_t) ~(1u << i);
}

uint32_t path_probes_lossy_family(const struct probed_host *h)
{
	uint32_t family = 0;
	while (family < PATH_FAMILIES && !h->paths[family].loss.is_lossy)
		family++;
	return family;
}

// ---- source tests ----

void path_probes_test_sources(struct path_probes *p, bool is_on)
{
	if (p->tests_sources == is_on)
		return;
	p->tests_sources = is_on;
	p->have_sources_changed = true;
	for (uint32_t i = 0; i < p->hosts.n * PATH_FAMILIES; i++)
		host_at(p, i / PATH_FAMILIES)->paths[i % PATH_FAMILIES].sources = (struct source_test){};
}

uint32_t path_probes_source_round(struct path_probes *p, const struct path_note *probe, struct path_note *ret_copies,
                                  uint32_t max)
{
	const uint32_t number = probe->cookie & ((1u << COOKIE_KIND_SHIFT) - 1);
	struct path *x = &host_at(p, number / PATH_FAMILIES)->paths[number % PATH_FAMILIES];
	if (!p->tests_sources || max < ENCAP_SOURCES_MAX)
		return 0;
	if (x->state == PATH_UNKNOWN || x->state == PATH_SILENT)
		return 0;
	const uint32_t sources = source_test_begin_round(&x->sources, p->step);
	uint32_t n = 0;
	for (uint32_t i = 0; i < ENCAP_SOURCES_MAX; i++)
		if ((sources >> i & 1) != 0)
			ret_copies[n++] = (struct path_note){ .addr = probe->addr,
				                                  .stamp_us = probe->stamp_us,
				                                  .cookie = number | (FIRST_SOURCE_KIND + i) << COOKIE_KIND_SHIFT,
				                                  .source = (uint8_t)(i + 1) };
	return n;
}

// Ends a round of the source test, and may change *due, the step of the path's next probe. Like count_train, it runs
// after all answers of a step.
static void count_sources(struct path_probes *p, struct path *x, bool had_train, uint32_t *due)
{
	const uint8_t verdict = x->sources.verdict;
	if (x->answered_us != x->sent_us) {
		x->sources.sent = 0;
		return;
	}
	source_test_end_round(&x->sources, p->step);
	p->have_sources_changed |= x->sources.verdict != verdict;
	if (source_test_is_urgent(&x->sources))
		*due = p->step;
	else if (!had_train && !is_open(x))
		*due = p->step + steps_to_next(p, x);
}

static enum source_verdict verdict_of_host(const struct path_probes *p, const struct node_info *node,
                                           bool skips_spare_ip6)
{
	if (node->awaits_agent || node->is_revoked) // it gets no packets
		return SOURCES_PASSED;
	const struct probed_host *h = lookup_host(p, node->name);
	if (h == nullptr)
		return SOURCES_UNTESTED;
	enum source_verdict verdict = SOURCES_PASSED;
	for (uint32_t i = 0; i < PATH_FAMILIES; i++) {
		const struct pin_addr addr = address_of(p, node, i, skips_spare_ip6);
		const struct path *x = &h->paths[i];
		if (is_none(&addr))
			continue;
		if (!pin_addr_equal(&addr, &x->host) || x->sources.verdict == SOURCES_UNTESTED)
			verdict = SOURCES_UNTESTED;
		else if (x->sources.verdict == SOURCES_FILTERED)
			return SOURCES_FILTERED;
	}
	return verdict;
}

struct source_summary path_probes_sum_sources(const struct path_probes *p, const struct store *store)
{
	const bool skips_spare_ip6 = is_ip6_spare(p, store);
	struct source_summary sum = { .verdict = SOURCES_PASSED };
	for (uint32_t i = 0; i < store->hosts.n; i++) {
		const struct node_info *node = store_host(store, i);
		const enum source_verdict verdict = verdict_of_host(p, node, skips_spare_ip6);
		sum.n_filtered += verdict == SOURCES_FILTERED;
		if (verdict == SOURCES_PASSED || verdict == sum.verdict || sum.verdict == SOURCES_FILTERED)
			continue;
		sum.verdict = verdict;
		text_copy(sum.host, sizeof sum.host, node->name);
	}
	return sum;
}

// ---- probes ----

static struct path_note probe_of(const struct path_probes *p, const struct path *x, uint32_t number)
{
	const bool is_to_host = x->kind == KIND_HOST || is_none(&x->next);
	return (struct path_note){ .addr = is_to_host ? x->host : x->next,
		                       .stamp_us = x->sent_us,
		                       .cookie = number | (uint32_t)x->kind << COOKIE_KIND_SHIFT,
		                       .is_full = x->kind == KIND_FULL,
		                       .asks_pins =
		                           x->answered_us == 0 || x->away_since_us != 0 || x->n_missed >= PATH_PROBES_MISSED,
		                       .asks_reports = path_probes_are_few(p) };
}

static void note_loss(struct path_probes *p, struct probed_host *h, struct path *x)
{
	p->counters.lost++;
	x->n_copies = 0;
	count_up(&x->n_lost);
	x->missed_since_us = x->n_missed == 0 ? x->sent_us : x->missed_since_us;
	count_up(&x->n_missed);
	p->has_lost |= x->n_missed >= PATH_PROBES_MISSED;
	x->kind = (uint8_t)((x->kind + 1) % KINDS);
	x->awaits = false;
	settle_path(p, h, x, false);
}

uint32_t path_probes_step(struct path_probes *p, struct mono_time now, struct path_note *ret_probes, uint32_t max)
{
	const uint32_t n_paths = p->hosts.n * PATH_FAMILIES;
	const uint32_t step = p->step = step_of(now);
	bool has_room = true; // for those that are not urgent
	uint32_t n = 0;
	for (uint32_t i = 0, at = p->cursor; i < n_paths; i++, at = at + 1 < n_paths ? at + 1 : 0) {
		if (__builtin_expect(p->due[at] > step, 1))
			continue;
		struct probed_host *h = host_at(p, at / PATH_FAMILIES);
		struct path *x = &h->paths[at % PATH_FAMILIES];
		if (x->awaits)
			note_loss(p, h, x);
		const bool has_train = x->n_copies > 0;
		if (has_train)
			p->due[at] = step + count_train(p, h, x);
		if (x->sources.sent != 0)
			count_sources(p, x, has_train, &p->due[at]);
		if (p->due[at] > step)
			continue;
		const bool is_urgent = is_open(x);
		if (n == max || (!is_urgent && !has_room) || !token_bucket_take(is_urgent ? &p->urgent : &p->usual, now)) {
			if (!is_urgent && has_room)
				p->cursor = at; // the next step goes on with it
			has_room = has_room && is_urgent;
			continue;
		}
		x->sent_us = now.us;
		x->awaits = true;
		ret_probes[n++] = probe_of(p, x, at);
		p->due[at] = step + steps_to_loss(p, x, is_urgent);
	}
	p->counters.sent += n;
	return n;
}

// Where hosts have keys of their own, the mux cannot sign a probe for a DIP that has left. The host then names
// another one. If the mux cannot send to the host either, it knows nothing of the path.
static void note_not_sent(struct path_probes *p, struct probed_host *h, uint32_t family, struct mono_time now)
{
	struct path *x = &h->paths[family];
	x->awaits = false;
	x->n_copies = 0;
	if (!is_none(&x->next)) {
		x->next = (struct pin_addr){ { 0 } };
		x->kind = KIND_HOST;
		due_of(p, h)[family] = step_of(now);
		return;
	}
	if (x->is_new && !awaits_range(p, h))
		schedule_report(p, h); // the leader may have applied a range to a host that the mux did not know then
	x->away_since_us = 0;
	x->n_lost = x->n_missed = 0;
	set_state(p, h, x, PATH_UNKNOWN, true);
	due_of(p, h)[family] = step_of(now) + PATH_PROBES_USED_US / PATH_PROBES_STEP_US;
}

// Takes over what the agent says in an answer, or notes from an echo that the agent is away. Its return must then be
// noticed soon, so the path counts as used.
static void note_answerer(struct path_probes *p, struct path *x, const struct path_note *answer)
{
	if (answer->is_echo) {
		if (x->away_since_us == 0)
			x->away_since_us = x->n_missed > 0 ? x->missed_since_us : answer->stamp_us;
		x->is_used = true;
		p->has_lost = true;
		return;
	}
	x->away_since_us = 0;
	x->is_used = answer->load != x->load;
	x->load = answer->load;
	x->next = answer->next;
	x->answered_us = answer->stamp_us;
}

void path_probes_on_answer(struct path_probes *p, const struct path_note *answer, struct mono_time now)
{
	const uint32_t number = answer->cookie & ((1u << COOKIE_KIND_SHIFT) - 1);
	const uint32_t kind = answer->cookie >> COOKIE_KIND_SHIFT;
	if (number >= p->hosts.n * PATH_FAMILIES)
		return;
	struct probed_host *h = host_at(p, number / PATH_FAMILIES);
	struct path *x = &h->paths[number % PATH_FAMILIES];
	if (kind >= FIRST_SOURCE_KIND) {
		if (answer->stamp_us == x->sent_us && pin_addr_equal(&answer->addr, &x->host))
			source_test_on_answer(&x->sources, kind - FIRST_SOURCE_KIND);
		return;
	}
	if (kind >= KINDS) {
		take_copy(x, answer, kind - KINDS);
		return;
	}
	if (is_none(&answer->addr) && answer->stamp_us == x->sent_us) {
		note_not_sent(p, h, number % PATH_FAMILIES, now);
		return;
	}
	if (!pin_addr_equal(&answer->addr, &x->host) || answer->stamp_us > x->sent_us ||
	    answer->stamp_us <= x->answered_us || answer->stamp_us + LATE_US < now.us)
		return;
	p->counters.answered++;
	note_answerer(p, x, answer);
	x->awaits = x->awaits && answer->stamp_us != x->sent_us;
	x->n_lost = 0;
	if (kind != KIND_HOST)
		x->n_dip_lost = 0;
	for (uint32_t i = 0; kind == KIND_HOST && i < KIND_HOST; i++) // one of each kind before it
		count_up(&x->n_dip_lost);
	if (kind == KIND_SMALL)
		count_up(&x->n_full_lost);
	else if (kind == KIND_FULL)
		x->n_full_lost = 0;
	if (is_none(&x->next))
		x->n_dip_lost = 0;
	if (x->n_dip_lost == 0)
		x->n_missed = 0;
	if (kind == KIND_SMALL)
		path_loss_suspect(&x->loss);
	x->kind = KIND_FULL;
	settle_path(p, h, x, true);
	const bool has_copies = x->n_copies > 0 || x->sources.sent != 0;
	p->due[number] = step_of(now) + (is_open(x) || (has_copies && !x->awaits) ? 0 : steps_to_next(p, x));
}

void path_probes_ask(struct path_probes *p, const char *host, struct mono_time now)
{
	struct probed_host *h = lookup_host(p, host);
	if (h == nullptr)
		return;
	bool is_asked = false;
	for (uint32_t i = 0; i < PATH_FAMILIES; i++) {
		struct path *x = &h->paths[i];
		if (is_none(&x->host))
			continue;
		is_asked = true;
		if (x->is_asked)
			continue; // the probes for an earlier query are under way
		x->is_asked = true;
		x->n_copies = 0;
		x->awaits = false;
		x->n_lost = 0;
		due_of(p, h)[i] = step_of(now);
	}
	if (!is_asked)
		schedule_report(p, h); // the leader learns that the host has no path to probe
}

// ---- reports ----

static struct host_path path_of(const struct probed_host *h)
{
	struct host_path path = { .ip4 = (enum path_state)h->paths[PATH_IP4].state,
		                      .ip6 = (enum path_state)h->paths[PATH_IP6].state };
	memcpy(path.host, h->name, sizeof path.host);
	return path;
}

static bool is_being_asked(const struct probed_host *h)
{
	return h->paths[PATH_IP4].is_asked || h->paths[PATH_IP6].is_asked;
}

void path_probes_report_all(struct path_probes *p)
{
	p->range = (struct path_range){ .families = own_families(p, p->skips_spare_ip6) };
	p->owes_range = p->range.families != 0;
	p->range_due = UINT32_MAX;
}

// Returns the name at which the next range ends: the first one that waits for its first probe, or "" if none does.
static const char *find_range_end(const struct path_probes *p)
{
	const char *end = "";
	for (uint32_t i = 0; !p->is_warm && i < p->hosts.n; i++) {
		const struct probed_host *h = host_at(p, i);
		const bool is_new = h->paths[PATH_IP4].is_new || h->paths[PATH_IP6].is_new;
		if (is_new && awaits_range(p, h) && (end[0] == '\0' || strcmp(h->name, end) < 0))
			end = h->name;
	}
	return end;
}

// Returns true if a range alone would give the leader a wrong or outdated idea of the host.
static bool is_exception(const struct path_probes *p, const struct probed_host *h)
{
	if (is_being_asked(h) || p->range.families != own_families(p, p->skips_spare_ip6))
		return true;
	for (uint32_t i = 0; i < PATH_FAMILIES; i++)
		if (!is_none(&h->paths[i].host) && h->paths[i].state != PATH_REACHED)
			return true;
	return false;
}

static int compare_hosts(const void *a, const void *b)
{
	return strcmp(((const struct host_path *)a)->host, ((const struct host_path *)b)->host);
}

bool path_probes_next_range(struct path_probes *p, struct path_range *ret_range, struct path_list *exceptions)
{
	if (!p->owes_range || (!p->is_warm && p->n_new > p->range_due))
		return false;
	const char *end = find_range_end(p);
	for (uint32_t i = 0; i < p->hosts.n; i++) {
		const struct probed_host *h = host_at(p, i);
		if (!is_exception(p, h) || !awaits_range(p, h) || (end[0] != '\0' && strcmp(h->name, end) >= 0))
			continue;
		struct host_path path = path_of(h);
		if (is_being_asked(h)) // the answer follows
			path.ip4 = path.ip6 = PATH_UNKNOWN;
		if (path_list_append(exceptions, &path) != 0) {
			exceptions->n = 0;
			return false;
		}
	}
	if (exceptions->n > PATHS_PER_REPORT) {
		qsort(exceptions->items, exceptions->n, sizeof *exceptions->items, compare_hosts);
		exceptions->n = PATHS_PER_REPORT;
		end = exceptions->items[PATHS_PER_REPORT].host;
	} else {
		p->range_due = p->n_new - at_most(p->n_new, p->hosts.n / PATH_RANGES + 1);
	}
	text_copy(p->range.end, sizeof p->range.end, end);
	p->owes_range = end[0] != '\0';
	*ret_range = p->range;
	return true;
}

bool path_probes_next_report(struct path_probes *p, struct host_path *ret_path)
{
	for (uint32_t i = 0; p->n_due > 0 && i < p->hosts.n; i++) {
		p->report_cursor = p->report_cursor + 1 < p->hosts.n ? p->report_cursor + 1 : 0;
		struct probed_host *h = host_at(p, p->report_cursor);
		if (!h->is_due || is_being_asked(h))
			continue;
		h->is_due = false;
		p->n_due--;
		*ret_path = path_of(h);
		return true;
	}
	return false;
}

// Returns the severity of a state. Worse states have higher ranks.
static uint32_t rank_of(enum path_state state)
{
	static const uint8_t ranks[PATH_STATES] = {
		[PATH_UNKNOWN] = 0, [PATH_REACHED] = 1, [PATH_SMALL_ONLY] = 2, [PATH_HOST_ONLY] = 3, [PATH_SILENT] = 4
	};
	return ranks[state];
}

static enum path_state worse_of(const struct host_path *path)
{
	return rank_of(path->ip4) > rank_of(path->ip6) ? path->ip4 : path->ip6;
}

// Returns true if `a` has the worse state. Hosts with equal states are ordered by name.
static bool is_listed_before(const struct host_path *a, const struct host_path *b)
{
	const uint32_t rank = rank_of(worse_of(a));
	const uint32_t other = rank_of(worse_of(b));
	return rank != other ? rank > other : strcmp(a->host, b->host) < 0;
}

uint32_t path_probes_list(const struct path_probes *p, uint32_t ret_n_in[PATH_STATES], struct host_path *ret_worst,
                          uint32_t max)
{
	uint32_t n = 0;
	memset(ret_n_in, 0, PATH_STATES * sizeof *ret_n_in);
	for (uint32_t i = 0; i < p->hosts.n; i++) {
		const struct host_path path = path_of(host_at(p, i));
		const enum path_state state = worse_of(&path);
		ret_n_in[state]++;
		if (rank_of(state) <= rank_of(PATH_REACHED))
			continue;
		uint32_t at = n < max ? n++ : max;
		while (at > 0 && is_listed_before(&path, &ret_worst[at - 1])) {
			if (at < max)
				ret_worst[at] = ret_worst[at - 1];
			at--;
		}
		if (at < max)
			ret_worst[at] = path;
	}
	return n;
}
