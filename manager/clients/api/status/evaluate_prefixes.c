// Sums up what the muxes report about the prefixes and families of VMs. Several muxes test each host, and a fault is
// one finding, about the host or the prefix.
#include <string.h>

#include "common/base/scope.h"
#include "manager/clients/api/status/evaluate.h"

static bool is_about_host(const struct trouble *t)
{
	return trouble_is(t, TROUBLE_PREFIX_UNREACHED) || trouble_is(t, TROUBLE_FAMILY_MISSING);
}

bool evaluate_is_about_prefix(const struct trouble *t)
{
	return is_about_host(t) || trouble_is(t, TROUBLE_NETWORKS_UNROUTED) || trouble_is(t, TROUBLE_FAMILY_UNTESTED);
}

// Returns true if a finding says that the whole path to this host is broken.
static bool has_broken_path(const struct findings *f, const char *object)
{
	for (const struct finding *item = f->items; item < f->items + f->n; item++)
		if (item->is_of_culprit && strcmp(item->culprit, object) == 0)
			return true;
	return false;
}

// An unreached prefix explains the unreached DIPs of its host's VIPs, and a broken path explains both.
static int add_trouble(const struct node_status *mux, const struct trouble *t, struct findings *f)
{
	char object[FINDING_OBJECT_BYTES];
	char command[sizeof f->items->command];
	const enum fault_type type = fault_parse(t->what);
	if (!is_about_host(t)) {
		text_format(object, sizeof object, "%s %s", type == FAULT_FAMILY_UNTESTED ? "family" : "prefix", t->object);
		text_format(command, sizeof command, "mux show %s", mux->name);
		return findings_add(f, type, t->since_ms, object, command, "%s", t->cause);
	}
	text_format(object, sizeof object, "host %s", t->object);
	text_format(command, sizeof command, "host show %s", t->object);
	TRY(findings_add(f, type, t->since_ms, object, command, "%s", t->cause));
	if (type != FAULT_PREFIX_UNREACHED)
		return 0;
	return has_broken_path(f, object) ? findings_blame(f, object, 0) : findings_explain(f, object, 0);
}

int evaluate_prefixes(const struct status_facts *facts, struct findings *f)
{
	json_auto_t *seen = json_object();
	for (const struct node_status *mux = facts->nodes->items; mux < facts->nodes->items + facts->nodes->n; mux++) {
		for (const struct trouble *t = mux->troubles; t < mux->troubles + mux->n_troubles; t++) {
			char key[sizeof t->what + sizeof t->object];
			text_format(key, sizeof key, "%s %s", t->what, t->object);
			if (!evaluate_is_about_prefix(t) || json_object_get(seen, key) != nullptr)
				continue;
			if (json_object_set_new(seen, key, json_true()) != 0)
				return ERR_NO_MEMORY;
			TRY(add_trouble(mux, t, f));
		}
	}
	return 0;
}
