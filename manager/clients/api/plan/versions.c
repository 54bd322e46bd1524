#include "manager/clients/api/plan/versions.h"

#include <inttypes.h>

#include "common/base/scope.h"
#include "common/model/conditions/conditions.h"
#include "common/model/event_object.h"
#include "common/model/stored_causes.h"
#include "common/tls/person.h"
#include "manager/clients/api/base/page.h"
#include "manager/clients/api/base/uncertain_time.h"

json_t *versions_make(const struct client *c, const struct vip_version_list *list)
{
	const struct time_spans uncertain = client_uncertain_times(c);
	json_t *array = json_array();
	for (uint32_t i = list->n; i > 0; i--) {
		const struct vip_version *v = &list->items[i - 1];
		char buf[PERSON_SHOWN_BYTES];
		const char *shown = person_format_author(v->author, sizeof v->author, buf);
		json_array_append_new(array, json_pack("{s:I, s:o, s:s, s:s*, s:b, s:b}", "version", (json_int_t)v->version,
		                                       "time", json_from_time(v->time_ms), "author", v->author, "author_name",
		                                       strcmp(shown, v->author) != 0 ? shown : nullptr, "deleted",
		                                       (int)v->is_delete, "present", (int)(i == list->n && !v->is_delete)));
		uncertain_time_mark(json_array_get(array, list->n - i), &uncertain, v->time_ms, v->time_ms);
	}
	return array;
}

bool versions_has_backend(const struct vip_config *vip, const struct ip_addr *dip)
{
	for (uint32_t i = 0; vip != nullptr && i < vip->n_endpoints; i++)
		if (endpoint_lookup_dip(&vip->endpoints[i], dip) != nullptr)
			return true;
	return false;
}

// Inserts a drain or its end, newest first, unless the list has it already.
static void add_drain(json_t *drains, const struct ip_addr *dip, uint64_t time_ms, bool begins)
{
	json_auto_t *drain = json_pack("{s:o, s:o, s:s}", "time", json_from_time(time_ms), "dip", json_from_addr(dip),
	                               "action", begins ? "drain" : "undrain");
	size_t at = 0;
	while (at < json_array_size(drains) &&
	       strcmp(json_get_text(json_array_get(drains, at), "time"), json_get_text(drain, "time")) > 0)
		at++;
	for (size_t i = at; i < json_array_size(drains); i++)
		if (json_equal(json_array_get(drains, i), drain))
			return;
	json_array_insert(drains, at, drain);
}

// Lists the drains of the VIP's backends from `v` until `until_ms`. The marks add the drains that have outlasted their
// events.
static json_t *list_drains(const struct vip_version *v, uint64_t until_ms, const struct event_list *events,
                           const struct store *marks)
{
	json_t *drains = json_array();
	for (const struct cluster_event *e = events->items; e < events->items + events->n; e++) {
		struct ip_addr vip = v->vip;
		const bool begins = event_is(e, EVENT_DIP_DRAINED);
		if ((!begins && !event_is(e, EVENT_DIP_UNDRAINED)) || e->time_ms < v->time_ms || e->time_ms >= until_ms)
			continue;
		const struct ip_addr dip = event_object_of(e).addr;
		(void)cause_read_vip_of_dip_event(e->cause, &vip);
		if (ip_addr_equal(&vip, &v->vip) && versions_has_backend(v->config, &dip))
			add_drain(drains, &dip, e->time_ms, begins);
	}
	for (uint32_t i = 0; i < marks->drains.n; i++) {
		const struct store_mark *m = store_mark_at(&marks->drains, i);
		if (m->info.since_ms >= v->time_ms && m->info.since_ms < until_ms &&
		    versions_has_backend(v->config, &m->key.addr) && m == store_lookup_drain(marks, &m->key.addr, &v->vip))
			add_drain(drains, &m->key.addr, m->info.since_ms, true);
	}
	return drains;
}

