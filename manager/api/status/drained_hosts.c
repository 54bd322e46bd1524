#include "manager/api/status/drained_hosts.h"

#define HOSTS_SHOWN 5

void drained_hosts_print(const struct node_list *nodes, FILE *out)
{
	uint32_t n = 0;
	for (uint32_t i = 0; nodes != NULL && i < nodes->n; i++) {
		const char *drain = host_drain_name(nodes->items[i].census.drain);
		if (drain != NULL && n++ < HOSTS_SHOWN)
			fprintf(out, "%s%s is %s", n == 1 ? "maintenance   " : ", ", nodes->items[i].name, drain);
	}
	if (n > HOSTS_SHOWN)
		fprintf(out, ", and %u more", n - HOSTS_SHOWN);
	if (n > 0)
		fputc('\n', out);
}

json_t *drained_hosts_json(const struct node_list *nodes)
{
	json_t *hosts = json_object();
	for (uint32_t i = 0; nodes != NULL && i < nodes->n; i++) {
		const char *drain = host_drain_name(nodes->items[i].census.drain);
		if (drain != NULL)
			json_object_set_new(hosts, nodes->items[i].name, json_string(drain));
	}
	return hosts;
}
