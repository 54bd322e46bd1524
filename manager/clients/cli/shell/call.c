#include "manager/clients/cli/shell/call.h"

#include "common/base/check.h"
#include "manager/clients/api/names/named_run.h"
#include "manager/clients/api/table/operations.h"
#include "manager/clients/cli/shell/typed_names.h"

enum status cli_try(struct cli *cli, const char *name, json_t *args, struct api_call *ret_call, json_t **ret_result)
{
	const struct operation *op = operation_lookup(name);
	CHECK(op != nullptr);
	*ret_call = (struct api_call){};
	*ret_result = nullptr;
	// A wrong argument is reported even where no managers are given.
	const bool is_valid = named_check(op, args, &ret_call->err) == 0;
	const enum status status = is_valid ? cli_connect(cli) : STATUS_DONE;
	if (!is_valid) {
		api_bad_request(ret_call);
	} else if (status == STATUS_DONE) {
		const struct client_config managers = cli_managers(cli);
		ret_call->client = cli->client;
		ret_call->managers = &managers;
		typed_names_restore(args);
		ret_call->err.code = (enum error_code)named_run(op, ret_call, args, ret_result);
		ret_call->managers = nullptr;
	}
	json_decref(args);
	return status;
}

enum status cli_call(struct cli *cli, const char *name, json_t *args, json_t **ret_result)
{
	struct api_call call;
	const enum status status = cli_try(cli, name, args, &call, ret_result);
	return status != STATUS_DONE || call.err.code == 0 ? status : cli_report(&call.err);
}

json_t *cli_word(const char *text)
{
	json_t *word = text != nullptr ? json_string(text) : json_null();
	return word != nullptr ? word : json_string(cli_shown(text));
}
