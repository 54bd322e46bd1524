#include "manager/clients/cli/addresses/node_call.h"
#include "manager/clients/cli/shell/member_names.h"

#include <string.h>

json_t *node_poll(struct cli *cli, const char *operation, json_t *args)
{
	struct api_call call;
	json_t *result = nullptr;
	const enum status status = cli_try(cli, operation, args, &call, &result);
	return status == STATUS_DONE && call.err.code == ERR_NOT_FOUND ? json_object() : result;
}

void node_keep_fields(json_t *result, const char *fields)
{
	json_auto_t *all = json_copy(result);
	json_object_clear(result);
	for (; *fields != '\0'; fields += strspn(fields, " ")) {
		char field[NAME_BYTES];
		text_format(field, sizeof field, "%.*s", (int)strcspn(fields, " "), fields);
		json_object_set(result, field, json_object_get(all, field));
		fields += strlen(field);
	}
}

void node_print_warnings(json_t *result)
{
	const json_t *warnings = json_object_get(result, "warnings");
	(void)fflush(stdout);
	for (size_t i = 0; i < json_array_size(warnings); i++)
		cli_complain("warning: %s", member_names_in(json_string_value(json_array_get(warnings, i))));
	json_object_del(result, "warnings");
}
