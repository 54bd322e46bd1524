#include "manager/clients/api/names/named_run.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/base/memory.h"
#include "common/model/typed_addr.h"
#include "manager/clients/api/base/private_addresses.h"
#include "manager/clients/api/names/document_names.h"
#include "manager/clients/api/names/name_lookup.h"
#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/api/names/vm_lookup.h"

#define IP6_CURSOR '~' // begins the cursors of a list's second half

// The first address among these arguments decides the family of the names.
static const struct {
	const char *name;
	enum name_kind kind;
} arguments[] = { { "vip", NAME_VIP },
	              { "destination", NAME_DESTINATION },
	              { "source", NAME_CLIENT },
	              { "dip", NAME_BACKEND },
	              { "client", NAME_CLIENT } };

// ---- arguments ----

static bool has_name(const json_t *args, size_t i, struct typed_host *ret_host)
{
	return typed_host_parse(json_get_text(args, arguments[i].name), ret_host, nullptr) == 0 &&
	       name_lookup_applies(arguments[i].kind, ret_host->name);
}

static int find_peer(struct api_call *call, const json_t *args, struct ip_addr *ret_peer)
{
	struct typed_host host;
	struct ip_prefix prefix;
	if (has_name(args, 0, &host))
		return vip_find_addr(call, host.name, ret_peer);
	for (size_t i = 0; i < countof(arguments) && ip_addr_is_unspecified(ret_peer); i++) {
		SCOPED_MEMORY char *dip = nullptr;
		const char *text = json_get_text(args, arguments[i].name);
		TRY(private_resolve_text(call->client, text, json_get_text(args, "tenant"), &dip, &call->err));
		text = dip != nullptr ? dip : text;
		if (typed_prefix_parse_any(text, &prefix, nullptr) == 0)
			*ret_peer = prefix.addr;
		else if (typed_host_parse(text, &host, nullptr) == 0 && host.has_addr)
			*ret_peer = host.addr;
	}
	return 0;
}

// Replaces the names in `args`. A VM that has both families gets that of `wants_ip6`, and sets *is_dual.
static int resolve_arguments(struct api_call *call, json_t *args, bool wants_ip6, bool *is_dual)
{
	struct name_context context = {};
	for (size_t i = 1; i < countof(arguments); i++) {
		const bool is_backend = arguments[i].kind == NAME_BACKEND;
		struct typed_host host;
		struct named_object found;
		struct ip_addr both[2];
		if (!has_name(args, i, &host))
			continue;
		TRY(find_peer(call, args, &context.peer));
		const int code = name_lookup(call, arguments[i].kind, host.name, &context, &found);
		const struct vm_scope in = { &call->state, .prefers_running = !is_backend };
		if (code == ERR_CONFLICT && vm_lookup_dual_stack(in, host.name, both)) {
			*is_dual = true;
			found.addr = both[wants_ip6];
			call->err = (struct error){};
		} else if (code != 0) {
			return error_rename_field(&call->err, arguments[i].name);
		}
		json_object_set_new(args, arguments[i].name,
		                    name_lookup_replace(json_get_text(args, arguments[i].name), &host, &found.addr));
	}
	return 0;
}

// ---- documents ----

// A document may omit the VIP, the network and the tenant that the path names.
static json_t *resolve_document(struct api_call *call, json_t *known, const json_t *args, json_t *document)
{
	struct vip_reference path = {};
	if (!document_names_any(document))
		return json_incref(document);
	const bool has_vip = vip_reference_parse(json_get_text(args, "vip"), &path, &(struct error){}) == 0;
	json_auto_t *whole =
		json_pack("{s:O*, s:O*}", "tenant", json_given(args, "tenant"), "network", json_given(args, "network"));
	if (has_vip && path.name[0] == '\0')
		json_object_set_new(whole, "vip", json_from_addr(&path.addr));
	else if (has_vip)
		json_object_update_new(whole, json_pack("{s:s, s:s}", "name", path.name, "tenant", path.tenant));
	json_object_update(whole, document);
	json_auto_t *resolved = document_names_resolve(call->client, known, whole, &call->err);
	json_t *copy = json_copy(document);
	json_object_update_existing(copy, resolved);
	return copy;
}

