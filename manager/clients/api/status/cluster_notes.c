#include "manager/clients/api/status/cluster_notes.h"

#include <stdcountof.h>
#include <string.h>

#include "common/model/conditions/conditions.h"
#include "common/model/objects/spreading.h"
#include "common/model/stored_causes.h"
#include "common/model/schema.h"
#include "common/model/value_text.h"
#include "manager/clients/api/facts/role_view.h"
#include "manager/clients/api/facts/copy_source.h"
#include "manager/clients/api/facts/route_view.h"
#include "manager/clients/api/status/servers.h"
#include "manager/core/clock/clock_record.h"

enum { COVERED_VIPS_NOTED = 8 };

static const struct {
	const char *counter;
	enum note_type note;
} walls[] = {
	{ "walls_infrastructure_open", CLUSTER_NOTE_WALLS_INFRASTRUCTURE_OPEN },
	{ "ownership_open", CLUSTER_NOTE_OWNERSHIP_OPEN },
	{ "walls_dips_open", CLUSTER_NOTE_WALLS_DIPS_OPEN },
};

static void add_note(json_t *notes, enum note_type type)
{
	const struct note_row *row = &note_rows[type];
	json_array_append_new(notes, json_pack("{s:s, s:s}", "what", row->word, "text", row->text));
}

// Adds a note whose row has no text, and takes over `text`.
static void add_named_note(json_t *notes, enum note_type type, json_t *text)
{
	json_array_append_new(notes, json_pack("{s:s, s:o}", "what", note_rows[type].word, "text", text));
}

static bool is_finalized(const struct cluster_view *v)
{
	const uint64_t schema = cluster_reply_counter(cluster_view_best(v), "schema", UINT64_MAX);
	for (uint32_t i = 0; i < v->n; i++)
		if (v->items[i].has_answered && cluster_reply_counter(&v->items[i].reply, SCHEMA_COUNTER, 0) > schema)
			return false;
	return true;
}

json_t *cluster_notes_make(const struct cluster_view *v)
{
	json_t *notes = json_array();
	const struct cluster_reply *best = cluster_view_best(v);
	if (best->cluster_id == 0) // no manager has a state yet
		return notes;
	if (!is_finalized(v))
		add_note(notes, CLUSTER_NOTE_NOT_FINALIZED);
	for (size_t i = 0; i < countof(walls); i++)
		if (cluster_reply_counter(best, walls[i].counter, 0) != 0)
			add_note(notes, walls[i].note);
	const uint64_t n_open = cluster_reply_counter(best, "open_vms", 0);
	if (n_open > 0 && cluster_reply_counter(best, "schema", 0) >= SCHEMA_CLOSED_VMS)
		add_named_note(notes, CLUSTER_NOTE_VMS_OPEN,
		               json_sprintf("%llu %s open to every other tenant: `anantactl vm list` shows which, and "
		                            "`anantactl tenant close NAME` closes those of a tenant",
		                            (unsigned long long)n_open, n_open == 1 ? "VM is" : "VMs are"));
	const uint64_t n_routed = cluster_reply_counter(best, "routed_members", 0);
	if (n_routed > 0)
		add_named_note(notes, CLUSTER_NOTE_MEMBERS_ROUTED,
		               json_sprintf("networks.locators is on, and the routers still hold %llu %s of members. If that "
		                            "number stays, `anantactl dip list` shows no locator for them: their hosts are "
		                            "away, or need a prefix with free addresses",
		                            (unsigned long long)n_routed, n_routed == 1 ? "route" : "routes"));
	if (cluster_reply_counter(best, "state_ahead_us", 0) / 1000 >= CLOCK_ERROR_NOTED_MS)
		add_note(notes, CLUSTER_NOTE_STATE_AHEAD);
	return notes;
}

// Notes the first mux that cannot use its link-local sources.
static void note_filtered_sources(const struct node_list *nodes, json_t *notes)
{
	for (uint32_t i = 0; nodes != nullptr && i < nodes->n; i++) {
		const struct node_status *mux = &nodes->items[i];
		if (strcmp(mux->spreading, spreading_word(SPREADING_FILTERED)) != 0)
			continue;
		add_named_note(
			notes, CLUSTER_NOTE_NOT_SPREADING,
			json_sprintf("mux %s sends all tunnels from one address, because link-local sources do not reach "
		                 "%s: give the muxes routed `encap_sources`, as docs/guides/routers.md describes",
		                 mux->name, mux->spreading_host));
		return;
	}
}

// Returns a server that is still listed and had a manager earlier, or null if there is none.
static const char *find_server_without_manager(const struct status_facts *facts, const struct cluster_reply *leader)
{
	for (uint32_t i = 0; i < leader->lineage.n_managers; i++) {
		const char *api = leader->lineage.managers[i].api;
		if (strcmp(api, leader->replicas[0].api) != 0 && server_at(facts, api) != nullptr)
			return server_at(facts, api);
	}
	return nullptr;
}

