#include "manager/clients/api/vips/changes/vip_documents.h"

#include <string.h>

#include "common/base/scope.h"
#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/api/vips/changes/vip_line.h"
#include "manager/clients/api/vips/changes/vip_writes.h"
#include "manager/clients/documents/omitted_protections.h"

static int locate_vip(struct api_call *call, const json_t *args, struct document_place *ret_place)
{
	struct ip_addr addr;
	TRY(vip_find_addr(call, json_get_text(args, "vip"), &addr));
	ret_place->key = object_key_of_addr(OBJECT_VIP, &addr);
	ip_addr_format(&addr, ret_place->name);
	return 0;
}

// An omitted timeout follows a shorter interval, so the edit of an interval needs no second assignment.
static void omit_default_timeouts(const json_t *endpoints)
{
	for (size_t i = 0; i < json_array_size(endpoints); i++) {
		json_t *probe = json_object_get(json_array_get(endpoints, i), "probe");
		if (json_get_number(probe, "timeout_ms") == PROBE_TIMEOUT_DEFAULT_MS)
			json_object_del(probe, "timeout_ms");
	}
}

// Also puts the VIP's address into the arguments, so that an edit of the VIP's name still refers to this VIP.
static int show_vip(struct api_call *call, json_t *args, json_t **ret_document)
{
	struct found_vip found;
	TRY(vip_find(call, json_get_text(args, "vip"), 0, &found));
	call->has_etag = found.version != 0;
	call->etag = found.version;
	json_object_set_new(args, "vip", json_from_addr(&found.config->vip));
	*ret_document = vip_find_document(call, found.config);
	omit_default_timeouts(json_object_get(*ret_document, "endpoints"));
	return call->err.code;
}

static json_t *make_vip(struct api_call *call, const void *vip)
{
	return vip_find_document(call, vip);
}

// Turns a text like "443:8443" into an endpoint as `vip create --port` does, with the backends of the first endpoint.
// It inherits the access lists of the others.
static json_t *make_endpoint(const char *field, const json_t *endpoints, const char *text, struct error *err)
{
	struct typed_ports ports;
	const json_t *first = json_array_get(endpoints, 0);
	if (strcmp(field, "endpoints") != 0 || first == nullptr || typed_ports_parse(text, &ports, err) != 0)
		return nullptr;
	const bool as_is = json_get_flag(first, "as_is");
	json_t *endpoint = vip_line_make_endpoint(&ports, as_is);
	json_t *dips = json_deep_copy(json_object_get(first, "dips"));
	for (size_t i = 0; i < json_array_size(dips); i++) {
		json_object_del(json_array_get(dips, i), "port");
		if (ports.target != 0 || (ports.last == 0 && !as_is))
			json_object_set_new(json_array_get(dips, i), "port",
			                    json_integer(ports.target != 0 ? ports.target : ports.first));
	}
	json_object_set_new(endpoint, "dips", dips);
	omitted_protections_inherit(endpoints, endpoint);
	return endpoint;
}

// The edit then reports how the document has changed, so it must look as it is stored.
static int put_edited_vip(struct api_call *call, json_t *args, json_t **ret_result)
{
	TRY(vip_writes_put(call, args, ret_result));
	omitted_protections_strip(json_object_get(args, "document"));
	return 0;
}

const struct document_kind vip_documents = {
	OBJECT_VIP, locate_vip, show_vip, put_edited_vip, make_vip, make_endpoint, omitted_protections_make_removal,
};
