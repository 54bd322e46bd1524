// What a mux says of itself, when it has more VIPs than one message has room for.
#include "tests/support/suite.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/text.h"
#include "mux/io/status.h"

enum { N_VIPS = 5000 };

static struct store store;
static struct vip_slots slots;
static struct vip_counters *counters;
static struct vip_sums *bases;
static struct gate gate;
static struct loop loop;
static struct workers workers;
static struct path_probes paths;

static void add_vip(struct change_list *changes, const char *format, unsigned i)
{
	char text[IP_ADDR_TEXT_BYTES];
	struct vip_config *vip = memory_array(1, sizeof *vip);
	(void)text_format(text, sizeof text, format, 0x1000 + i);
	ck_assert_int_eq(ip_addr_parse(text, &vip->vip, &(struct error){ 0 }), 0);
	vip->n_snat_dips = 1;
	vip->snat_dips = memory_array(1, sizeof *vip->snat_dips);
	struct change put = { .key = { .kind = OBJECT_VIP, .addr = vip->vip }, .vip = vip };
	ck_assert_int_eq(change_list_append(changes, &put), 0);
}

// All have counted whatever there is, and much of it.
static void set_up(const char *format)
{
	struct change_list changes = { 0 };
	for (unsigned i = 0; i < N_VIPS; i++)
		add_vip(&changes, format, i);
	ck_assert_int_eq(store_apply_update(&store, &changes, true, 7), 0);
	change_list_fini(&changes);
	vip_slots_init(&slots);
	ck_assert_int_eq(vip_slots_update(&slots, &store, NULL), 0);
	counters = memory_aligned(64, sizeof *counters);
	bases = memory_array(VIP_SLOTS_MAX, sizeof *bases);
	memset(counters, 0x7f, sizeof *counters);
	gate_init(&gate, 1000, mono_from_us(1));
	loop.gate = &gate;
	workers.n = workers.vips.n = 1;
	workers.loops[0] = &loop;
	workers.vips.workers[0] = counters;
}

static void tear_down(void)
{
	store_fini(&store);
	memory_free(counters);
	memory_free(bases);
}

// As its leader gets it.
static struct message send_status(uint32_t vip_page)
{
	static const struct routes routes;
	static const struct snat_maps maps;
	static struct segment segments[2];
	static struct vip_probes vip_probes;
	struct status_facts facts = { .workers = &workers,
		                          .segments = segments,
		                          .routes = &routes,
		                          .store = &store,
		                          .snat = &maps,
		                          .slots = &slots,
		                          .paths = &paths,
		                          .vip_probes = &vip_probes,
		                          .bases = bases };
	struct message m = { .type = MESSAGE_STATUS_REPLY,
		                 .request_id = 1,
		                 .status = { .role = ROLE_MUX, .vip_page = vip_page } };
	struct message got;
	struct error err = { 0 };
	uint8_t *bytes;
	size_t n;
	status_fill(&m.status, &facts);
	ck_assert_int_eq(message_encode(&m, &bytes, &n), 0);
	ck_assert_uint_lt(n, MESSAGE_MAX_BYTES - 64 * 1024); // with room for top talkers
	ck_assert_int_eq(message_decode(bytes, n, &got, &err), 0);
	ck_assert_uint_eq(got.status.n_counters, m.status.n_counters);
	memory_free(bytes);
	message_fini(&m);
	return got;
}

static uint32_t count(const struct message *m, const char *name)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < m->status.n_counters; i++)
		n += strcmp(m->status.counters[i].name, name) == 0;
	return n;
}

START_TEST(as_many_vips_as_fit_into_a_message_are_there_as_a_whole)
{
	static const struct {
		const char *format;
		uint32_t least;
	} rows[] = {
		{ "2001:db8::%x", 1500 },
		{ "2001:1db8:1111:2222:3333:4444:5555:%x", 500 },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		set_up(rows[i].format);
		struct message m = send_status(0);
		uint32_t n = count(&m, "vip_packets");
		printf("%s: %u of %d VIPs\n", rows[i].format, n, N_VIPS);
		ck_assert_uint_ge(n, rows[i].least);
		ck_assert_uint_lt(n, N_VIPS);
		ck_assert_uint_eq(count(&m, "vip_over_fair_share"), n);
		ck_assert_uint_eq(count(&m, "vip_snat_bytes"), n);
		ck_assert_uint_eq(count(&m, "drops"), DROP_REASON_COUNT - 1);
		message_fini(&m);
		tear_down();
	}
}
END_TEST

static uint32_t count_in_pages(const char *name)
{
	uint32_t n = 0;
	for (uint32_t page = 1, n_pages = 1; page <= n_pages + 1; page++) { // and one beyond the last
		struct message m = send_status(page);
		n_pages = m.status.n_vip_pages;
		n += count(&m, name);
		ck_assert_int_eq(count(&m, "drops") > 0, page == 1);
		message_fini(&m);
	}
	return n;
}

START_TEST(pages_have_the_first_vips_and_all_others_that_had_packets)
{
	set_up("2001:1db8:1111:2222:3333:4444:5555:%x");
	ck_assert_uint_eq(count_in_pages("vip_snat_bytes"), N_VIPS);
	memset(counters, 0, sizeof *counters);
	counters->refused[N_VIPS - 1].denied = 1;
	ck_assert_uint_eq(count_in_pages("vip_packets"), STATUS_FIRST_VIPS + 1);
	tear_down();
}
END_TEST

START_TEST(a_page_has_room_for_the_punts_of_all_its_vips)
{
	set_up("2001:1db8:1111:2222:3333:4444:5555:%x");
	ck_assert_uint_eq(count_in_pages("punts") + count_in_pages("vip_punts"), 0);
	workers.punts = memory_array(1, sizeof *workers.punts);
	memset(workers.punts->vips, 0xff, N_VIPS * sizeof *workers.punts->vips);
	ck_assert_uint_eq(count_in_pages("vip_punts"), N_VIPS);
	ck_assert_uint_gt(count_in_pages("punts"), 0);
	struct message unpaged = send_status(0);
	ck_assert_uint_eq(count(&unpaged, "vip_punts"), 0);
	message_fini(&unpaged);
	memory_free(workers.punts);
	workers.punts = NULL;
	tear_down();
}
END_TEST

SUITE_MAIN("mux status", a_page_has_room_for_the_punts_of_all_its_vips,
           as_many_vips_as_fit_into_a_message_are_there_as_a_whole,
           pages_have_the_first_vips_and_all_others_that_had_packets)
