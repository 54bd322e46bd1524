#include "mux/core/health/dip_probes.h"

#include "common/base/hash.h"
#include "common/model/history.h"

#define TESTERS 3 // of a VIP, at least
#define URGENT_MAX 1024
#define LOOKS_PER_STEP 256 // at VIPs and DIPs
#define N_TESTS (DIP_PROBES_RETRY_STEPS * DIP_PROBES_PER_STEP)

struct unreached_dip {
	struct ip_addr dip;
	struct ip_addr tunnel_dst;
	uint32_t step; // of the last test's end
	bool was_host_lost; // then
};

void dip_probes_init(struct dip_probes *p, const struct path_probes *paths, const char *own_name)
{
	*p = (struct dip_probes){ .paths = paths,
		                      .own_name = own_name,
		                      .urgent = KEYED_ARRAY(struct ip_addr, bytes),
		                      .unreached = KEYED_ARRAY(struct unreached_dip, dip) };
}

void dip_probes_fini(struct dip_probes *p)
{
	keyed_array_fini(&p->urgent);
	keyed_array_fini(&p->unreached);
}

// ---- which DIPs ----

// The DIPs that get the new connections of an endpoint, the VM of a floating IP, or the DIPs that use SNAT.
struct dip_list {
	const char *first;
	size_t stride;
	uint32_t n;
};

// Returns one of the VIP's n_endpoints + 2 lists. That of SNAT is the last.
static struct dip_list list_at(const struct store *store, const struct vip_config *vip, uint32_t i)
{
	if (i > vip->n_endpoints)
		return (struct dip_list){ (const char *)vip->snat_dips, sizeof *vip->snat_dips, vip->n_snat_dips };
	if (i == vip->n_endpoints)
		return (struct dip_list){ (const char *)&vip->vm.dip, 0, vip_config_has_vm(vip) };
	const struct endpoint *e = &vip->endpoints[i];
	const struct endpoint_history *h = vip_history_lookup(store_lookup_history(store, &vip->vip), e->protocol, e->port);
	if (h == nullptr)
		return (struct dip_list){ (const char *)e->dips, sizeof *e->dips, e->n_dips };
	const struct generation *g = endpoint_history_present(h);
	return (struct dip_list){ (const char *)g->members, sizeof *g->members, g->n_members };
}

static const struct ip_addr *dip_at(struct dip_list list, uint32_t i)
{
	static_assert(offsetof(struct endpoint_dip, dip) == 0 && offsetof(struct maglev_member, dip) == 0,
	              "the items of all lists begin with their DIP");
	return (const struct ip_addr *)(list.first + i * list.stride);
}

// Returns a DIP by its position in all lists of the VIP, or NULL after the last.
static const struct ip_addr *nth_dip(const struct store *store, const struct vip_config *vip, uint32_t position)
{
	for (uint32_t i = 0; i < vip->n_endpoints + 2; i++) {
		const struct dip_list list = list_at(store, vip, i);
		if (position < list.n)
			return dip_at(list, position);
		position -= list.n;
	}
	return nullptr;
}

bool dip_probes_is_tester(const struct store *store, const char *mux, const void *key, size_t key_bytes)
{
	const uint32_t n_shares = store->muxes.n / TESTERS;
	if (n_shares <= 1)
		return true;
	const struct object_key own = object_key_of_name(OBJECT_MUX, mux);
	return hash_reduce(hash_bytes(key, key_bytes, 0), n_shares) == store_seek(&store->muxes, &own) % n_shares;
}

// Returns true if this mux tests the VIP. The packets of a direct VIP, or of one at its holder, take no tunnel.
static bool is_own_vip(const struct dip_probes *p, const struct store *store, const struct vip_config *vip)
{
	if (vip->stays_at_holder || vip->vm.is_direct)
		return false;
	return dip_probes_is_tester(store, p->own_name, &vip->vip, sizeof vip->vip);
}

static bool is_tunnelled_to(const struct dip_info *dip, const struct ip_addr *addr)
{
	const struct ip_addr dst = dip_info_tunnel_dst(dip);
	return ip_addr_equal(&dst, addr);
}

static uint32_t family_of(const struct ip_addr *addr)
{
	return ip_addr_is_v4(addr) ? PATH_IP4 : PATH_IP6;
}

static uint32_t tunnel_family_of(const struct dip_info *dip)
{
	const struct ip_addr dst = dip_info_tunnel_dst(dip);
	return family_of(&dst);
}

// Returns true if the mux has no address for the DIP's tunnel, or the host has none in the family of the DIP's replies.
// On a shared uplink, the kernel may have one.
static bool lacks_family(const struct dip_probes *p, const struct dip_info *dip, const struct node_info *host)
{
	if (!p->paths->has_family[tunnel_family_of(dip)])
		return true;
	return !host->awaits_agent && !host->is_shared && (path_families_of_host(host) >> family_of(&dip->dip) & 1) == 0;
}

