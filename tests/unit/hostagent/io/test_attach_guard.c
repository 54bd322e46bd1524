// Which attachments the agent suspects. The link's event loop does not run, so no manager is ever heard.
#include "hostagent/io/attach_guard.h"

#include "tests/support/suite.h"
#include "tests/support/test_pki.h"
#include "tests/support/vip_builder.h"
#include "tests/unit/hostagent/fake_data_plane.h"

static uv_loop_t loop;
static struct data_plane dp = { .managers_interface = "eth1" };
static struct manager_link *manager_link;
static struct node_troubles troubles = { .link = &manager_link };
static struct attach_guard guard;
static struct store store;

static void set_up(void)
{
	static const char *const managers[] = { "127.0.0.1:9" };
	const struct manager_link_config config = { .managers = managers,
		                                        .n_managers = 1,
		                                        .credentials = test_credentials("agent/host1") };
	ck_assert_int_eq(uv_loop_init(&loop), 0);
	ck_assert_int_eq(manager_link_create(&loop, &config, &manager_link, NULL), 0);
	credentials_unref(config.credentials);
	store_init(&store);
	guard = (struct attach_guard){ .dp = &dp, .link = manager_link, .troubles = &troubles, .host = "host1" };
}

static void tear_down(void)
{
	store_fini(&store);
	manager_link_destroy(manager_link);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
}

static void attach(const char *dip, const char *interface)
{
	struct change change = test_put_dip(dip, "host1", interface);
	attach_guard_on_update(&guard, &store, &(struct change_list){ .n = 1, .items = &change }, 1000);
	ck_assert_int_eq(store_apply(&store, &change), 0);
}

// Returns the number of the first changes that the guard makes in a minute of silence.
static uint32_t stay_silent(struct change ret_changes[CUT_OFF_MAX])
{
	uint32_t n = 0;
	for (uint64_t now_ms = 1000; n == 0 && now_ms <= 60000; now_ms += 1000)
		n = attach_guard_tend(&guard, &store, now_ms, ret_changes);
	return n;
}

START_TEST(an_outage_after_the_start_of_a_vm_does_not_detach_it)
{
	struct change changes[CUT_OFF_MAX];
	set_up();
	attach("10.1.1.11", "vnet0");
	ck_assert_uint_eq(stay_silent(changes), 0);
	tear_down();
}
END_TEST

START_TEST(only_the_interface_that_may_carry_the_host_is_taken_back)
{
	struct change changes[CUT_OFF_MAX];
	set_up();
	attach("10.1.1.11", "vnet0");
	attach("10.1.1.12", "eth1");
	ck_assert_uint_eq(stay_silent(changes), 1);
	const struct ip_addr wrong = test_addr("10.1.1.12");
	ck_assert(changes[0].is_delete && ip_addr_equal(&changes[0].key.addr, &wrong));
	tear_down();
}
END_TEST

SUITE_MAIN("attach_guard", an_outage_after_the_start_of_a_vm_does_not_detach_it,
           only_the_interface_that_may_carry_the_host_is_taken_back)
