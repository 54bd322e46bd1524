#include "manager/clients/api/plan/holder_fields.h"

#include <string.h>

#include "common/base/scope.h"
#include "manager/clients/api/plan/edit.h"

bool holder_fields_is_unknown_server(const struct store *muxes, const char *name)
{
	return name[0] != '\0' && muxes->muxes.n > 0 && store_lookup_mux(muxes, name) == nullptr;
}

int holder_fields_check(struct api_call *call, const json_t *args)
{
	char name[NAME_BYTES];
	if (json_given(args, "sync_group") != nullptr && edit_read_name(args, "sync_group", name, &call->err) != 0)
		return api_bad_request(call);
	if (json_given(args, "prefer") == nullptr)
		return 0;
	if (edit_read_name(args, "prefer", name, &call->err) != 0)
		return api_bad_request(call);
	TRY(api_query(call, query_all(OBJECT_MUX, 0)));
	if (strcmp(name, "none") == 0 || !holder_fields_is_unknown_server(&call->state, name))
		return 0;
	return api_refuse(call, "prefer: no server \"%s\" has a mux; `anantactl server list` lists them", name);
}