static enum unreached_cause find_cause(const struct dip_probes *p, const struct store *store,
                                       const struct dip_info *dip)
{
	const uint32_t family = tunnel_family_of(dip);
	const struct node_info *host = store_lookup_host(store, dip->host);
	if (host != nullptr && lacks_family(p, dip, host))
		return UNREACHED_FAMILY;
	const struct probed_host *h = path_probes_lookup(p->paths, dip->host);
	return h != nullptr && h->paths[family].state == PATH_SILENT ? UNREACHED_HOST : UNREACHED_ROUTE;
}

// ---- tests ----

void dip_probes_on_change(struct dip_probes *p, const struct store *store, const struct tables_change *change)
{
	for (uint32_t i = 0; i < change->n_vips; i++) {
		const struct vip_config *vip = store_lookup_vip(store, &change->vips[i]);
		if (vip == nullptr || !is_own_vip(p, store, vip))
			continue;
		for (uint32_t k = 0; k < DIP_PROBES_FIRST_DIPS && p->urgent.n < URGENT_MAX; k++) {
			const struct ip_addr *dip = nth_dip(store, vip, k);
			if (dip == nullptr || keyed_array_put(&p->urgent, dip) == nullptr) // the pass will get to it
				break;
		}
	}
}

static bool is_under_test(const struct dip_probes *p, const struct ip_addr *dip)
{
	for (uint32_t i = 0; i < N_TESTS; i++)
		if (ip_addr_equal(&p->tests[i].dip, dip))
			return true;
	return false;
}

static void end_test(struct dip_probes *p, struct dip_test *t, bool is_unreached)
{
	struct unreached_dip *u = is_unreached ? keyed_array_put(&p->unreached, &t->dip) : nullptr;
	if (u != nullptr)
		*u = (struct unreached_dip){ t->dip, t->tunnel_dst, p->step, false };
	else
		keyed_array_remove(&p->unreached, &t->dip);
	keyed_array_remove(&p->urgent, &t->dip);
	*t = (struct dip_test){};
}

// Begins a test of the DIP. Returns false if its outcome is clear without a probe, or if no host could answer one.
static bool begin_test(struct dip_probes *p, struct dip_test *t, const struct store *store, const struct ip_addr *addr,
                       struct mono_time now)
{
	const struct dip_info *dip = store_lookup_dip(store, addr);
	const struct node_info *host = dip != nullptr ? store_lookup_host(store, dip->host) : nullptr;
	*t = (struct dip_test){ .dip = *addr, .began_us = now.us };
	if (host == nullptr) {
		end_test(p, t, false);
		return false;
	}
	t->tunnel_dst = dip_info_tunnel_dst(dip);
	t->probed = dip_info_has_via(dip) ? dip->via : dip->dip;
	const bool is_hopeless = lacks_family(p, dip, host);
	if (!is_hopeless && (path_families_of_host(host) >> family_of(&t->tunnel_dst) & 1) != 0)
		return true;
	end_test(p, t, is_hopeless);
	return false;
}

// Gives a free test the next urgent DIP below *cursor. Returns false if there is none.
static bool begin_urgent_test(struct dip_probes *p, struct dip_test *t, const struct store *store, uint32_t *cursor,
                              struct mono_time now)
{
	if (*cursor > p->urgent.n) // the pass has settled one
		*cursor = p->urgent.n;
	while (*cursor > 0) {
		const struct ip_addr dip = *(const struct ip_addr *)keyed_array_at(&p->urgent, --*cursor);
		if (!is_under_test(p, &dip) && begin_test(p, t, store, &dip, now))
			return true;
	}
	return false;
}

// Starts the next pass, and forgets the DIPs that the last one has not met.
static void begin_pass(struct dip_probes *p)
{
	for (uint32_t i = p->unreached.n; i-- > 0;) {
		const struct unreached_dip u = *(const struct unreached_dip *)keyed_array_at(&p->unreached, i);
		if (u.step < p->pass_began && !is_under_test(p, &u.dip))
			keyed_array_remove(&p->unreached, &u.dip);
	}
	p->pass_began = p->step;
	p->vip_idx = 0;
	p->dip_idx = 0;
}

// Gives a free test the next DIP of the pass. Returns false if there is none, or if *n_looks is used up.
static bool begin_next_test(struct dip_probes *p, struct dip_test *t, const struct store *store, uint32_t *n_looks,
                            struct mono_time now)
{
	for (; *n_looks > 0 && p->vip_idx < store->vips.n; --*n_looks) {
		const struct vip_config *vip = store_vip(store, p->vip_idx);
		const struct ip_addr *dip = is_own_vip(p, store, vip) ? nth_dip(store, vip, p->dip_idx++) : nullptr;
		if (dip == nullptr) {
			p->vip_idx++;
			p->dip_idx = 0;
		} else if (!is_under_test(p, dip) && begin_test(p, t, store, dip, now)) {
			return true;
		}
	}
	return false;
}

// Returns true if the tunnels no longer go where the test's probes do.
static bool is_outdated(const struct dip_test *t, const struct store *store)
{
	const struct dip_info *dip = store_lookup_dip(store, &t->dip);
	return dip == nullptr || !is_tunnelled_to(dip, &t->tunnel_dst);
}

