#include "manager/clients/api/facts/dip_health.h"

#include <string.h>

#include "manager/clients/rpc/client.h"
#include "manager/clients/rpc/live_view.h"
#include "manager/clients/documents/json_values.h"
#include "common/io/os/utc.h"
#include "common/model/stored_causes.h"
#include "manager/core/state/vip_health.h"

static const struct store_mark *find_unknown(const struct store *state, const struct ip_addr *dip)
{
	struct object_key key = object_key_of_addr(OBJECT_UNHEALTHY, dip);
	(void)text_copy(key.name, sizeof key.name, LIVE_UNKNOWN_MARK);
	return store_lookup_mark(state, &key);
}

static void find_gone(const struct store *state, const struct ip_addr *dip, struct dip_health *h)
{
	h->is_unknown = find_unknown(state, dip) != NULL;
	h->gone = store_lookup_gone_host(state, dip);
	h->is_route_gone = h->gone != NULL && strcmp(h->gone->key.name, store_lookup_dip(state, dip)->host) != 0;
}

struct dip_health dip_health_of_vip(const struct store *state, const struct ip_addr *vip, const struct ip_addr *dip)
{
	struct dip_health h = { .is_detached = store_lookup_member(state, vip, dip) == NULL,
		                    .closed = store_lookup_closed_port(state, dip) };
	find_gone(state, dip, &h);
	if (store_is_disowned(state, vip, dip))
		h.why_detached = "it has another owner";
	else if (h.is_detached && store_lookup_address(state, dip) != NULL)
		h.why_detached = "its VM is stopped";
	return h;
}

struct dip_health dip_health_of_endpoint(const struct store *state, const struct ip_addr *vip,
                                         const struct endpoint *endpoint, const struct ip_addr *dip)
{
	const struct endpoint_dip *d = endpoint_lookup_dip(endpoint, dip);
	if (d == nullptr) {
		struct dip_health h = dip_health_of_vip(state, vip, dip);
		h.is_probed = endpoint_is_probed(endpoint, nullptr);
		return h;
	}
	struct dip_health h = dip_health_of_backend(state, vip, endpoint, d);
	while (h.unhealthy != nullptr && (d = endpoint_next_instance(endpoint, d)) != nullptr)
		h = dip_health_of_backend(state, vip, endpoint, d);
	return h;
}

struct dip_health dip_health_of_backend(const struct store *state, const struct ip_addr *vip,
                                        const struct endpoint *endpoint, const struct endpoint_dip *d)
{
	struct dip_health h = dip_health_of_vip(state, vip, &d->dip);
	h.is_probed = endpoint_is_probed(endpoint, d);
	h.unhealthy = store_lookup_backend_health(state, vip, endpoint, d);
	h.is_unprobed = h.unhealthy != NULL && cause_probe_is_awaited(h.unhealthy->info.cause);
	if (h.is_unprobed)
		h.unhealthy = NULL;
	h.n_unhealthy = h.unhealthy != NULL;
	h.is_standby = h.unhealthy != NULL && vip_health_marks_standby(state, &h.unhealthy->key);
	h.is_detached = state->schema != 0 && h.is_detached; // 0: there is no state to look into
	return h;
}

uint32_t dip_health_start_percent(const struct store *state, const struct ip_addr *vip, const struct endpoint *endpoint,
                                  const struct ip_addr *dip)
{
	const struct endpoint_history *h =
		vip_history_lookup(store_lookup_history(state, vip), endpoint->protocol, endpoint->port);
	const struct dip_start *start = endpoint_history_lookup_start(h, dip);
	return start != NULL ? start->step * 100u / SLOW_START_STEPS : 100;
}

bool dip_health_is_probed(const struct store *state, const struct vip_config *vip, const struct ip_addr *dip)
{
	for (const struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++)
		for (const struct endpoint_dip *d = endpoint_lookup_dip(e, dip); d != nullptr; d = endpoint_next_instance(e, d))
			if (endpoint_is_probed(e, d))
				return store_lookup_member(state, &vip->vip, dip) != NULL;
	return false;
}

const struct store_mark *dip_health_mark(const struct store *state, enum object_kind kind, const struct ip_addr *dip,
                                         uint32_t i)
{
	const struct paged_array *marks = store_objects(state, kind);
	const struct object_key first = object_key_of_addr(kind, dip);
	const uint32_t at = store_seek(marks, &first) + i;
	return at < marks->n && ip_addr_equal(&store_mark_at(marks, at)->key.addr, dip) ? store_mark_at(marks, at) : NULL;
}

