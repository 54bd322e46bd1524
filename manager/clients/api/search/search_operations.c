#include "manager/clients/api/search/names.h"
#include "manager/clients/api/search/search.h"

static const struct operation operations[] = {
	{ .name = "search",
	  .method = "GET",
	  .path = "/v1/search",
	  .summary = "Find objects by name or address",
	  .text = "Exact matches come first. A whole address, also with a port or in a URL, finds its object and the VIPs "
	          "that use it as a DIP. An address or a prefix also finds its networks and pools. "
	          "The search for a part of a name stops after about 60,000 objects of a kind.",
	  .arguments = ARGUMENTS(
		  ARG("q", ARG_TEXT, IN_QUERY, "A name or an address, or a part of one, in any case.", .is_required = true),
		  ARG("per_kind", ARG_NUMBER, IN_QUERY, "The largest number of matches of each kind. The default is 8.",
	          .least = 1, .most = 100)),
	  .result = "{items: [SearchMatch], complete: boolean (false: there may be further matches)}",
	  .is_shared = true,
	  .run = search_run },
	{ .name = "name.list",
	  .method = "GET",
	  .path = "/v1/names",
	  .summary = "Find the names of addresses",
	  .text = "The names come in the order of the addresses. Null stands for an address that has no name, or that the "
	          "caller may not see.",
	  .arguments = ARGUMENTS(ARG("q", ARG_TEXT, IN_QUERY, "Up to 100 addresses of VIPs and VMs, separated by commas.",
	                             .is_required = true)),
	  .result = "{names: [AddressName|null]}",
	  .run = names_list },
	{ 0 },
};

static const struct shape shapes[] = {
	{ "SearchMatch",
	  "{kind: 'vip'|'dip'|'vm'|'host'|'mux'|'group'|'network'|'pool'|'token'|'tenant', id: string (as in its path; of "
	  "a VM, its DIP), title: "
	  "string, detail: string, path: string (of the API), exact: boolean}",
	  "An object that a search has found." },
	{ "AddressName",
	  "{kind: 'vip'|'vm', name: string, after: integer (events up to this `seq` may concern an earlier holder)}",
	  "The name of the VIP or the VM that has an address." },
	{ 0 },
};

const struct api_area search_area = {
	.title = "Search", .text = "One look-up across all kinds of objects.", .operations = operations, .shapes = shapes
};
