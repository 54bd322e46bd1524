#include "manager/clients/api/pools/pools.h"

#define ARG_POOL ARG("name", ARG_TEXT, IN_PATH, "The pool's name.")
#define ARGS_CHANGE                                                                                          \
	ARG_POOL, ARG("document", ARG_JSON, AS_BODY, "The pool.", .is_required = true, .shape = "PoolDocument"), \
		ARG_IF_VERSION, ARG_DRY_RUN

static const struct operation operations[] = {
	{ .name = "pool.list",
	  .method = "GET",
	  .path = "/v1/pools",
	  .summary = "List the pools and their usage",
	  .arguments =
	      ARGUMENTS(ARG("q", ARG_TEXT, IN_QUERY, "Only pools with this text in their name, in any case."), ARGS_PAGE),
	  .result = "Page<Pool>",
	  .is_shared = true,
	  .run = pools_list },
	{ .name = "pool.show",
	  .method = "GET",
	  .path = "/v1/pools/{name}",
	  .summary = "Show a pool",
	  .arguments = ARGUMENTS(ARG_POOL),
	  .result = "Pool",
	  .has_etag = true,
	  .is_shared = true,
	  .run = pools_show },
	{ .name = "pool.holders",
	  .method = "GET",
	  .path = "/v1/pools/{name}/holders",
	  .summary = "List a pool's used or resting addresses",
	  .arguments = ARGUMENTS(ARG_POOL,
	                         ARG("state", ARG_WORD, IN_QUERY, "Which addresses to list. The default is `used`.",
	                             .shape = "'used'|'resting'"),
	                         ARGS_PAGE),
	  .result = "Page<PoolHolder>",
	  .is_shared = true,
	  .run = pools_list_holders },
	{ .name = "pool.put",
	  .method = "PUT",
	  .path = "/v1/pools/{name}",
	  .summary = "Create or replace a pool",
	  .arguments = ARGUMENTS(ARGS_CHANGE),
	  .result = "PoolChange",
	  .may_create = true,
	  .has_etag = true,
	  .run = pools_put },
	{ .name = "pool.set",
	  .method = "PATCH",
	  .path = "/v1/pools/{name}",
	  .summary = "Change some fields of a pool",
	  .arguments = ARGUMENTS(ARGS_CHANGE),
	  .result = "PoolChange",
	  .has_etag = true,
	  .run = pools_set },
	{ .name = "pool.delete",
	  .method = "DELETE",
	  .path = "/v1/pools/{name}",
	  .summary = "Delete a pool that no VIP names",
	  .arguments = ARGUMENTS(ARG_POOL, ARG_IF_VERSION, ARG_DRY_RUN),
	  .result = "PoolChange",
	  .run = pools_delete },
	{ 0 },
};

static const struct shape shapes[] = {
	{ "PoolDocument",
	  "{pool?: string, addresses?: [string] (prefixes, ranges FIRST-LAST and addresses; PUT needs them), tenants?: "
	  "[string], rest_s?: integer, announce?: [Advertisement], usage?: any (ignored)}",
	  "The configuration of a pool." },
	{ "Pool",
	  "{pool: string, addresses: [string], tenants: [string], rest_s: integer, announce?: [Advertisement], "
	  "usage: [PoolUsage]}",
	  "A pool of addresses for VIPs." },
	{ "PoolUsage",
	  "{family: 'ipv4'|'ipv6', size: integer, used: integer, resting: integer, free: integer, next_free: time|null}",
	  "A pool's addresses of one family." },
	{ "PoolHolder", "{address: address, tenant: string, name: string, state: 'used'|'resting', until: time|null}",
	  "An address that is not free." },
	{ "PoolChange", "{pool: string, ...Change, warnings?: [string]}", "The outcome of a change to a pool." },
	{ 0 },
};

const struct api_area pools_area = { .title = "Pools",
	                                 .text = "The addresses from which named VIPs get theirs.",
	                                 .operations = operations,
	                                 .shapes = shapes };