struct dip_health dip_health_of_all(const struct store *state, const struct ip_addr *dip, bool is_probed)
{
	struct dip_health h = { .closed = store_lookup_closed_port(state, dip), .is_probed = is_probed };
	const struct store_mark *m;
	find_gone(state, dip, &h);
	for (uint32_t i = 0; (m = dip_health_mark(state, OBJECT_UNHEALTHY, dip, i)) != NULL; i++) {
		h.is_unprobed |= cause_probe_is_awaited(m->info.cause);
		if (m == h.closed || m == find_unknown(state, dip) || cause_probe_is_awaited(m->info.cause))
			continue;
		if (h.n_unhealthy++ == 0 || h.is_standby) { // a real failure comes before a standby's mark
			h.unhealthy = m;
			h.is_standby = vip_health_marks_standby(state, &m->key);
		}
	}
	return h;
}

const char *dip_health_word(const struct dip_health *h)
{
	if (h->is_detached)
		return "detached";
	if (h->gone != NULL)
		return "host-gone";
	if (h->closed != NULL)
		return "port-closed";
	if (h->unhealthy != NULL)
		return "unhealthy";
	if (h->is_unknown || h->is_unprobed)
		return "unknown";
	return h->is_probed ? "healthy" : NULL;
}

#define SINCE_BYTES (UTC_TEXT_BYTES + 8)

// The marks of a live view have no time.
static const char *format_since(uint64_t ms, char buf[SINCE_BYTES])
{
	char time[UTC_TEXT_BYTES];
	(void)text_format(buf, SINCE_BYTES, " since %s", utc_format(ms, time));
	return ms != 0 ? buf : "";
}

static void format_unhealthy(const struct dip_health *h, bool names_endpoint, char *buf)
{
	char time[SINCE_BYTES];
	char where[NAME_BYTES + 32] = "";
	const struct mark_info *info = &h->unhealthy->info;
	if (names_endpoint && h->n_unhealthy > 1)
		(void)text_format(where, sizeof where, " (%s, and %u more)", h->unhealthy->key.name, h->n_unhealthy - 1);
	else if (names_endpoint)
		(void)text_format(where, sizeof where, " (%s)", h->unhealthy->key.name);
	(void)text_format(buf, DIP_HEALTH_TEXT_BYTES, "%s%s%s%s%s", h->is_standby ? "standby" : "unhealthy",
	                  format_since(info->since_ms, time), info->cause[0] != '\0' ? ": " : "", info->cause, where);
}

const char *dip_health_format(const struct dip_health *h, bool names_endpoint, char *buf)
{
	char time[SINCE_BYTES];
	if (h->why_detached != NULL)
		(void)text_format(buf, DIP_HEALTH_TEXT_BYTES, "detached: %s", h->why_detached);
	else if (h->is_detached)
		(void)text_copy(buf, DIP_HEALTH_TEXT_BYTES, "detached");
	else if (store_mark_is_awaited(h->gone))
		(void)text_format(buf, DIP_HEALTH_TEXT_BYTES, "host %s: %s", h->gone->key.name, HOST_AWAITED);
	else if (h->gone != NULL && h->is_route_gone)
		(void)text_format(buf, DIP_HEALTH_TEXT_BYTES, "routed to %s, host gone%s", h->gone->key.name,
		                  format_since(h->gone->info.since_ms, time));
	else if (h->gone != NULL)
		(void)text_format(buf, DIP_HEALTH_TEXT_BYTES, "host gone%s", format_since(h->gone->info.since_ms, time));
	else if (h->closed != NULL)
		(void)text_format(buf, DIP_HEALTH_TEXT_BYTES, "port closed%s: %s", format_since(h->closed->info.since_ms, time),
		                  h->closed->info.cause);
	else if (h->unhealthy != NULL)
		format_unhealthy(h, names_endpoint, buf);
	else if (h->is_unprobed)
		(void)text_copy(buf, DIP_HEALTH_TEXT_BYTES, "unknown: " PROBE_AWAITED);
	else if (h->is_unknown)
		(void)text_copy(buf, DIP_HEALTH_TEXT_BYTES, "unknown: its agent has not reported on it");
	else
		(void)text_format(buf, DIP_HEALTH_TEXT_BYTES, "%s", h->is_probed ? "healthy" : "");
	return buf;
}

json_t *dip_health_make_mark(const struct store_mark *mark)
{
	if (mark == NULL)
		return json_null();
	return json_pack("{s:o, s:s}", "since", json_from_time(mark->info.since_ms), "cause", mark->info.cause);
}

json_t *dip_health_make_unhealthy(const struct store *state, const struct ip_addr *dip)
{
	json_t *list = json_array();
	const struct store_mark *m;
	for (uint32_t i = 0; (m = dip_health_mark(state, OBJECT_UNHEALTHY, dip, i)) != NULL; i++) {
		struct ip_addr vip;
		uint8_t protocol;
		uint16_t port;
		if (endpoint_key_parse(m->key.name, &vip, &protocol, &port) != 0 || cause_probe_is_awaited(m->info.cause))
			continue;
		json_array_append_new(list, json_pack("{s:o, s:s, s:i, s:o, s:s}", "vip", json_from_addr(&vip), "protocol",
		                                      protocol_name(protocol), "port", (int)port, "since",
		                                      json_from_time(m->info.since_ms), "cause", m->info.cause));
	}
	return list;
}
