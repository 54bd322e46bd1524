#include "manager/clients/api/plan/schema_step.h"

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/objects/feature.h"
#include "common/model/schema.h"
#include "manager/clients/rpc/cluster_view.h"

static uint32_t schema_known(const struct cluster_reply *reply)
{
	return (uint32_t)cluster_reply_counter(reply, SCHEMA_COUNTER, 0);
}

static uint32_t schema_of_state(const struct cluster_view *v)
{
	return (uint32_t)cluster_reply_counter(cluster_view_best(v), "schema", SCHEMA_OLDEST);
}

// Returns the manager that knows the fewest schemas, or NULL with an error if one is silent or too old.
static const struct cluster_reply *find_oldest(const struct cluster_view *v, struct error *err)
{
	const struct cluster_reply *oldest = nullptr;
	for (uint32_t i = 0; i < v->n; i++) {
		const struct replica_view *r = &v->items[i];
		if (!r->has_answered) {
			error_set(err, ERR_TIMEOUT, "manager %llu (%s) does not answer; all must be running the new version: %s",
			          (unsigned long long)r->info.id, r->info.api, r->err.text);
			return nullptr;
		}
		if (client_check_manager(&r->reply, err) != 0)
			return nullptr;
		if (oldest == nullptr || schema_known(&r->reply) < schema_known(oldest))
			oldest = &r->reply;
	}
	return oldest;
}

// Asks all managers. Returns their answers, which the caller frees with memory_free, or null with the reason in *err.
static struct cluster_view *fetch_cluster_view(const struct client_config *managers, struct error *err)
{
	SCOPED_MEMORY struct cluster_view *view = memory_array(1, sizeof *view);
	if (view == nullptr) {
		error_set(err, ERR_NO_MEMORY, "out of memory");
		return nullptr;
	}
	return cluster_view_ask(managers, false, view, err) == 0 ? TAKE(view) : nullptr;
}

int schema_step_up_to(const struct client_config *managers, uint32_t most, struct schema_step *ret_step,
                      struct error *err)
{
	SCOPED_MEMORY struct cluster_view *view = fetch_cluster_view(managers, err);
	if (view == nullptr)
		return err->code;
	*ret_step = (struct schema_step){ .from = schema_of_state(view) };
	if (ret_step->from >= most)
		return 0;
	const struct cluster_reply *oldest = find_oldest(view, err);
	if (oldest == nullptr)
		return err->code;
	if (schema_known(oldest) > ret_step->from)
		ret_step->to = schema_known(oldest) < most ? schema_known(oldest) : most;
	return 0;
}

static int evaluate_step(const struct cluster_view *view, const struct change_list *changes, struct schema_step *step,
                         struct error *err)
{
	const struct feature_row *feature = feature_newest(changes);
	const uint32_t needed = feature->schema;
	const uint32_t needed_of_nodes = feature_node_schema(changes);
	const struct cluster_reply *leader = cluster_view_best(view);
	const uint64_t of_nodes = cluster_reply_counter(leader, SCHEMA_NODES_COUNTER, needed);
	step->from = schema_of_state(view);
	step->feature = feature->name;
	if (step->from < needed) {
		const struct cluster_reply *oldest = find_oldest(view, err);
		if (oldest == nullptr)
			return err->code;
		if (schema_known(oldest) >= needed)
			step->to = needed;
		else
			error_set(&step->refusal, ERR_VERSION,
			          "manager %llu runs version %s, which knows schema %u, not %u; upgrade it first",
			          (unsigned long long)oldest->id, oldest->program_version, schema_known(oldest), needed);
	}
	if (step->refusal.code == 0 && of_nodes < needed_of_nodes)
		error_set(&step->refusal, ERR_VERSION,
		          "a mux or agent that is connected knows schema %u, not %u; `anantactl mux list` and `host list` show "
		          "their versions",
		          (uint32_t)of_nodes, needed_of_nodes);
	return 0;
}

int schema_step_find(const struct client_config *managers, const struct change_list *changes,
                     struct schema_step *ret_step, struct error *err)
{
	*ret_step = (struct schema_step){};
	if (feature_newest(changes)->schema <= SCHEMA_OLDEST)
		return 0;
	SCOPED_MEMORY struct cluster_view *view = fetch_cluster_view(managers, err);
	if (view == nullptr)
		return err->code;
	return evaluate_step(view, changes, ret_step, err);
}

int schema_step_from(uint32_t present, const struct client_config *managers, const struct change_list *changes,
                     struct schema_step *ret_step, struct error *err)
{
	*ret_step = (struct schema_step){ .from = present };
	return present >= feature_newest(changes)->schema ? 0 : schema_step_find(managers, changes, ret_step, err);
}

json_t *schema_step_make(const struct schema_step *step)
{
	char text[ERROR_TEXT_BYTES];
	if (step->to == 0)
		return nullptr;
	const char *lost = step->to > SCHEMA_OLDEST ? SCHEMA_OLDEST_RELEASE : nullptr;
	text_format(text, sizeof text, "this raises the site's schema from %u to %u, which cannot be undone%s%s%s",
	            step->from, step->to, lost != nullptr ? " and ends the rollback to " SCHEMA_OLDEST_RELEASE : "",
	            step->feature != nullptr ? ". The new schema is needed for " : "",
	            step->feature != nullptr ? step->feature : "");
	return json_pack("{s:i, s:i, s:s*, s:s}", "from", (int)step->from, "to", (int)step->to, "ends_rollback_to", lost,
	                 "text", text);
}
