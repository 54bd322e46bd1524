// When a VIP takes a port over from the server that has its address.
#include "tests/support/suite.h"

#include "common/model/routes/takeover.h"
#include "common/packet/headers.h"
#include "tests/support/vip_builder.h"

#define VIP "192.0.2.200"
#define OWN "192.0.2.11"

START_TEST(a_service_that_is_bound_to_the_vip_keeps_its_port_even_without_a_probe)
{
	static const struct {
		const char *second_socket;
		const char *dip;
		uint16_t dip_port;
		bool as_is;
		enum takeover_state want;
	} rows[] = {
		{ "127.0.0.1", OWN, 53, false, TAKEOVER_BOUND },
		{ "::", OWN, 53, false, TAKEOVER_BOUND },
		{ "0.0.0.0", OWN, 53, false, TAKEOVER_DONE },
		{ OWN, OWN, 53, false, TAKEOVER_DONE },
		{ "127.0.0.1", OWN, 5353, false, TAKEOVER_DONE },
		{ "127.0.0.1", OWN, 53, true, TAKEOVER_DONE },
		{ "127.0.0.1", "192.0.2.12", 53, false, TAKEOVER_DONE },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct vip_config *vip = test_empty_vip(VIP);
		struct endpoint *e = test_add_endpoint(vip, IP_PROTO_UDP, 53, 0, rows[i].dip, rows[i].dip_port);
		struct listener sockets[] = { { vip->vip, 53, IP_PROTO_UDP },
			                          { test_addr(OWN), 53, IP_PROTO_TCP },
			                          { test_addr(rows[i].second_socket), 53, IP_PROTO_UDP } };
		struct takeover t = { .state = TAKEOVER_DOWN };
		e->as_is = rows[i].as_is;
		takeover_step(&t, &(struct takeover_facts){ .vip = vip, .listeners = { 3, sockets }, .own = test_addr(OWN) },
		              e);
		ck_assert_msg(t.state == rows[i].want, "row %zu", i);
		vip_config_destroy(vip);
	}
}

START_TEST(a_port_waits_for_a_probe_and_goes_back_unless_the_vip_keeps_clients_out)
{
	struct vip_config *vip = test_vip(VIP, "shop", (const char *const[]){ OWN, NULL });
	struct endpoint *e = vip->endpoints;
	struct generation g = { .n_members = 1, .members = &(struct maglev_member){ test_addr(OWN), 1 } };
	struct endpoint_history h = { .port = 80, .protocol = IP_PROTO_TCP, .n_generations = 1, .generations = &g };
	struct takeover_facts f = { .vip = vip, .history = &(struct vip_history){ .n_endpoints = 1, .endpoints = &h } };
	struct takeover t = { .state = TAKEOVER_DOWN };
	static const struct {
		uint32_t at_ms;
		bool is_down;
		uint32_t n_access;
		enum takeover_state want;
	} steps[] = {
		{ 0, false, 1, TAKEOVER_PROBING },     { 500, true, 1, TAKEOVER_DOWN },    { 9000, false, 1, TAKEOVER_PROBING },
		{ 11499, false, 1, TAKEOVER_PROBING }, { 11500, false, 1, TAKEOVER_DONE }, { 12000, true, 1, TAKEOVER_DONE },
		{ 13000, true, 0, TAKEOVER_DOWN },
	};
	e->probe = (struct probe){ .type = PROBE_TCP, .timeout_ms = 1000 };
	for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
		f.now = mono_from_us(steps[i].at_ms * 1000ull);
		h.is_down = steps[i].is_down;
		e->n_access = steps[i].n_access;
		takeover_step(&t, &f, e);
		ck_assert_msg(t.state == steps[i].want && t.has_served == (i >= 4), "step %zu", i);
	}
	vip_config_destroy(vip);
}

SUITE_MAIN("takeover", a_service_that_is_bound_to_the_vip_keeps_its_port_even_without_a_probe,
           a_port_waits_for_a_probe_and_goes_back_unless_the_vip_keeps_clients_out)
