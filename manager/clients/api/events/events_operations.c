#include <string.h>

#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/os/utc.h"
#include "manager/clients/api/base/page.h"
#include "manager/clients/api/base/uncertain_time.h"
#include "manager/clients/api/events/event_search.h"
#include "manager/clients/api/names/name_lookup.h"
#include "manager/clients/api/names/vm_lookup.h"

enum { NAMED_ADDRESSES_MAX = 64 }; // names of VMs need not be unique
enum { PAGE_EVENTS_MAX = 20000 }; // without a limit

// Events name a VM or a backend by its address. So if `object` is such a name, this adds its addresses to the
// arguments, where a stream finds them, too.
static int add_object_addresses(struct api_call *call, json_t *args)
{
	const char *name = json_get_text(args, "object");
	if (!name_lookup_applies(NAME_BACKEND, name))
		return 0;
	TRY(vm_lookup_fetch(call->client, name, &call->state, &call->err));
	json_t *addresses = json_array();
	for (uint32_t i = 0; i < store_n_addresses(&call->state); i++) {
		const struct dip_info *dip = store_address(&call->state, i);
		if (vm_lookup_matches((struct vm_scope){ .state = &call->state }, name, dip))
			json_array_append_new(addresses, json_from_addr(&dip->dip));
	}
	json_object_set_new(args, "object_addresses", addresses);
	if (json_array_size(addresses) > NAMED_ADDRESSES_MAX)
		return api_refuse(call, "object: %zu addresses have this name; add the tenant, as in NAME@TENANT",
		                  json_array_size(addresses));
	return 0;
}

static json_t *make_event(const struct cluster_event *e, const struct time_spans *uncertain)
{
	json_t *event = json_pack("{s:I, s:o, s:s, s:s, s:s}", "seq", (json_int_t)e->seq, "time",
	                          json_from_time(e->time_ms), "what", e->what, "object", e->object, "cause", e->cause);
	uncertain_time_mark(event, uncertain, e->time_ms, e->time_ms);
	return event;
}

static json_t *make_page(const struct message *reply, const struct event_search *search, uint64_t limit)
{
	const struct event_list *events = &reply->events;
	uint64_t last_seq = reply->last_seq;
	uint64_t i = search->wants_newest && search->n_wanted < events->n ? events->n - search->n_wanted : 0;
	json_t *items = json_array();
	char next[24] = "";
	for (const uint64_t first = i; i < events->n && i - first < limit; i++)
		json_array_append_new(items, make_event(&events->items[i], &reply->uncertain_times));
	if (i < events->n) {
		last_seq = events->items[i].seq - 1;
		text_format(next, sizeof next, "%llu", (unsigned long long)last_seq);
	}
	json_t *page = page_make(items, next);
	json_object_set_new(page, "last_seq", json_integer((json_int_t)last_seq));
	return page;
}

static int list_events(struct api_call *call, json_t *args, json_t **ret_result)
{
	TRY(add_object_addresses(call, args));
	struct event_search search = { .filter = event_filter_read(args), .after = json_get_number(args, "after") };
	const char *since = json_string_value(json_object_get(args, "since"));
	const char *cursor = json_get_text(args, "cursor");
	const uint64_t limit = json_get_number(args, "limit") != 0 ? json_get_number(args, "limit") : PAGE_EVENTS_MAX;
	const uint64_t tail = json_get_number(args, "tail");
	struct error why = {};
	SCOPED(message_fini) struct message reply = {};
	if (since != nullptr && utc_parse_past(since, clock_ms(CLOCK_REALTIME), &search.filter.since_ms, &why) != 0)
		return api_refuse(call, "since: %s", why.text);
	if (cursor[0] != '\0' && !text_parse_u64(cursor, 1, INT64_MAX, &search.after))
		return api_refuse(call, "cursor: must be the `next` of a page of events");
	search.wants_newest =
		json_is_integer(json_object_get(args, "tail")) && cursor[0] == '\0' && tail <= PAGE_EVENTS_MAX;
	search.n_wanted = search.wants_newest ? tail : limit + 1; // one more shows where the next page begins
	const struct message request = { .type = MESSAGE_EVENTS_REQUEST, .after_seq = search.after };
	TRY(client_request(call->client, &request, MESSAGE_EVENTS_REPLY, &reply, &call->err));
	json_auto_t *warnings = json_array();
	TRY(event_search_run(&search, call, &reply, warnings));
	const uint64_t n_lost = search.after != 0 ? reply.n_lost : 0;
	*ret_result = make_page(&reply, &search, limit);
	if (json_array_size(warnings) > 0)
		json_object_set(*ret_result, "warnings", warnings);
	if (since != nullptr)
		uncertain_time_mark(*ret_result, &reply.uncertain_times, search.filter.since_ms, UINT64_MAX);
	json_object_set_new(*ret_result, "gap", json_boolean(n_lost > 0 || search.after > reply.last_seq));
	json_object_set_new(*ret_result, "lost", json_integer((json_int_t)n_lost));
	return 0;
}

static const struct shape shapes[] = {
	{ "Event",
	  "{seq: integer, time: time|null, what: string, object: string, cause: string, time_uncertain?: UncertainTime}",
	  "Something that happened. `seq` counts the events of the whole site." },
	{ "EventPage",
	  "{items: [Event], next: string|null, last_seq: integer (the `after` that continues this list), "
	  "gap: boolean (events are lost, or the site has not reached `after`, as after a restore), "
	  "lost: integer (events since `after` that are no longer kept, whatever they were about), "
	  "warnings?: [string] (about times whose events may be missing), "
	  "time_uncertain?: UncertainTime (`since` may have selected the wrong events)}",
	  "Events, oldest first." },
	{ "UncertainTime", "{since: time|null (null: not known), until: time|null (null: it lasts)}",
	  "A period whose dates may be wrong, because the managers have believed a wrong clock." },
	{ 0 },
};

static const struct operation operations[] = {
	{ "events.list", "GET", "/v1/events", "List or follow events",
	  "With `Accept: text/event-stream` the answer is a stream, which resumes at `Last-Event-ID`.",
	  ARGUMENTS(
		  ARG("after", ARG_NUMBER, IN_QUERY, "Only events after this `seq`."),
		  ARG("since", ARG_TEXT, IN_QUERY, "Only events since this time, or of the last `90s`, `15m`, `2h` or `7d`."),
		  ARG("vip", ARG_ADDRESS, IN_QUERY, "Only events whose object or cause names this VIP."),
		  ARG("object", ARG_TEXT, IN_QUERY, "Only events whose object contains these whole words, or is this VM."),
		  ARG("tail", ARG_NUMBER, IN_QUERY, "Only this many of the newest events that match. Above 20,000, all."),
		  ARGS_PAGE),
	  .result = "EventPage", .is_shared = true, .is_stream = true, .run = list_events },
	{ 0 },
};

const struct api_area events_area = {
	.title = "Events",
	.text = "The managers keep events for 90 days by default. A tenant sees those of its VIPs and groups, and those "
			"that say that one of its backends, or the host of one, has failed, is drained or is back.",
	.operations = operations,
	.shapes = shapes,
};
