#include "mux/core/health/prefix_probes.h"

#include <stdcountof.h>
#include <string.h>

#include "common/model/objects/covered.h"
#include "common/model/objects/machine.h"

// The positions of the two queries to the host among the probes of a test, counted from 1.
constexpr uint32_t FIRST_QUERY = 2;
constexpr uint32_t LAST_QUERY = FIRST_QUERY + PATH_PROBES_DECISIVE + 1;
constexpr uint32_t COOKIE_OF_QUERY = 1u << 16; // above the number of the test

void prefix_probes_init(struct prefix_probes *p, const struct path_probes *paths, const char *own_name)
{
	*p = (struct prefix_probes){ .paths = paths,
		                         .own_name = own_name,
		                         .prefixes = KEYED_ARRAY(struct probed_prefix, key) };
}

void prefix_probes_fini(struct prefix_probes *p)
{
	keyed_array_fini(&p->prefixes);
}

static uint32_t family_of(const struct ip_addr *addr)
{
	return ip_addr_is_v4(addr) ? PATH_IP4 : PATH_IP6;
}

// Returns the node's address of this family, which is unspecified if it has none.
static struct ip_addr address_in(const struct node_info *node, uint32_t family)
{
	if (family_of(&node->addr) == family)
		return node->addr;
	return family == PATH_IP6 ? node->addr6 : (struct ip_addr){};
}

static void set_verdict(struct prefix_probes *p, struct probed_prefix *x, enum prefix_verdict verdict)
{
	p->has_changed |= x->verdict != verdict;
	x->verdict = verdict;
}

// ---- the scan of the DIPs ----

// Returns the prefix by which routers accept or refuse the route of this address. If the site names none, that is taken
// to be its /24 or /64.
static struct ip_prefix find_prefix(const struct store *store, const struct node_info *host, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < host->n_prefixes; i++)
		if (ip_prefix_contains(&host->prefixes[i], addr))
			return host->prefixes[i];
	for (uint32_t i = 0; i < host->n_added_prefixes; i++)
		if (ip_prefix_contains(&host->added_prefixes[i], addr))
			return host->added_prefixes[i];
	const struct ip_prefix *of_networks = cluster_settings_network_prefix(&store->settings, addr);
	if (of_networks != nullptr)
		return *of_networks;
	struct ip_prefix subnet = { *addr, ip_addr_is_v4(addr) ? 24 : 64 };
	const size_t n_host_bytes = ip_addr_is_v4(addr) ? 1 : 8;
	memset(subnet.addr.bytes + sizeof subnet.addr.bytes - n_host_bytes, 0, n_host_bytes);
	return subnet;
}

// Returns true if it is this DIP's turn, or a later one's. A DIP whose test has failed keeps its turn.
static bool is_due(const struct probed_prefix *x, const struct ip_addr *dip)
{
	const int order = ip_addr_compare(dip, &x->tested);
	return order > 0 || (order == 0 && x->verdict != PREFIX_WELL);
}

// Notes that the prefix has this DIP. DIPs come in ascending order, so the prefix gets the first one that is due, or
// else its lowest.
static void offer_dip(struct prefix_probes *p, const char *host, const struct ip_prefix *prefix,
                      const struct ip_addr *dip)
{
	struct prefix_key key = { .addr = prefix->addr, .bits = prefix->bits };
	text_copy(key.host, sizeof key.host, host);
	struct probed_prefix *x = keyed_array_put(&p->prefixes, &key);
	if (x == nullptr) // the next pass tries again
		return;
	if (x->pass != p->pass || (!is_due(x, &x->chosen) && is_due(x, dip)))
		x->chosen = *dip;
	x->pass = p->pass;
}

static void scan_dip(struct prefix_probes *p, const struct store *store, const struct dip_info *dip)
{
	if (!dip_probes_is_tester(store, p->own_name, dip->host, strlen(dip->host)))
		return;
	const struct node_info *host = store_lookup_host(store, dip->host);
	if (host == nullptr || host->awaits_agent || host->is_revoked || node_info_shares(host, &dip->dip))
		return;
	const struct ip_addr dst = dip_info_tunnel_dst(dip);
	const struct ip_prefix prefix = find_prefix(store, host, &dst);
	offer_dip(p, dip->host, &prefix, &dip->dip);
	const struct ip_prefix *relayed = cluster_settings_network_prefix(&store->settings, &dip->dip);
	if (relayed != nullptr && dip->locator_stage == LOCATOR_ALONE)
		offer_dip(p, "", relayed, &dip->dip);
}

