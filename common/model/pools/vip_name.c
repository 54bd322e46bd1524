#include "common/model/pools/vip_name.h"

#include <stdcountof.h>

#include "common/base/hash.h"
#include "common/base/reason.h"
#include "common/model/typed_addr.h"

struct ip_addr vip_name_id(const char *tenant, const char *name)
{
	struct ip_addr id = { { 0xff } };
	store64(id.bytes + 8, hash_bytes(name, strlen(name), hash_bytes(tenant, strlen(tenant), 0)));
	return id;
}

// The HTTP API has these below a VIP.
static bool begins_with_subresource(const char *text)
{
	static const char *const words[] = { "address", "assignments", "backends", "blackhole", "divert",
		                                 "policy",  "serve",       "restore",  "rollback",  "snat",
		                                 "status",  "versions",    "vm" };
	const size_t n = strcspn(text, "/");
	for (size_t i = 0; i < countof(words); i++)
		if (strlen(words[i]) == n && strncmp(words[i], text, n) == 0)
			return true;
	return false;
}

bool vip_name_find_alias(const char *name, char ret_alias[VIP_NAME_BYTES])
{
	struct ip_addr addr;
	bool is_changed = false;
	int depth = 0;
	ret_alias[0] = '\0';
	for (const char *at = name; depth >= 0; at++) {
		const size_t n = strcspn(at, "/");
		const bool is_ordinary = n > 2 || strspn(at, ".") < n;
		if (is_ordinary && depth++ == 0)
			text_format(ret_alias, VIP_NAME_BYTES, "%.*s", (int)n, at);
		if (!is_ordinary && n == 2 && --depth <= 0)
			ret_alias[0] = '\0';
		is_changed |= !is_ordinary;
		at += n;
		if (*at == '\0')
			break;
	}
	const char *slash = strchr(name, '/');
	if (slash != nullptr && typed_addr_parse(ret_alias, &addr, nullptr) == 0 &&
	    (is_changed || begins_with_subresource(slash + 1))) {
		ret_alias[0] = '\0';
		return true;
	}
	return is_changed && name[0] != '\0';
}

bool vip_name_escapes(const char *name)
{
	char alias[VIP_NAME_BYTES];
	return vip_name_find_alias(name, alias) && alias[0] == '\0';
}

int vip_name_check_new(const struct vip_config *old, const struct vip_config *vip, struct error *err)
{
	if (!vip_name_escapes(vip->name) || (old != nullptr && strcmp(old->name, vip->name) == 0))
		return 0;
	return error_set(err, ERR_INVALID, "name: the URL of \"%s\" would lead to another object; " VIP_NAME_URL_RULE,
	                 vip->name);
}

struct ip_addr vip_name_alias_id(const char *alias)
{
	return vip_name_id("/", alias); // no tenant has this name
}

bool vip_name_is_safe_in_urls(const char *name)
{
	char first[VIP_NAME_BYTES];
	struct ip_addr addr;
	return !vip_name_find_alias(name, first) && typed_addr_parse(first, &addr, nullptr) != 0;
}

int vip_name_compare(const struct vip_config *a, const struct vip_config *b)
{
	int order = strcmp(a->tenant, b->tenant);
	if (order == 0)
		order = strcmp(a->name, b->name);
	return order != 0 ? order : (int)ip_addr_is_v4(&b->vip) - (int)ip_addr_is_v4(&a->vip);
}

void vip_unplace(struct vip_config *vip, bool is_v4)
{
	vip->vip = is_v4 ? ip_addr_from_v4(0) : (struct ip_addr){ { 0 } };
}

const char *vip_title(const struct vip_config *vip, char buf[VIP_NAME_BYTES])
{
	return vip_is_unplaced(vip) ? memcpy(buf, vip->name, VIP_NAME_BYTES) : ip_addr_format(&vip->vip, buf);
}

bool vip_has_naming(const struct vip_config *vip)
{
	return vip->name[0] != '\0' || vip->pool[0] != '\0' || vip->owner[0] != '\0' || vip->n_labels > 0;
}

static int refuse_successor(const struct ip_addr *addr, const char *field, const char *old, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	ip_addr_format(addr, text);
	if (old[0] == '\0')
		return error_advise(err, ERR_CONFLICT, ERROR_OPTION_TAKE_OVER,
		                    "%s: VIP %s exists, and has no %s; apply with --take-over to replace it", field, text,
		                    field);
	return error_advise(err, ERR_CONFLICT, ERROR_OPTION_TAKE_OVER,
	                    "%s: VIP %s has the %s \"%s\"; keep that, or apply with --take-over to replace it", field, text,
	                    field, old);
}

int vip_check_successor(const struct vip_config *old, const struct vip_config *vip, struct error *err)
{
	if (strcmp(old->owner, vip->owner) != 0)
		return refuse_successor(&old->vip, "owner", old->owner, err);
	if (old->name[0] != '\0' && strcmp(old->name, vip->name) != 0)
		return refuse_successor(&old->vip, "name", old->name, err);
	return 0;
}