static int resolve_documents(struct api_call *call, json_t *args)
{
	static const char *const lists[] = { "vips", "networks" };
	json_auto_t *known = json_object();
	if (json_given(args, "document") != nullptr)
		json_object_set_new(args, "document", resolve_document(call, known, args, json_object_get(args, "document")));
	for (size_t k = 0; k < countof(lists); k++) {
		json_t *list = json_object_get(args, lists[k]);
		for (size_t i = 0; i < json_array_size(list); i++) {
			json_array_set_new(list, i, resolve_document(call, known, nullptr, json_array_get(list, i)));
			if (call->err.code != 0)
				return error_prefix(&call->err, "%s[%zu].", lists[k], i);
		}
	}
	return call->err.code;
}

// ---- both families ----

// Rates how much attention an address needs. It needs little if nothing has changed, or its drain or move is done.
static int rate_result(const json_t *result)
{
	if (result == nullptr)
		return 0;
	if (json_is_false(json_object_get(result, "drained")))
		return 1;
	const bool is_settled = strcmp(json_get_text(result, "result"), "unchanged") == 0 ||
	                        strcmp(json_get_text(result, "end"), "empty") == 0 || json_get_flag(result, "ready");
	return is_settled ? 2 : 3;
}

static bool has_item(const json_t *list, const json_t *item)
{
	for (size_t i = 0; i < json_array_size(list); i++)
		if (json_equal(json_array_get(list, i), item))
			return true;
	return false;
}

// Returns the result of the address that needs more attention, with the lists of both. Takes ownership of the
// results, one of which may be NULL.
static json_t *merge_results(json_t *ip4, json_t *ip6)
{
	const char *key;
	json_t *value;
	const bool leads_ip6 = rate_result(ip6) > rate_result(ip4);
	json_t *merged = leads_ip6 ? ip6 : ip4;
	json_auto_t *other = leads_ip6 ? ip4 : ip6;
	json_object_foreach(other, key, value)
	{
		json_t *own = json_object_get(merged, key);
		const bool is_later = strcmp(key, "version") == 0 || strcmp(key, "wait") == 0 || strcmp(key, "next") == 0;
		if (own == nullptr || (is_later && other == ip6) || (json_is_array(own) && json_array_size(own) == 0))
			json_object_set(merged, key, value);
		else if (strcmp(key, "left_out") == 0 || strcmp(key, "kernel_only") == 0)
			json_integer_set(own, json_integer_value(own) + json_integer_value(value));
		else if (strcmp(key, "hosts_missing") == 0 && json_integer_value(value) > json_integer_value(own))
			json_integer_set(own, json_integer_value(value));
		else
			for (size_t i = 0; i < json_array_size(value); i++)
				if (strcmp(key, "items") == 0 || !has_item(own, json_array_get(value, i)))
					json_array_append(own, json_array_get(value, i));
	}
	return merged;
}

// Runs the operation for one family. ERR_NOT_FOUND gives no result and no error, since it may concern only this family.
static int run_family(const struct operation *op, struct api_call *call, json_t *args, bool is_dry_run,
                      json_t **ret_result)
{
	json_auto_t *own = json_copy(args);
	if (is_dry_run)
		json_object_set_new(own, "dry_run", json_true());
	call->err = (struct error){};
	const int code = operation_run(op, call, own, ret_result);
	return code == ERR_NOT_FOUND ? 0 : code;
}

