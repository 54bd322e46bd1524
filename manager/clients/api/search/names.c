#include "manager/clients/api/search/names.h"

#include <string.h>

#include "common/base/list_reader.h"
#include "common/base/scope.h"
#include "common/model/conditions/conditions.h"
#include "common/model/typed_addr.h"
#include "manager/clients/api/base/private_addresses.h"

// Resolves a text to an address. The address is unspecified if the text is not an address, or names a network that no
// longer exists.
static int resolve_address(struct api_call *call, const char *text, struct ip_addr *ret_addr)
{
	struct error err = {};
	SCOPED_MEMORY char *dip = nullptr;
	const int code = private_resolve_text(call->client, text, "", &dip, &err);
	if (code != 0 && code != ERR_INVALID && code != ERR_NOT_FOUND && code != ERR_CONFLICT)
		return error_copy(&call->err, &err);
	if (code != 0 || typed_addr_parse(dip != nullptr ? dip : text, ret_addr, &err) != 0)
		*ret_addr = (struct ip_addr){};
	return 0;
}

// Returns the number of the last event that may concern an earlier holder of the address, or 0 if there is none. The
// events of one command have the same time. A handover may also hide in a transaction, or among the archived events.
static uint64_t find_handover(const struct event_list *events, const struct ip_addr *addr)
{
	char text[IP_ADDR_TEXT_BYTES];
	uint64_t seq = events->n > 0 ? events->items[0].seq - 1 : 0;
	const struct cluster_event *release = nullptr;
	ip_addr_format(addr, text);
	for (uint32_t i = 0; i < events->n; i++) {
		const struct cluster_event *e = &events->items[i];
		const bool is_subject = strcmp(e->object, text) == 0;
		if (event_is(e, EVENT_TRANSACTION_APPLIED) ||
		    (is_subject && (event_is(e, EVENT_VIP_DELETED) || event_is(e, EVENT_DIP_DETACHED))))
			release = e;
		if (is_subject && event_is(e, EVENT_DIP_ATTACHED))
			seq = e->seq - 1;
		else if (release != nullptr && e->time_ms == release->time_ms)
			seq = e->seq;
	}
	return seq;
}

// Returns the name of the VIP or VM that has the address. A shared address passes from VM to VM, so it has no name.
static json_t *make_name(const struct store *state, const struct event_list *events, const struct ip_addr *addr)
{
	const struct vip_config *vip = store_lookup_vip(state, addr);
	const struct dip_info *dip = store_lookup_address(state, addr);
	const char *name = "";
	if (vip != nullptr)
		name = vip->name;
	else if (dip != nullptr && !dip_info_is_shared(dip))
		name = dip->vm;
	if (name[0] == '\0')
		return json_null();
	return json_pack("{s:s, s:s, s:I}", "kind", vip != nullptr ? "vip" : "vm", "name", name, "after",
	                 (json_int_t)find_handover(events, addr));
}

int names_list(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct ip_addr addrs[NAMES_MAX];
	struct query query = { .kind = OBJECT_VIP, .by = QUERY_KEY, .addrs = addrs };
	for (struct list_reader l = { .rest = json_get_text(args, "q") }; list_next(&l);) {
		if (query.n_addrs == NAMES_MAX)
			return api_refuse(call, "q: must have at most %d addresses", NAMES_MAX);
		TRY(resolve_address(call, l.item, &addrs[query.n_addrs++]));
	}
	if (query.n_addrs == 0)
		return api_refuse(call, "q: must have an address");
	TRY(api_query(call, query));
	query.kind = OBJECT_DIP;
	// The events come last, so they include each handover that the objects reflect.
	SCOPED(event_list_fini) struct event_list events = {};
	TRY(api_query_more(call, query));
	TRY(client_get_events(call->client, 0, &events, &call->err));
	json_t *names = json_array();
	for (uint32_t i = 0; i < query.n_addrs; i++)
		json_array_append_new(names, make_name(&call->state, &events, &addrs[i]));
	*ret_result = json_pack("{s:o}", "names", names);
	return 0;
}
