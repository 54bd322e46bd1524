// Which handles an agent takes back, and when other addresses get them.
#include "common/base/memory.h"
#include "hostagent/core/handle_sweeper.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/objects.h"

enum { N_LISTED = 3000, N_VIPS = 2 };

static struct store store;
static struct handle_sweeper sweeper;
static struct agent_config *config;
static struct lease_set leases;
static struct addr_ref other;
static struct mono_time now;

static void put(const char *text)
{
	struct change_list changes = changes_of(text);
	ck_assert_int_eq(store_apply_update(&store, &changes, false, store.version + 1), 0);
	change_list_fini(&changes);
}

static void begin(void)
{
	store_init(&store);
	sweeper = (struct handle_sweeper){ .handles = addr_handles_create() };
	leases = (struct lease_set){ .host = "h", .handles = sweeper.handles };
	config = NULL;
	other = ADDR_REF_NONE;
	now = mono_from_us(1);
	put("host h 2001:db8:1::1 ; mux m 2001:db8:2::1 ; dip 2001:db8:77::1 h vm if1 02:00:00:00:00:01");
}

static void end(void)
{
	agent_config_destroy(config);
	lease_set_fini(&leases);
	addr_handles_destroy(sweeper.handles);
	store_fini(&store);
}

static struct ip_addr listed(uint32_t round, uint32_t i)
{
	struct ip_addr addr = addr_of("2001:db8:78::");
	store32(addr.bytes + 8, be32_from(round));
	store32(addr.bytes + 12, be32_from(i + 1));
	return addr;
}

static struct addr_ref handle_of(struct ip_addr addr)
{
	return addr_handles_lookup(sweeper.handles, addr.bytes);
}

static void configure(void)
{
	struct agent_config *next;
	ck_assert_int_eq(agent_config_create(&store, "h", 8, sweeper.handles, config, &next, NULL), 0);
	agent_config_destroy(config);
	config = next;
}

static void replace_lists(uint32_t round)
{
	for (uint32_t v = 0; v < N_VIPS; v++) {
		struct vip_config *vip = vip_of("2001:db8:5::1 shop snat 2001:db8:77::1");
		const struct ip_addr local = vip->snat_dips[0];
		vip->vip.bytes[15] += v;
		memory_free(vip->snat_dips);
		vip->snat_dips = memory_array(1 + N_LISTED, sizeof *vip->snat_dips);
		vip->snat_dips[0] = local;
		for (uint32_t i = 0; i < N_LISTED; i++)
			vip->snat_dips[vip->n_snat_dips++] = listed(round, v * N_LISTED + i);
		ck_assert_int_eq(store_apply(&store, &(struct change){ .key = object_key_of(OBJECT_VIP, vip), .vip = vip }), 0);
	}
	configure();
}

static bool sweep_after_ms(uint32_t ms)
{
	const struct handle_holders holders = { &store, "h", config, &leases, &other, 1 };
	now = mono_add_us(now, ms * 1000ull);
	if (!handle_sweeper_is_due(&sweeper, config, now))
		return false;
	handle_sweeper_run(&sweeper, &holders, now);
	return true;
}

START_TEST(only_what_nothing_names_is_taken_back)
{
	struct snat_order_queue orders = { 0 };
	struct lease lease = { .vip = listed(0, 0), .dip = listed(0, 1), .first_port = 1024, .n_ports = 8, .epoch = 1 };
	begin();
	replace_lists(0);
	ck_assert_int_eq(lease_set_apply(&leases, &(struct lease_list){ .n = 1, .items = &lease }, LEASES_ALL, &orders), 0);
	snat_order_queue_fini(&orders);
	other = handle_of(listed(0, 2));
	replace_lists(1);
	ck_assert(sweep_after_ms(1));
	for (uint32_t i = 0; i < N_VIPS * N_LISTED; i++)
		ck_assert_int_eq(addr_ref_is_none(handle_of(listed(0, i))), i > 2);
	const uint32_t n_in_use = sweeper.handles->n_in_use;
	configure();
	ck_assert_uint_eq(sweeper.handles->n_in_use, n_in_use);
	end();
}
END_TEST

START_TEST(a_handle_rests_before_another_address_gets_it)
{
	begin();
	replace_lists(0);
	replace_lists(1);
	const uint32_t n_before = sweeper.handles->n;
	ck_assert(sweep_after_ms(1));
	replace_lists(2);
	replace_lists(3);
	ck_assert(!sweep_after_ms(HANDLE_REST_MS - 1));
	ck_assert_uint_eq(sweeper.handles->n, n_before + 2 * N_VIPS * N_LISTED);
	for (uint32_t round = 4; round < 10; round++) {
		(void)sweep_after_ms(HANDLE_REST_MS);
		replace_lists(round);
	}
	ck_assert_uint_eq(sweeper.handles->n, n_before + 2 * N_VIPS * N_LISTED);
	end();
}
END_TEST

START_TEST(a_deletion_is_swept_once)
{
	begin();
	replace_lists(0);
	ck_assert(sweep_after_ms(1) && !sweep_after_ms(HANDLE_REST_MS));
	put("-vip 2001:db8:5::1 ; -vip 2001:db8:5::2");
	configure();
	ck_assert(sweep_after_ms(1) && !sweep_after_ms(HANDLE_REST_MS));
	ck_assert_uint_eq(sweeper.handles->n_in_use, 3);
	end();
}
END_TEST

SUITE_MAIN("handle-sweeper", only_what_nothing_names_is_taken_back, a_handle_rests_before_another_address_gets_it,
           a_deletion_is_swept_once)