void versions_add_drains(struct api_call *call, const struct vip_version_list *all, const json_t *items)
{
	struct error err = {};
	struct message reply = {};
	SCOPED(store_fini) struct store marks = {};
	if (all->n == 0 ||
	    client_query(call->client, query_addr(OBJECT_VIP, QUERY_KEY, &all->items[0].vip, WITH_DIPS), &marks, &err) !=
	        0 ||
	    client_request(call->client, &(struct message){ .type = MESSAGE_EVENTS_REQUEST }, MESSAGE_EVENTS_REPLY, &reply,
	                   &err) != 0)
		return;
	size_t k = 0;
	for (uint32_t i = all->n; i-- > 0;) {
		SCOPED(vip_version_fini) struct vip_version v = {};
		if (all->items[i].version != json_get_number(json_array_get(items, k), "version"))
			continue;
		json_t *item = json_array_get(items, k++);
		if (versions_get(call->client, &all->items[i].vip, all->items[i].version, &v, &err) != 0)
			continue;
		json_auto_t *drains =
			list_drains(&v, i + 1 < all->n ? all->items[i + 1].time_ms : UINT64_MAX, &reply.events, &marks);
		if (json_array_size(drains) > 0)
			json_object_set(item, "drains", drains);
	}
	message_fini(&reply);
}

int versions_page(struct api_call *call, const json_t *args, json_t *items, json_t **ret_page)
{
	char next[NAME_BYTES] = "";
	const char *cursor = json_get_text(args, "cursor");
	const size_t limit = json_get_number(args, "limit");
	uint64_t first = UINT64_MAX;
	if (cursor[0] != '\0' && !text_parse_u64(cursor, 1, UINT64_MAX, &first)) {
		json_decref(items);
		return api_refuse(call, "cursor: must be the \"next\" of a page of this list");
	}
	while (json_get_number(json_array_get(items, 0), "version") > first)
		json_array_remove(items, 0);
	for (size_t n = json_array_size(items); limit != 0 && n > limit; n--) {
		text_format(next, sizeof next, "%" PRIu64, json_get_number(json_array_get(items, n - 1), "version"));
		json_array_remove(items, n - 1);
	}
	*ret_page = page_make(items, next);
	return 0;
}

int versions_find(struct client *c, const struct ip_addr *id, uint64_t at, uint64_t *ret_version, struct error *err)
{
	SCOPED(vip_version_list_fini) struct vip_version_list list = {};
	struct error why = {};
	if (client_get_versions(c, id, 0, &list, &why) != 0 && why.code != ERR_NOT_FOUND)
		return error_copy(err, &why);
	*ret_version = 0;
	for (uint32_t i = 0; i < list.n && list.items[i].version <= at; i++)
		*ret_version = list.items[i].is_delete ? 0 : list.items[i].version;
	return 0;
}

int versions_get(struct client *c, const struct ip_addr *id, uint64_t version, struct vip_version *ret_version,
                 struct error *err)
{
	SCOPED(vip_version_list_fini) struct vip_version_list list = {};
	if (version != 0)
		TRY(client_get_versions(c, id, version, &list, err));
	if (list.n == 0)
		return error_set(err, ERR_NOT_FOUND, "version: versions start at 1");
	*ret_version = list.items[--list.n];
	return 0;
}

void versions_set_etag(struct api_call *call, const struct ip_addr *id, const struct submission *s)
{
	call->etag = s->version;
	if ((s->is_unchanged || s->terms.is_dry_run) &&
	    versions_find(call->client, id, s->version, &call->etag, nullptr) != 0)
		return;
	call->has_etag = call->etag != 0;
}

enum put_effect versions_find_effect(struct client *c, const struct ip_addr *id, const struct submission *s,
                                     uint64_t read_version, bool existed)
{
	SCOPED(vip_version_list_fini) struct vip_version_list list = {};
	enum put_effect effect = existed ? PUT_CHANGED : PUT_CREATED;
	if (s->is_unchanged)
		return PUT_UNCHANGED;
	if (s->terms.is_dry_run || s->version <= read_version + 1)
		return effect;
	if (client_get_versions(c, id, 0, &list, &(struct error){}) != 0)
		return effect;
	uint32_t n_earlier = 0;
	while (n_earlier < list.n && list.items[n_earlier].version < s->version)
		n_earlier++;
	if (n_earlier > 0 && list.items[n_earlier - 1].version > read_version) {
		effect = list.items[n_earlier - 1].is_delete ? PUT_CREATED : PUT_CHANGED;
		if (n_earlier == list.n || list.items[n_earlier].version != s->version)
			effect = PUT_UNCHANGED;
	}
	return effect;
}
