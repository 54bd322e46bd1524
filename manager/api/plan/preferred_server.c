#include "manager/api/plan/preferred_server.h"

#include <string.h>

#include "manager/api/plan/edit.h"

bool preferred_server_is_unknown(const struct store *muxes, const char *name)
{
	return name[0] != '\0' && muxes->muxes.n > 0 && store_lookup_mux(muxes, name) == NULL;
}

const char *preferred_server_of(const json_t *args)
{
	const char *name = json_get_text(args, "prefer");
	return strcmp(name, "none") == 0 ? "" : name;
}

int preferred_server_check(struct api_call *call, const json_t *args)
{
	char name[NAME_BYTES];
	if (json_given(args, "prefer") == NULL)
		return 0;
	if (edit_read_name(args, "prefer", name, &call->err) != 0)
		return api_bad_request(call);
	if (api_query(call, query_all(OBJECT_MUX, 0)) != 0)
		return call->err.code;
	if (!preferred_server_is_unknown(&call->state, preferred_server_of(args)))
		return 0;
	return api_refuse(call, "prefer: no server \"%s\" has a mux; `anantactl server list` lists them", name);
}