// Notes the black-holed VIPs that a shorter route still covers. That is not a fault, since routers may well obey the
// black hole's own route.
static void note_covered_black_holes(const struct status_facts *facts, json_t *notes)
{
	char cover[ROUTE_VIEW_TEXT_BYTES];
	const size_t end = json_array_size(notes) + COVERED_VIPS_NOTED;
	for (uint32_t i = 0; i < facts->state->vips.n && json_array_size(notes) < end; i++) {
		const struct vip_config *vip = store_vip(facts->state, i);
		if (store_lookup_vip_mark(facts->state, OBJECT_VIP_BLACKHOLE, &vip->vip) == nullptr)
			continue;
		if (route_view_explain_cover(facts->nodes, facts->state, vip, cover) == nullptr)
			continue;
		add_named_note(notes, CLUSTER_NOTE_WITHDRAWAL_COVERED,
		               json_sprintf("vip %s is withdrawn, but %s", IP_ADDR_TEXT(&vip->vip), cover));
	}
}

// Makes the note about gateways that are drained in the same way. `gateways` has their objects as its keys.
static json_t *describe_drain(const char *cause, json_t *gateways)
{
	const char *first = json_object_iter_key(json_object_iter(gateways));
	const size_t n_others = json_object_size(gateways) - 1;
	const char *user = json_string_value(json_object_get(gateways, first));
	char others[48] = "";
	if (n_others > 0)
		text_format(others, sizeof others, " (and %zu more gateway address%s)", n_others, n_others > 1 ? "es" : "");
	if (cause_has_other_gateways(cause))
		return json_sprintf("%s%s: %s", first, others, cause);
	return json_sprintf("%s of %s%s: %s", first, user, others, cause);
}

// A leaf has an address in each family and on each routed link, so there is one note for each cause. If a node still
// uses a drained gateway, the note names that node.
static void note_drained_gateways(const struct node_list *nodes, json_t *notes)
{
	json_auto_t *causes = json_object();
	for (uint32_t i = 0; nodes != nullptr && i < nodes->n; i++) {
		const struct node_status *node = &nodes->items[i];
		for (const struct trouble *t = node->troubles; t < node->troubles + node->n_troubles; t++) {
			if (!trouble_is(t, TROUBLE_GATEWAY_DRAINED))
				continue;
			if (json_object_get(causes, t->cause) == nullptr)
				json_object_set_new(causes, t->cause, json_object());
			json_object_set_new(json_object_get(causes, t->cause), t->object, json_string(node->name));
		}
	}
	for (void *at = json_object_iter(causes); at != nullptr; at = json_object_iter_next(causes, at))
		if (json_object_size(json_object_iter_value(at)) > 0)
			add_named_note(notes, CLUSTER_NOTE_LEAF_DRAINED,
			               describe_drain(json_object_iter_key(at), json_object_iter_value(at)));
}

static bool has_plain_hash6(const struct store *state)
{
	return state->has_cluster && !store_has_keyed_hash6(state);
}

// These are notes and not findings, because scripts wait for `status` to succeed after a recovery.
json_t *cluster_notes_of_site(const struct status_facts *facts, const struct status_summary *summary)
{
	const struct cluster_reply *leader = cluster_view_best(facts->managers);
	json_t *notes = cluster_notes_make(facts->managers);
	char text[COPY_SOURCE_TEXT_BYTES];
	if (facts->live != nullptr)
		json_array_insert_new(notes, 0,
		                      json_pack("{s:s, s:s}", "what", note_rows[CLUSTER_NOTE_FROM_COPY].word, "text",
		                                copy_source_format(facts->copy, text)));
	if (facts->state != nullptr && !facts->is_partial && has_plain_hash6(facts->state))
		add_note(notes, CLUSTER_NOTE_IP6_HASH_PLAIN);
	if (facts->state != nullptr)
		note_covered_black_holes(facts, notes);
	note_filtered_sources(facts->nodes, notes);
	note_drained_gateways(facts->nodes, notes);
	if (facts->state != nullptr && role_view_has_unelected(facts->nodes))
		add_note(notes, CLUSTER_NOTE_HOLDER_NOT_ELECTED);
	if (facts->state == nullptr || facts->is_partial || leader->n_replicas != 1)
		return notes;
	const char *server = find_server_without_manager(facts, leader);
	if (server != nullptr)
		add_named_note(notes, CLUSTER_NOTE_MANAGER_LOST,
		               json_sprintf("only one manager is left, so the loss of its server needs a restore from a "
		                            "backup: run `anantactl rejoin` on %s to give it a manager again",
		                            server));
	else if (facts->state->settings.announces_on_segment && (summary->muxes.n > 1 || summary->hosts.n > 1))
		add_note(notes, CLUSTER_NOTE_ONE_MANAGER);
	return notes;
}
