#include "hostagent/io/walls_status.h"

#include <string.h>

#include "common/base/counter.h"
#include "common/base/memory.h"

static void fill_groups(const struct walls *w, struct node_status *status)
{
	status->groups = memory_array(w->n_tallies, sizeof *status->groups);
	for (uint32_t i = 0; status->groups != nullptr && i < w->n_tallies && status->n_groups < GROUPS_REPORTED_MAX; i++) {
		const struct group_refusals *counted = &w->tallies[i]->refusals;
		const struct group_refusals g = { counted->id, counter_read(&counted->n_in), counter_read(&counted->n_out) };
		if (g.n_in + g.n_out > 0)
			status->groups[status->n_groups++] = g;
	}
}

void walls_status_fill(struct data_plane *dp, const struct agent_config *config, struct node_status *status)
{
	if (config->walls != nullptr)
		fill_groups(config->walls, status);
	for (uint16_t port = 0; status->interface[0] != '\0' && port < config->n_ports; port++) {
		if (strcmp(config->ports[port].interface, status->interface) != 0)
			continue;
		status->refused = memory_array(REFUSALS_KEPT, sizeof *status->refused);
		status->n_refused = status->refused != nullptr ? data_plane_read_refusals(dp, port, status->refused) : 0;
		return;
	}
}
