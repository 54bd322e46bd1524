#include "manager/clients/documents/omitted_probes.h"

#include <string.h>

#include "common/model/fields.h"
#include "common/model/traffic.h"
#include "manager/clients/documents/json_values.h"
#include "manager/clients/documents/vip_json.h"

constexpr uint8_t EJECT_AFTER_DEFAULT = 3;

static bool is_omitted(const struct omitted_probes *omitted, size_t i)
{
	return (omitted->bits[i / 64] >> i % 64 & 1) != 0;
}

// Returns the configuration of an endpoint's document if that names no check, and otherwise NULL.
static const struct endpoint *lookup_unchecked(const struct vip_config *vip, const json_t *endpoint)
{
	if (json_given(endpoint, "probe") != nullptr || json_given(endpoint, "eject_after") != nullptr)
		return nullptr;
	const char *name = json_get_text(endpoint, "name");
	for (const struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++)
		if (strcmp(e->name, name) == 0)
			return e;
	return nullptr;
}

struct omitted_probes omitted_probes_find(const json_t *document, const struct vip_config *vip)
{
	struct omitted_probes omitted = {};
	const json_t *endpoints = json_object_get(document, "endpoints");
	for (size_t i = 0; i < json_array_size(endpoints); i++) {
		const struct endpoint *e = lookup_unchecked(vip, json_array_get(endpoints, i));
		if (e != nullptr)
			omitted.bits[(e - vip->endpoints) / 64] |= 1ULL << (e - vip->endpoints) % 64;
	}
	return omitted;
}

bool omitted_probes_has_any(const struct omitted_probes *omitted)
{
	return memcmp(omitted, &(struct omitted_probes){}, sizeof *omitted) != 0;
}

// Probes of a VM go to its DIP, where an as_is service may not answer. So the connections of such a service's clients
// show its health instead.
static void choose_check(const struct endpoint *stored, struct endpoint *e)
{
	const bool may_eject = e->as_is && !e->ignores_refusals;
	e->probe = (struct probe){};
	e->eject_after = 0;
	const bool loses_check = stored != nullptr && stored->as_is && !e->as_is && stored->eject_after != 0;
	if (stored != nullptr && stored->last_port == e->last_port && !loses_check) {
		e->probe = stored->probe;
		e->eject_after = may_eject ? stored->eject_after : 0;
		return;
	}
	if (e->protocol != TRAFFIC_TCP || e->last_port != 0)
		return;
	if (e->as_is) {
		e->eject_after = may_eject ? EJECT_AFTER_DEFAULT : 0;
		return;
	}
	fields_set_defaults(&probe_record, &e->probe);
	e->probe.type = PROBE_TCP;
	e->probe.expect_min = e->probe.expect_max = 0; // these defaults are for HTTP
}

void omitted_probes_fill(const struct omitted_probes *omitted, const struct vip_config *stored, struct vip_config *vip)
{
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		struct endpoint *e = &vip->endpoints[i];
		if (is_omitted(omitted, i))
			choose_check(stored != nullptr ? vip_config_lookup_endpoint(stored, e->protocol, e->port) : nullptr, e);
	}
}

void omitted_probes_erase(const struct omitted_probes *omitted, json_t *document)
{
	const json_t *endpoints = json_object_get(document, "endpoints");
	for (size_t i = 0; i < json_array_size(endpoints); i++)
		if (is_omitted(omitted, i))
			json_object_del(json_array_get(endpoints, i), "probe");
}

void omitted_probes_add(const struct vip_config *vip, json_t *document)
{
	const json_t *endpoints = json_object_get(document, "endpoints");
	for (size_t i = 0; i < json_array_size(endpoints); i++) {
		json_t *endpoint = json_array_get(endpoints, i);
		const struct endpoint *e = lookup_unchecked(vip, endpoint);
		if (e != nullptr)
			json_object_set_new(endpoint, "probe", vip_json_make_probe(&e->probe));
		if (e != nullptr && e->eject_after != 0)
			json_object_set_new(endpoint, "eject_after", json_integer(e->eject_after));
	}
}
