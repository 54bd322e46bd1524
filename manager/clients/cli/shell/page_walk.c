#include "manager/clients/cli/shell/page_walk.h"

enum status cli_walk(struct cli *cli, const char *name, json_t *args, void (*on_item)(json_t *item, void *user),
                     void *user)
{
	enum status status;
	json_object_set_new(args, "limit", json_integer(PAGE_ITEMS_MAX));
	do {
		json_auto_t *page = nullptr;
		status = cli_call(cli, name, json_incref(args), &page);
		const json_t *items = json_object_get(page, "items");
		for (size_t i = 0; i < json_array_size(items); i++)
			on_item(json_array_get(items, i), user);
		json_object_set(args, "cursor", json_object_get(page, "next"));
	} while (status == STATUS_DONE && json_given(args, "cursor") != nullptr);
	json_decref(args);
	return status;
}
