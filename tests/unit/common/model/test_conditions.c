// The words of conditions and of nodes' states.
#include "tests/support/suite.h"

#include <string.h>

#include "common/model/conditions/conditions.h"
#include "common/model/node_state.h"
#include "common/model/trouble.h"

// The words of 0.3.0, once for each of their rows. No row may be added to one of them.
static const char released[] =
	"access-list all-absent all-absent-over all-down all-down-over attachment-undone authority-ends bfd-down "
	"bgp-down bird-down blackholed capture-begun card-reset certificate-admitted certificate-ends certificate-ends "
	"certificate-expired certificate-not-renewed certificate-revoked certificate-unusable clients-denied "
	"clients-failing clients-failing clients-failing-over clients-refused clients-unanswered clock-differs "
	"cluster-restored command-refused connection-refused dip-attached dip-detached dip-disowned dip-disowned-over "
	"dip-drained dip-healthy dip-incoming dip-limited dip-move-called-off dip-moved dip-policy-set dip-started "
	"dip-stopped dip-undrained dip-unhealthy dips-down disk-full diverted dropped duplicate-address egress-limit "
	"endpoint-down endpoint-down entry-passed-over events-dropped fail-static fail-static fail-static-endpoint "
	"fail-static-endpoint-over fail-static-over foreign-nodes group-applied group-deleted history-at-limit "
	"host-awaited host-away host-back host-dead host-drained host-gone host-gone host-joined host-lossy "
	"host-not-reached host-reached host-removed host-silent host-undrained interface-refused isolated keys-turned "
	"large-packets-lost leader-elected leases-revoked limit manager-added manager-down manager-removed "
	"message-refused mld-failed move-blocked moves-not-listening mtu-too-small mux-down mux-down mux-draining "
	"mux-fenced mux-joined mux-lossy mux-overload-over mux-overloaded mux-overloaded mux-removed mux-state "
	"mux-undrained mux-unfenced mux-unused mux-up mux-withdrawn network-broken network-changed no-answer "
	"no-endpoint no-gateway no-leader no-manager no-mux no-return-path no-way-back nodes-reset not-announced "
	"not-announced not-announced not-finalized not-seen not-sent ownership-open path-broken path-lossy paths-broken "
	"paths-whole pool-full port-blocked port-closed port-closed port-closed port-open protection-removed refused "
	"refused restore-needed route-lost route-lost route-missing route-not-accepted route-not-accepted schema-raised "
	"security-group segment-parted settings-changed snapshot-refused snat-exhausted snat-pool-80-percent "
	"snat-pool-exhausted start-refused subscription-elsewhere subscription-refused udp-unanswered unknown "
	"update-refused uplink-degraded vip-applied vip-away vip-blackholed vip-conflict vip-deleted vip-diverted "
	"vip-limited vip-policed vip-restored vip-still-comes vip-unannounced vip-withdrawn vip-withdrawn vip-withdrawn "
	"vip-withdrawn-over vm-down vm-silent vm-silent walls-dips-open walls-infrastructure-open workers-missing ";

#define WORD(name, word, ...) word,
#define WORD_AND_END(name, word, ...) word, word TROUBLE_OVER,
// clang-format off
static const char *const words[] = {
	STATE_EVENTS(WORD) LEADER_EVENTS(WORD) AUDIT_EVENTS(WORD) FAULTS(WORD, WORD_AND_END) CLUSTER_NOTES(WORD)
	CHECK_CAUSES(WORD) NULL
};
// clang-format on

static uint32_t count_rows(const char *word)
{
	uint32_t n = 0;
	for (const char *const *w = words; *w != NULL; w++)
		n += strcmp(*w, word) == 0;
	return n;
}

static uint32_t count_released(const char *word)
{
	uint32_t n = 0;
	for (const char *r = released; *r != '\0'; r = strchr(r, ' ') + 1)
		n += strncmp(r, word, strlen(word)) == 0 && r[strlen(word)] == ' ';
	return n;
}

START_TEST(no_new_row_reuses_a_word)
{
	for (const char *const *w = words; *w != NULL; w++)
		ck_assert_msg(count_rows(*w) == 1 || count_rows(*w) == count_released(*w), "\"%s\" is in use", *w);
}
END_TEST

START_TEST(released_words_keep_their_rows)
{
	char word[EVENT_WHAT_BYTES];
	for (const char *r = released; *r != '\0'; r = strchr(r, ' ') + 1) {
		(void)text_format(word, sizeof word, "%.*s", (int)strcspn(r, " "), r);
		ck_assert_msg(count_rows(word) >= count_released(word), "\"%s\" has lost a row", word);
	}
}
END_TEST

START_TEST(every_word_fits_into_an_event)
{
	for (const char *const *w = words; *w != NULL; w++)
		ck_assert_msg(strlen(*w) < EVENT_WHAT_BYTES, "\"%s\" is too long", *w);
}
END_TEST

START_TEST(the_trouble_of_a_newer_program_has_a_fallback_row)
{
	for (enum fault_type type = 0; type < N_FAULT_TYPES; type++)
		ck_assert_int_eq(fault_parse(fault_rows[type].word), type);
	ck_assert_int_eq(fault_parse("of-a-newer-mux"), FAULT_UNKNOWN);
	ck_assert_int_eq(fault_rows[FAULT_UNKNOWN].severity, SEVERITY_FAIL);
}
END_TEST

START_TEST(states_keep_their_released_words)
{
	static const struct {
		const char *word;
		enum node_state state;
	} rows[] = {
		{ "no-config", NODE_NO_CONFIG },
		{ "ready", NODE_READY },
		{ "announcing", NODE_ANNOUNCING },
		{ "draining", NODE_DRAINING },
		{ "drained", NODE_DRAINED },
		{ "fenced", NODE_FENCED },
		{ "withdrawn", NODE_WITHDRAWN },
		{ "no-gateway", NODE_NO_GATEWAY },
		{ "isolated", NODE_ISOLATED },
		{ "unreachable", NODE_UNREACHABLE },
		{ "down", NODE_DOWN },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		ck_assert_int_eq(node_state_parse(rows[i].word), rows[i].state);
		ck_assert_str_eq(node_state_name(rows[i].state), rows[i].word);
	}
	ck_assert_int_eq(node_state_parse("of-a-newer-mux"), NODE_UNKNOWN);
	ck_assert_int_eq(node_state_parse(""), NODE_UNKNOWN);
}
END_TEST

SUITE_MAIN("conditions", no_new_row_reuses_a_word, released_words_keep_their_rows, every_word_fits_into_an_event,
           the_trouble_of_a_newer_program_has_a_fallback_row, states_keep_their_released_words)
