// Random commands against a pool that is an array with a slot for each address.
#include "tests/support/suite.h"

#include "tests/unit/manager/core/pools/pools.h"

enum { N_SLOTS = 24, GAP = 9, N_NAMES = 30, NONE = -1 };

enum { MANAGER = 6 }; // a request for its address is refused by the leader, and never reaches the state

struct slot {
	enum { FRESH, USED, FREED } use;
	int name; // odd names are of another tenant
	uint64_t until_ms;
	uint32_t freed_in; // the command's number
};

struct model {
	struct slot slots[N_SLOTS];
	int end; // the pool has the slots below, but for GAP
	uint32_t rest_s;
};

static struct model model;
static uint32_t n_commands;
static bool is_v4;

// The addresses cross a byte's end.
static const char *text_of(int slot)
{
	static char texts[N_SLOTS][32];
	const int n = 250 + slot;
	(void)text_format(texts[slot], sizeof texts[slot], is_v4 ? "10.0.%d.%d" : "2001:db8::%x%02x", n / 256, n % 256);
	return texts[slot];
}

// add_machines takes 1 to 6.
static bool is_usable(int slot)
{
	return slot < model.end && slot != GAP && (slot < 1 || slot > 6);
}

static void add_machines(void)
{
	char text[512];
	(void)text_format(
		text, sizeof text,
		"host h %s ; mux m %s ; dip %s h vm1 if1 02:00:00:00:00:01 ; dip %s h vm2 if2 02:00:00:00:00:02 via=%s ; "
		"vip %s other snat %s ; manager 1 %s%s%s:7400 10.9.9.9:7401",
		text_of(1), text_of(2), text_of(3), is_v4 ? "2001:db8:9::1" : "10.9.0.1", text_of(4),
		is_v4 ? "10.9.0.2" : "2001:db8:9::2", text_of(5), is_v4 ? "" : "[", text_of(MANAGER), is_v4 ? "" : "]");
	must_apply(&state, text);
}

static bool is_resting(const struct slot *s)
{
	return s->use == FREED && s->until_ms > now_ms;
}

static int find(int name, unsigned use)
{
	int found = NONE;
	for (int i = 0; i < N_SLOTS; i++)
		if (model.slots[i].use == use && model.slots[i].name == name &&
		    (found == NONE || model.slots[i].freed_in >= model.slots[found].freed_in))
			found = i;
	return found;
}

static int choose(int name)
{
	int best = find(name, find(name, USED) != NONE ? USED : FREED);
	if (best != NONE)
		return best;
	for (int i = 0; i < N_SLOTS; i++) {
		const struct slot *s = &model.slots[i];
		if (s->use == FREED && !is_resting(s) && s->freed_in != n_commands &&
		    (best == NONE || s->until_ms < model.slots[best].until_ms ||
		     (s->until_ms == model.slots[best].until_ms && s->freed_in < model.slots[best].freed_in)))
			best = i;
	}
	for (int i = 0; best == NONE && i < N_SLOTS; i++)
		if (model.slots[i].use == FRESH && is_usable(i))
			best = i;
	return best;
}

// Each of these makes a change, applies it to the model, and says whether it is allowed.
static bool put_vip(int name, int wanted, struct change *c)
{
	const int slot = wanted != NONE ? wanted : choose(name);
	*c = named(name % 2 != 0 ? "bank" : "shop", (uint32_t)name / 2,
	           wanted != NONE ? text_of(wanted)
	           : is_v4        ? "0.0.0.0"
	                          : "::");
	if (slot == NONE || !is_usable(slot) || (find(name, USED) != NONE && find(name, USED) != slot))
		return false;
	struct slot *s = &model.slots[slot];
	const bool is_allowed = s->name == name || (s->use != USED && !is_resting(s));
	*s = (struct slot){ .use = USED, .name = name };
	return is_allowed;
}

static bool delete_vip(int slot, struct change *c)
{
	struct slot *s = &model.slots[slot];
	const bool is_allowed = s->use == USED;
	*c = deletion(addr_of(text_of(slot)));
	*s = (struct slot){ FREED, s->name, now_ms + model.rest_s * 1000ULL, n_commands };
	return is_allowed;
}