// Ends a test whose probes were all lost. The DIP must be attached.
static void fail_test(struct dip_probes *p, struct dip_test *t, const struct store *store)
{
	const struct dip_info *dip = store_lookup_dip(store, &t->dip);
	end_test(p, t, true);
	struct unreached_dip *u = keyed_array_lookup(&p->unreached, &dip->dip);
	if (u != nullptr)
		u->was_host_lost = find_cause(p, store, dip) == UNREACHED_HOST;
}

uint32_t dip_probes_step(struct dip_probes *p, const struct store *store, struct mono_time now,
                         struct path_note ret_probes[DIP_PROBES_PER_STEP])
{
	struct dip_test *due = &p->tests[++p->step % DIP_PROBES_RETRY_STEPS * DIP_PROBES_PER_STEP];
	for (struct dip_test *t = due; t < due + DIP_PROBES_PER_STEP; t++) {
		if (t->n_sent > 0 && is_outdated(t, store))
			end_test(p, t, false);
		else if (t->n_sent == PATH_PROBES_DECISIVE)
			fail_test(p, t, store);
	}
	if (p->vip_idx >= store->vips.n && p->step - p->pass_began >= DIP_PROBES_PASS_STEPS)
		begin_pass(p);
	uint32_t urgent_cursor = p->urgent.n;
	uint32_t n_looks = LOOKS_PER_STEP;
	uint32_t n = 0;
	for (struct dip_test *t = due; t < due + DIP_PROBES_PER_STEP; t++) {
		const bool is_busy = t->n_sent > 0 || begin_urgent_test(p, t, store, &urgent_cursor, now);
		if (!is_busy && !begin_next_test(p, t, store, &n_looks, now))
			continue;
		t->n_sent++;
		ret_probes[n++] = (struct path_note){ .addr = pin_addr_from_ip6(t->probed.bytes),
			                                  .stamp_us = now.us,
			                                  .cookie = PATH_COOKIE_OF_DIP | (uint32_t)(t - p->tests) };
	}
	return n;
}

void dip_probes_on_answer(struct dip_probes *p, const struct path_note *answer)
{
	const uint32_t i = answer->cookie & ~PATH_COOKIE_OF_DIP;
	if (i >= N_TESTS || p->tests[i].n_sent == 0 || answer->stamp_us < p->tests[i].began_us)
		return;
	end_test(p, &p->tests[i], false);
}

// ---- verdicts ----

bool dip_probes_is_testing(const struct dip_probes *p, const struct store *store, const struct vip_config *vip)
{
	for (uint32_t i = 0; i < DIP_PROBES_FIRST_DIPS; i++) {
		const struct ip_addr *dip = nth_dip(store, vip, i);
		if (dip != nullptr && keyed_array_lookup(&p->urgent, dip) != nullptr)
			return true;
	}
	return false;
}

// Returns the DIP's attachment if the DIP is unreached, and otherwise NULL.
static const struct dip_info *lookup_unreached(const struct dip_probes *p, const struct store *store,
                                               const struct ip_addr *addr)
{
	const struct unreached_dip *u = keyed_array_lookup(&p->unreached, addr);
	const struct dip_info *dip = u != nullptr ? store_lookup_dip(store, addr) : nullptr;
	if (dip == nullptr || !is_tunnelled_to(dip, &u->tunnel_dst))
		return nullptr;
	const bool is_host_back = u->was_host_lost && find_cause(p, store, dip) != UNREACHED_HOST;
	return is_host_back ? nullptr : dip;
}

// Adds a list's DIPs to the report.
static void count_list(const struct dip_probes *p, const struct store *store, struct dip_list list, bool is_snat,
                       struct unreached_vip *report)
{
	uint32_t n_reached = 0;
	for (uint32_t i = 0; i < list.n; i++) {
		const struct ip_addr *addr = dip_at(list, i);
		if (store_lookup_dip(store, addr) == nullptr)
			continue;
		report->n_dips++;
		n_reached += lookup_unreached(p, store, addr) == nullptr;
	}
	for (uint32_t i = 0; i < list.n; i++) {
		const struct dip_info *dip = lookup_unreached(p, store, dip_at(list, i));
		if (dip == nullptr)
			continue;
		const enum unreached_cause cause = find_cause(p, store, dip);
		if (cause == UNREACHED_HOST && (is_snat || n_reached > 0))
			continue;
		if (report->n_unreached++ > 0)
			continue;
		report->dip = dip->dip;
		report->tunnel_dst = dip_info_tunnel_dst(dip);
		report->cause = (uint8_t)cause;
		memcpy(report->host, dip->host, sizeof report->host);
	}
}

bool dip_probes_report(const struct dip_probes *p, const struct store *store, const struct vip_config *vip,
                       struct unreached_vip *ret_report)
{
	if (p->unreached.n == 0 || !is_own_vip(p, store, vip))
		return false;
	*ret_report = (struct unreached_vip){ .vip = vip->vip };
	for (uint32_t i = 0; i < vip->n_endpoints + 2; i++)
		count_list(p, store, list_at(store, vip, i), i > vip->n_endpoints, ret_report);
	return ret_report->n_unreached > 0;
}