// Goes on from an address and not from an index, since a DIP that is skipped would lose its verdict.
static void scan_dips(struct prefix_probes *p, const struct store *store)
{
	const struct object_key last = object_key_of_addr(OBJECT_DIP, &p->scanned);
	uint32_t i = store_seek(&store->dips, &last);
	for (const uint32_t end = i + PREFIX_PROBES_LOOKS; i < end && i < store->dips.n; i++) {
		scan_dip(p, store, store_dip(store, i));
		p->scanned = store_dip(store, i)->dip;
	}
	p->is_scanning = i < store->dips.n;
}

static void begin_pass(struct prefix_probes *p, const struct store *store)
{
	uint32_t families = 0;
	for (uint32_t i = 0; i < store->muxes.n; i++)
		families |= 1u << family_of(&store_mux(store, i)->addr) |
		            (uint32_t)!ip_addr_is_unspecified(&store_mux(store, i)->addr6) << PATH_IP6;
	for (uint32_t family = 0; family < PATH_FAMILIES; family++)
		p->has_muxes_in[family] = (families >> family & 1) != 0;
	p->pass++;
	p->pass_began = p->step;
	p->is_scanning = true;
	p->scanned = (struct ip_addr){};
	p->prefix_idx = 0;
}

// ---- tests ----

static void end_test(struct prefix_probes *p, struct prefix_test *t, enum prefix_verdict verdict)
{
	struct probed_prefix *x = keyed_array_lookup(&p->prefixes, &t->key); // a prefix stays while it is under test
	x->is_under_test = false;
	set_verdict(p, x, verdict);
	*t = (struct prefix_test){};
}

// Returns what follows from the addresses of the host and the muxes alone. On a shared uplink, the kernel may route
// for a plain VM without an address of its family, and a segment's members need no mux.
static enum prefix_verdict check_families(const struct prefix_probes *p, const struct store *store,
                                          const struct node_info *host, const struct ip_addr *dst)
{
	const uint32_t family = family_of(dst);
	const struct ip_addr own = address_in(host, family);
	if (store->hosts.n == 1 || (host->is_shared && !network_prefixes_contain(&store->settings, dst)))
		return PREFIX_WELL;
	if (ip_addr_is_unspecified(&own))
		return PREFIX_HOST_LACKS_FAMILY;
	return p->has_muxes_in[family] || host->is_shared ? PREFIX_WELL : PREFIX_MUXES_LACK_FAMILY;
}

// Prepares a test of the prefix. Returns false if there is nothing to send, and then sets the verdict.
static bool prepare_test(struct prefix_probes *p, const struct store *store, struct probed_prefix *x,
                         struct prefix_test *t)
{
	const uint32_t family = family_of(&x->key.addr);
	const struct dip_info *dip = store_lookup_dip(store, &x->chosen);
	const struct node_info *host = store_lookup_host(store, x->key.host);
	enum prefix_verdict verdict = PREFIX_WELL;
	*t = (struct prefix_test){ .key = x->key, .probed = x->key.addr }; // no member has a block's first address
	bool can_send = x->key.host[0] == '\0' && p->may_ping;
	if (dip != nullptr && host != nullptr) {
		x->tested = dip->dip;
		x->tunnel_dst = dip_info_tunnel_dst(dip);
		t->probed = dip_info_has_via(dip) ? dip->via : dip->dip; // the worker finds a member's locator itself
		t->host = address_in(host, family);
		can_send = !ip_addr_is_unspecified(&t->host);
		verdict = check_families(p, store, host, &x->tunnel_dst);
	}
	if (can_send && p->paths->has_family[family])
		return true;
	set_verdict(p, x, verdict);
	return false;
}

// Gives a free test the next prefix of the pass, and forgets prefixes that have no DIP left. Returns false if there is
// no next one, or if *n_looks is used up.
static bool begin_test(struct prefix_probes *p, const struct store *store, struct prefix_test *t, uint32_t *n_looks)
{
	for (; !p->is_scanning && *n_looks > 0 && p->prefix_idx < p->prefixes.n; --*n_looks) {
		struct probed_prefix *x = keyed_array_at(&p->prefixes, p->prefix_idx++);
		if (x->is_under_test)
			continue;
		if (x->pass != p->pass) {
			const struct prefix_key key = x->key;
			set_verdict(p, x, PREFIX_WELL);
			keyed_array_remove(&p->prefixes, &key);
			p->prefix_idx--; // the last prefix has taken its place
		} else if (prepare_test(p, store, x, t)) {
			x->is_under_test = true;
			return true;
		}
	}
	return false;
}

