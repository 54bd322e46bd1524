#include "manager/api/status/cluster_notes.h"

#include "common/model/schema.h"

static const struct {
	const char *counter;
	const char *what;
	const char *text;
} walls[] = {
	{ "walls_infrastructure_open", "walls-infrastructure-open",
	  "VMs can reach managers, muxes, hosts and routers: close this open wall with `anantactl settings set "
	  "walls.infrastructure=closed`" },
	{ "ownership_open", "ownership-open",
	  "any host can attach any DIP, and all hosts share their keys: give hosts their prefixes with `anantactl host "
	  "set`, then run `anantactl settings set security.ownership=enforced`" },
	{ "walls_dips_open", "walls-dips-open",
	  "access lists do not apply to packets sent to a DIP directly: close this open wall with `anantactl settings set "
	  "walls.dips=closed`" },
};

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
		json_array_append_new(
			notes,
			json_pack(
				"{s:s, s:s}", "what", "not-finalized", "text",
				"the cluster is not finalized: once all programs are upgraded, run `anantactl cluster finalize`"));
	for (size_t i = 0; i < sizeof walls / sizeof *walls; i++)
		if (cluster_reply_counter(best, walls[i].counter, 0) != 0)
			json_array_append_new(notes, json_pack("{s:s, s:s}", "what", walls[i].what, "text", walls[i].text));
	return notes;
}
