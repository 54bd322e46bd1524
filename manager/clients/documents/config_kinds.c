#include "manager/clients/documents/config_kinds.h"

#include "manager/audit/object_json.h"
#include "manager/clients/documents/group_json.h"
#include "manager/clients/documents/network_json.h"
#include "manager/clients/documents/pool_json.h"

static json_t *make_group(const void *group)
{
	return group_json_make(group);
}

static bool is_group_stored(const void *document, const void *stored)
{
	return security_group_equal(document, stored);
}

static const char *format_group(const void *group, char buf[CONFIG_NAME_BYTES])
{
	return security_group_format(group, buf);
}

static json_t *make_network(const void *network)
{
	return network_json_make(network);
}

static bool is_network_stored(const void *document, const void *stored)
{
	return network_json_equal(document, stored);
}

static const char *format_network(const void *network, char buf[CONFIG_NAME_BYTES])
{
	return network_json_format_name(network, buf);
}

static json_t *make_pool(const void *pool)
{
	return object_json_of_pool(pool);
}

static bool is_pool_stored(const void *document, const void *stored)
{
	return pool_json_equal(document, stored);
}

static const char *format_pool(const void *pool, char buf[CONFIG_NAME_BYTES])
{
	text_copy(buf, CONFIG_NAME_BYTES, ((const struct pool *)pool)->name);
	return buf;
}

const struct config_kind config_kinds[] = {
	[CONFIG_GROUPS] = { OBJECT_GROUP, "groups", make_group, is_group_stored, format_group },
	[CONFIG_NETWORKS] = { OBJECT_NETWORK, "networks", make_network, is_network_stored, format_network },
	[CONFIG_POOLS] = { OBJECT_POOL, "pools", make_pool, is_pool_stored, format_pool },
};

const struct config_kind *config_kind_of(enum object_kind kind)
{
	for (const struct config_kind *k = config_kinds; k < config_kinds + CONFIG_KINDS; k++)
		if (k->kind == kind)
			return k;
	return nullptr;
}

const char *config_kind_tenant(enum object_kind kind, const void *object)
{
	if (kind == OBJECT_GROUP)
		return ((const struct security_group *)object)->tenant;
	return kind == OBJECT_NETWORK ? ((const struct network *)object)->tenant : nullptr;
}
