// What the managers must do before one of them goes away.
#include "tests/support/suite.h"

#include "common/model/schema.h"
#include "manager/clients/api/nodes/server_quorum.h"
#include "tests/unit/manager/objects.h"

static void put(struct store *state, const char *text, bool has_joined)
{
	struct change_list changes = changes_of(text);
	if (has_joined)
		changes.items[0].manager.stands_by = true;
	for (uint32_t i = 0; i < changes.n; i++)
		ck_assert_int_eq(store_apply(state, &changes.items[i]), 0);
	change_list_fini(&changes);
}

// One letter for each manager: L leads, V votes and S stands by. v and s do not answer. These vote, too: H was added by
// hand, D is on a drained server, and M on one whose mux alone is drained.
static enum quorum_step plan_for_first(const char *managers, uint64_t *ret_heir)
{
	static struct cluster_view view;
	char text[160];
	struct store state;
	store_init(&state);
	for (view.n = 0; managers[view.n] != '\0'; view.n++) {
		const char kind = managers[view.n];
		const uint32_t id = view.n + 1;
		view.items[view.n] = (struct replica_view){
			.info = { .id = id, .state = strchr("Ss", kind) != NULL ? MEMBER_STANDS_BY : MEMBER_VOTES },
			.is_member = true,
			.has_answered = strchr("vs", kind) == NULL,
			.reply = { .id = id, .is_leader = kind == 'L' },
		};
		(void)text_format(text, sizeof text, "manager %u 10.0.0.%u:7400 10.0.0.%u:7401 ; mux s%u 10.0.0.%u shared=1",
		                  id, id, id, id, id);
		put(&state, text, id > 1 && kind != 'H');
		(void)text_format(text, sizeof text, "muxdrain s%u%s", id, kind == 'D' ? " cause=server+drain" : "");
		if (kind == 'D' || kind == 'M')
			put(&state, text, false);
	}
	state.schema = SCHEMA_KNOWN;
	const enum quorum_step step = server_quorum_step(&state, &view, 1, ret_heir);
	store_fini(&state);
	return step;
}

START_TEST(a_manager_is_spared_only_if_a_majority_stays)
{
	static const struct {
		const char *managers;
		enum quorum_step step;
	} rows[] = {
		{ "L", QUORUM_NEEDS },      { "LS", QUORUM_YIELD },   { "Ls", QUORUM_NEEDS },  { "SL", QUORUM_SPARES },
		{ "LV", QUORUM_YIELD },     { "VL", QUORUM_YIELD },   { "LH", QUORUM_NEEDS },  { "LD", QUORUM_NEEDS },
		{ "LVV", QUORUM_TRANSFER }, { "VLV", QUORUM_SPARES }, { "VLv", QUORUM_NEEDS }, { "vLV", QUORUM_SPARES },
		{ "VLD", QUORUM_NEEDS },    { "VLM", QUORUM_SPARES },
	};
	uint64_t heir = 0;
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		ck_assert_msg(plan_for_first(rows[i].managers, &heir) == rows[i].step, "%s", rows[i].managers);
	ck_assert(plan_for_first("LVVVD", &heir) == QUORUM_TRANSFER && heir == 4);
}
END_TEST

SUITE_MAIN("server_quorum", a_manager_is_spared_only_if_a_majority_stays)
