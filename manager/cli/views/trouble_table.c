#include "manager/cli/views/trouble_table.h"

#include "manager/cli/shell/command.h"
#include "manager/cli/shell/table.h"
#include "common/io/utc.h"

json_t *trouble_table_json(const struct node_status *node)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < node->n_troubles; i++) {
		const struct trouble *t = &node->troubles[i];
		json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:o}", "what", t->what, "object", t->object, "cause",
		                                      t->cause, "since", json_from_time(t->since_ms)));
	}
	return list;
}

void trouble_table_print(const struct node_status *node)
{
	char time[UTC_TEXT_BYTES];
	if (node->n_troubles == 0)
		return;
	struct table *table = table_create("TROUBLE SINCE ABOUT CAUSE");
	for (uint32_t i = 0; i < node->n_troubles; i++) {
		const struct trouble *t = &node->troubles[i];
		table_add(table, t->what);
		table_add(table, utc_format(t->since_ms, time));
		table_add(table, t->object);
		table_add(table, t->cause);
	}
	table_print(table, stdout);
	table_destroy(table);
	printf("\n");
}