// Ends a test that has waited in vain for its host, or has lost its last ping. Since a network may filter pings, their
// loss counts only if the prefix has answered before, or the operator has vouched for them.
static void end_if_decided(struct prefix_probes *p, struct prefix_test *t)
{
	const bool is_ping = t->key.host[0] == '\0';
	if (t->awaits_host || (is_ping && !p->may_ping)) {
		end_test(p, t, PREFIX_WELL);
	} else if (is_ping && t->n_sent == PATH_PROBES_DECISIVE) {
		const struct probed_prefix *x = keyed_array_lookup(&p->prefixes, &t->key);
		end_test(p, t, x->has_replied || p->are_pings_allowed ? PREFIX_UNREACHED : PREFIX_WELL);
	}
}

static struct path_note make_probe(struct prefix_probes *p, struct prefix_test *t, struct mono_time now)
{
	const bool is_ping = t->key.host[0] == '\0';
	struct path_note probe = { .addr = pin_addr_from_ip6(t->probed.bytes),
		                       .stamp_us = now.us,
		                       .cookie = PATH_COOKIE_OF_PREFIX | (uint32_t)(t - p->tests) };
	probe.cookie |= is_ping ? PATH_COOKIE_OF_VIP : PATH_COOKIE_OF_DIP;
	if (t->n_sent++ == 0)
		t->began_us = now.us;
	else
		p->quiet_steps = PREFIX_PROBES_QUIET_STEPS;
	t->awaits_host = !is_ping && (t->n_sent == FIRST_QUERY || t->n_sent == LAST_QUERY);
	if (t->awaits_host) {
		probe.next = probe.addr;
		probe.addr = pin_addr_from_ip6(t->host.bytes);
		probe.cookie |= COOKIE_OF_QUERY;
		probe.asks_route = true;
	}
	return probe;
}

static bool is_pass_due(const struct prefix_probes *p)
{
	return !p->is_scanning && p->prefix_idx >= p->prefixes.n && p->quiet_steps == 0 &&
	       p->step - p->pass_began >= PREFIX_PROBES_PASS_STEPS;
}

uint32_t prefix_probes_step(struct prefix_probes *p, const struct store *store, struct mono_time now,
                            struct path_note ret_probes[PREFIX_PROBES_PER_STEP])
{
	struct prefix_test *due = &p->tests[++p->step % PREFIX_PROBES_RETRY_STEPS * PREFIX_PROBES_PER_STEP];
	if (p->quiet_steps > 0)
		p->quiet_steps--;
	if (is_pass_due(p))
		begin_pass(p, store);
	if (p->is_scanning)
		scan_dips(p, store);
	uint32_t n_looks = PREFIX_PROBES_LOOKS;
	uint32_t n = 0;
	for (struct prefix_test *t = due; t < due + PREFIX_PROBES_PER_STEP; t++) {
		if (t->n_sent > 0)
			end_if_decided(p, t);
		if (t->n_sent > 0 || begin_test(p, store, t, &n_looks))
			ret_probes[n++] = make_probe(p, t, now);
	}
	return n;
}

void prefix_probes_on_answer(struct prefix_probes *p, const struct path_note *answer)
{
	const uint32_t i = answer->cookie % COOKIE_OF_QUERY;
	if (i >= countof(p->tests) || p->tests[i].n_sent == 0 || answer->stamp_us < p->tests[i].began_us)
		return;
	struct prefix_test *t = &p->tests[i];
	if (t->key.host[0] == '\0') {
		if (answer->is_unroutable)
			return;
		struct probed_prefix *x = keyed_array_lookup(&p->prefixes, &t->key);
		x->has_replied |= memcmp(answer->addr.bytes, t->probed.bytes, sizeof t->probed.bytes) == 0;
	}
	const bool is_expected =
		(answer->cookie & COOKIE_OF_QUERY) != 0 && memcmp(answer->next.bytes, t->host.bytes, sizeof t->host.bytes) == 0;
	if (!is_expected)
		end_test(p, t, PREFIX_WELL);
	else if (t->n_sent == LAST_QUERY)
		end_test(p, t, PREFIX_UNREACHED);
	else
		t->awaits_host = false;
}
