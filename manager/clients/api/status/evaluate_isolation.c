// A server that is cut off from its network misses all the others. This puts the blame on its own link, and takes back
// the advice to replace the others or to recover without them, which would split the site.
#include <string.h>

#include "manager/clients/api/facts/host_nodes.h"
#include "manager/clients/api/status/evaluate.h"
#include "manager/clients/api/status/servers.h"

static bool is_of_type(const struct finding *f, enum fault_type type)
{
	return f->kind == &fault_rows[type];
}

// Returns true if the finding only says that a program of another server is silent.
static bool is_about_silence(const struct finding *f, const char *own_name)
{
	if (is_of_type(f, FAULT_MANAGER_DOWN))
		return strcmp(f->culprit, own_name) != 0;
	if (!is_of_type(f, FAULT_MUX_DOWN) && !is_of_type(f, FAULT_HOST_GONE) && !is_of_type(f, FAULT_HOST_AWAY))
		return false;
	return strcmp(finding_name_of(f, is_of_type(f, FAULT_MUX_DOWN) ? "mux" : "host"), own_name) != 0;
}

// Returns true if the finding would be there even if the other servers were healthy.
static bool is_side_effect(const struct finding *f, const char *own_name)
{
	const bool blames_other = f->culprit[0] != '\0' && strcmp(f->culprit, own_name) != 0;
	return blames_other || is_of_type(f, FAULT_VIP_UNKNOWN) || is_of_type(f, FAULT_UPLINK_DOWN);
}

// Returns the mux's own finding about its link, or NULL.
static struct finding *find_lost_link(const struct findings *f)
{
	for (struct finding *item = f->items; item < f->items + f->n; item++)
		if (is_of_type(item, FAULT_UPLINK_DOWN) && finding_name_of(item, "mux") != nullptr)
			return item;
	return nullptr;
}

static uint32_t count_answering(const struct cluster_view *managers)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < managers->n; i++)
		n += managers->items[i].has_answered;
	return n;
}

int evaluate_isolation(const struct status_facts *facts, struct findings *f)
{
	static const char culprit[] = "own link";
	const struct node_status *mux = node_find_isolated(facts->nodes);
	if (mux == nullptr || !server_has_mux(facts, mux->name) || count_answering(facts->managers) > 1)
		return 0;
	bool misses_others = false;
	for (const struct finding *item = f->items; item < f->items + f->n; item++)
		misses_others |= is_about_silence(item, mux->name);
	if (!misses_others)
		return 0;
	for (struct finding *item = f->items; item < f->items + f->n; item++) {
		if (is_about_silence(item, mux->name))
			text_format(item->text, sizeof item->text, "its state is unknown while %s is cut off", mux->name);
		else if (is_of_type(item, FAULT_NO_LEADER))
			text_copy(item->text, sizeof item->text, "no leader can be reached, so nothing can be changed here");
		else if (!is_side_effect(item, mux->name))
			continue;
		item->is_of_culprit = false;
		text_copy(item->culprit, sizeof item->culprit, culprit);
	}
	struct finding *cause = find_lost_link(f);
	if (cause != nullptr) {
		cause->is_of_culprit = true;
		return 0;
	}
	char object[80];
	text_format(object, sizeof object, "mux %s", mux->name);
	const int code = findings_add(f, FAULT_UPLINK_DOWN, 0, object, "doctor --local",
	                              "it is cut off: neither its router nor another server answers");
	return findings_explain(f, culprit, code);
}