static bool set_pool(struct change *c)
{
	char text[160];
	bool is_allowed = true;
	model.end = N_SLOTS - rand() % 6;
	model.rest_s = (uint32_t)rand() % 3 * 10;
	(void)text_format(text, sizeof text, "%s-%s,%s-%s,10.8.0.1,2001:db8:8::1", text_of(GAP + 1), text_of(model.end - 1),
	                  text_of(0), text_of(GAP - 1));
	*c = pool_of("p", text, NULL, model.rest_s);
	c->pool->ranges[2] = c->pool->ranges[2 + is_v4]; // only that of the other family
	c->pool->n_ranges = 3;
	for (int i = 0; i < N_SLOTS; i++) {
		struct slot *s = &model.slots[i];
		is_allowed = is_allowed && (i < model.end || s->use != USED);
		if (i >= model.end)
			s->use = FRESH;
		if (s->until_ms > now_ms + model.rest_s * 1000ULL)
			s->until_ms = now_ms + model.rest_s * 1000ULL;
	}
	return is_allowed;
}

static bool make_change(struct change *c)
{
	const int dice = rand() % 20;
	if (dice == 0 || n_commands == 0)
		return set_pool(c);
	const int wanted = dice < 12 ? rand() % N_SLOTS : NONE;
	return dice < 9 ? delete_vip(rand() % N_SLOTS, c) : put_vip(rand() % N_NAMES, wanted != MANAGER ? wanted : NONE, c);
}

static void compare(void)
{
	struct pool_usage want = { .n_addrs = (uint64_t)model.end - 1 };
	for (int i = 0; i < N_SLOTS; i++) {
		const struct slot *s = &model.slots[i];
		const struct ip_addr addr = addr_of(text_of(i));
		const struct vip_config *vip = store_lookup_vip(&state.store, &addr);
		ck_assert_int_eq(vip != NULL ? 2 * strtol(vip->name + 1, NULL, 10) + (vip->tenant[0] == 'b') : NONE,
		                 s->use == USED ? s->name : NONE);
		ck_assert_int_eq(store_lookup_rest(&state.store, &addr) != NULL, s->use == FREED);
		want.n_used += s->use == USED;
		want.n_resting += is_resting(s);
		want.n_free += is_usable(i) && s->use != USED && !is_resting(s);
		if (is_resting(s) && (want.next_free_ms == 0 || s->until_ms < want.next_free_ms))
			want.next_free_ms = s->until_ms;
	}
	const struct pool_usage got = usage_of_pool(is_v4);
	ck_assert_mem_eq(&got, &want, sizeof got);
}

// Returns the code of the command.
static int step(void)
{
	struct change changes[3];
	const struct model before = model;
	bool is_allowed;
	uint32_t n = 0;
	now_ms += (uint64_t)(rand() % 2) * 1000;
	do
		is_allowed = make_change(&changes[n++]);
	while (is_allowed && n < 3 && rand() % 3 == 0);
	const int code = submit_all(OPERATOR, changes, n);
	ck_assert_msg((code == 0) == is_allowed, "command %u: %s", n_commands, err.text);
	if (!is_allowed)
		model = before;
	if (rand() % 200 == 0)
		replace_by_snapshot(&state);
	compare();
	return code;
}

START_TEST(a_pool_gives_the_addresses_that_an_array_gives)
{
	uint32_t n_full = 0;
	srand(test_seed());
	for (int round = 0; round < 20; round++) {
		is_v4 = round % 2 == 0;
		model = (struct model){ 0 };
		begin_with_pool("10.8.0.1", NULL, 0);
		add_machines();
		for (n_commands = 0; n_commands < 1500; n_commands++)
			n_full += step() == ERR_LIMIT;
		cluster_state_fini(&state);
	}
	ck_assert_uint_gt(n_full, 0);
}
END_TEST

SUITE_MAIN("pools", a_pool_gives_the_addresses_that_an_array_gives)