static int run_both(const struct operation *op, struct api_call *call, json_t *args4, json_t *args6, bool is_dry_run,
                    json_t **ret_result)
{
	json_auto_t *ip4 = nullptr;
	json_auto_t *ip6 = nullptr;
	const char *cursor = json_get_text(args4, "cursor");
	json_object_del(args6, "cursor");
	json_object_del(args6, "if_version"); // the ETag is that of the IPv4 address
	if (cursor[0] != IP6_CURSOR)
		TRY(run_family(op, call, args4, is_dry_run, &ip4));
	else if (cursor[1] != '\0')
		json_object_set_new(args6, "cursor", json_string(cursor + 1));
	const uint64_t etag = call->etag;
	const size_t n_items =
		json_array_size(json_object_get(ip4, "items")) + json_array_size(json_object_get(ip4, "connections"));
	if (n_items > 0 && json_given(args4, "limit") != nullptr) {
		json_object_set_new(args6, "limit", json_integer((json_int_t)(json_get_number(args4, "limit") - n_items)));
		if (json_get_number(args6, "limit") == 0 && json_given(ip4, "next") == nullptr)
			json_object_set_new(ip4, "next", json_sprintf("%c", IP6_CURSOR));
	}
	if (json_given(ip4, "next") == nullptr)
		TRY(run_family(op, call, args6, is_dry_run, &ip6));
	if (ip4 == nullptr && ip6 == nullptr)
		return call->err.code;
	if (json_given(ip6, "next") != nullptr)
		json_object_set_new(ip6, "next", json_sprintf("%c%s", IP6_CURSOR, json_get_text(ip6, "next")));
	call->err = (struct error){};
	if (ip4 != nullptr)
		call->etag = etag;
	*ret_result = merge_results(TAKE(ip4), TAKE(ip6));
	return 0;
}

// `args4` has the IPv4 addresses, and `args` still has the names. Another name may lack one of the families.
static int run_dual_stack(const struct operation *op, struct api_call *call, json_t *args4, json_t *args,
                          json_t **ret_result)
{
	json_auto_t *args6 = json_copy(args);
	json_auto_t *plan = nullptr;
	const bool has_ip4 = call->err.code == 0;
	const bool is_one_packet = operation_argument(op, "source") != nullptr;
	call->err = (struct error){};
	const int code = has_ip4 && is_one_packet ? ERR_NOT_FOUND : resolve_arguments(call, args6, true, &(bool){});
	api_call_clear(call);
	if (code != 0 && (code != ERR_NOT_FOUND || !has_ip4))
		return code;
	call->err = (struct error){};
	if (code != 0 || !has_ip4)
		return operation_run(op, call, has_ip4 ? args4 : args6, ret_result);
	if (operation_argument(op, "dry_run") != nullptr && !json_get_flag(args, "dry_run"))
		TRY(run_both(op, call, args4, args6, true, &plan)); // so that a refusal leaves both addresses as they are
	return run_both(op, call, args4, args6, false, ret_result);
}

int named_check(const struct operation *op, json_t *args, struct error *err)
{
	if (!name_lookup_applies(NAME_BACKEND, json_get_text(args, "dip")))
		return operation_check(op, args, err);
	json_auto_t *name = json_incref(json_object_get(args, "dip"));
	json_object_set_new(args, "dip", json_string("192.0.2.1"));
	const int code = operation_check(op, args, err);
	json_object_set(args, "dip", name);
	return code;
}

int named_run(const struct operation *op, struct api_call *call, json_t *args, json_t **ret_result)
{
	bool is_dual = false;
	*ret_result = nullptr;
	TRY(resolve_documents(call, args));
	json_auto_t *resolved = json_copy(args);
	const int code = resolve_arguments(call, resolved, false, &is_dual);
	api_call_clear(call);
	if (is_dual && (code == 0 || code == ERR_NOT_FOUND))
		return run_dual_stack(op, call, resolved, args, ret_result);
	json_object_update(args, resolved);
	json_object_clear(resolved); // the operation may free large arguments early
	return code != 0 ? code : operation_run(op, call, args, ret_result);
}
