#include "manager/clients/api/table/operations.h"

#include <string.h>

extern const struct api_area status_area, vips_area, changes_area, pools_area, groups_area, addresses_area, nodes_area,
	settings_area, explain_area, snat_area, tenants_area, events_area, audit_area, search_area, access_area,
	grants_area, join_tokens_area, figures_area, networks_area, connections_area;

const struct api_area *const api_areas[] = {
	&status_area, &vips_area,     &changes_area, &pools_area,       &groups_area,      &networks_area, &addresses_area,
	&nodes_area,  &settings_area, &explain_area, &connections_area, &snat_area,        &tenants_area,  &events_area,
	&audit_area,  &search_area,   &access_area,  &grants_area,      &join_tokens_area, &figures_area,  nullptr
};

const struct operation *operation_lookup(const char *name)
{
	for (const struct api_area *const *area = api_areas; *area != nullptr; area++)
		for (const struct operation *op = (*area)->operations; op->name != nullptr; op++)
			if (strcmp(op->name, name) == 0)
				return op;
	return nullptr;
}
