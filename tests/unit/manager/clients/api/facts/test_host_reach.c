// What people and programs read of who reaches a host.
#include "tests/support/suite.h"

#include <string.h>

#include "manager/clients/api/facts/host_reach.h"
#include "manager/clients/api/status/evaluate.h"
#include "tests/unit/manager/objects.h"

START_TEST(a_host_is_said_to_be_reached_by_whoever_reaches_it)
{
	static const struct {
		const char *gone; // its mark
		struct path_sum paths;
		const char *word;
		const char *text;
	} rows[] = {
		{ "", { 0 }, NULL, "" },
		{ "", { .n_reaching = 2 }, "reached", "2 of 2 muxes reach it" },
		{ "", { .n_reaching = 1, .n_failing = 1 }, "partly-reached", "1 of 2 muxes reach it" },
		{ "",
		  { .n_reaching = 3, .n_small_only = 1 },
		  "large-packets-lost",
		  "3 of 3 muxes reach it; 1 of them lose large packets on the way" },
		{ "", { .n_failing = 2 }, "unreached", "0 of 2 muxes reach it" },
		{ "gone host1",
		  { .n_reaching = 2 },
		  "managers-cut-off",
		  "gone since 2023-11-14T22:13:20.000Z: 2 of 2 muxes reach it" },
		{ "gone host1", { 0 }, "unreached", "gone since 2023-11-14T22:13:20.000Z: no mux has reported on it" },
		{ "gone host1 silence=2 family=4",
		  { .n_reaching = 2 },
		  "ipv4-unreached",
		  "no mux reaches it over IPv4 since 2023-11-14T22:13:20.000Z; connections over it are given up" },
		{ "gone host1 silence=1",
		  { .n_failing = 2 },
		  "silent",
		  "gone since 2023-11-14T22:13:20.000Z: 0 of 2 muxes reach it" },
		{ "gone host1 silence=2",
		  { .n_failing = 2 },
		  "dead",
		  "gone since 2023-11-14T22:13:20.000Z: 0 of 2 muxes reach it; its connections are given up" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct cluster_state state;
		struct node_status host = { .name = "host1", .role = ROLE_AGENT, .reach = rows[i].paths };
		char buf[HOST_REACH_TEXT_BYTES];
		json_t *document = json_object();
		ck_assert_int_eq(cluster_state_init(&state), 0);
		must_apply(&state, "cluster 7 ; host host1 10.0.0.21");
		must_apply(&state, rows[i].gone);
		const char *word = host_reach_word(&state.store, &host);
		ck_assert_pstr_eq(word, rows[i].word);
		ck_assert_str_eq(host_reach_format(&state.store, &host, buf), rows[i].text);
		host_reach_put(document, &state.store, &host);
		ck_assert_pstr_eq(json_string_value(json_object_get(document, "reach")), rows[i].word);
		ck_assert_int_eq(json_is_null(json_object_get(document, "gone")), rows[i].gone[0] == '\0');
		ck_assert_int_eq(json_integer_value(json_object_get(json_object_get(document, "muxes"), "reaching")),
		                 rows[i].paths.n_reaching);
		json_decref(document);
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(loss_is_blamed_on_the_end_that_the_lossy_paths_share)
{
	static const struct {
		const char *hosts[3]; // that each mux names, a letter each
		const char *want;
	} rows[] = {
		{ { "a", "a", "" }, "host-lossy host a;" },
		{ { "", "a", "" }, "path-lossy host a;" },
		{ { "", "abc" }, "mux-lossy mux 1;" },
		{ { "abc", "c", "c" }, "mux-lossy mux 0;host-lossy host c;" },
		{ { "ab", "ba" }, "host-lossy host a;host-lossy host b;" },
		{ { "ab" }, "path-lossy host a;path-lossy host b;" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct trouble troubles[3][3];
		struct node_status muxes[3];
		struct node_list nodes = { .items = muxes };
		struct findings f = { 0 };
		char text[256] = "";
		for (uint32_t m = 0; m < 3 && rows[i].hosts[m] != NULL; m++) {
			muxes[nodes.n++] =
				(struct node_status){ .role = ROLE_MUX, .name = { (char)('0' + m) }, .troubles = troubles[m] };
			for (const char *host = rows[i].hosts[m]; *host != '\0'; host++)
				troubles[m][muxes[m].n_troubles++] = (struct trouble){ .what = "path-lossy", .object = { *host } };
		}
		ck_assert_int_eq(evaluate_loss(&(struct status_facts){ .nodes = &nodes }, &f), 0);
		for (uint32_t k = 0; k < f.n; k++)
			(void)text_format(text + strlen(text), sizeof text - strlen(text), "%s %s;", f.items[k].what,
			                  f.items[k].object);
		ck_assert_str_eq(text, rows[i].want);
		findings_fini(&f);
	}
}
END_TEST

SUITE_MAIN("host_reach", a_host_is_said_to_be_reached_by_whoever_reaches_it,
           loss_is_blamed_on_the_end_that_the_lossy_paths_share)
