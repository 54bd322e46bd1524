#include "manager/clients/api/networks/networks.h"
#include "manager/clients/api/plan/versions.h"

#define PATH "/v1/networks/{tenant}/{network}"
#define ARGS_NETWORK \
	ARG("tenant", ARG_TEXT, IN_PATH, "The network's tenant."), ARG("network", ARG_TEXT, IN_PATH, "The network's name.")
#define ARG_BRIEF ARG("brief", ARG_FLAG, IN_QUERY, "Omit `status`.")

static const struct operation operations[] = {
	{ "network.list", "GET", "/v1/networks", "List the private networks",
	  "Each page is sorted by name, but the order of the pages is arbitrary.",
	  ARGUMENTS(ARG("tenant", ARG_TEXT, IN_QUERY, "Only the networks of this tenant."), ARG_BRIEF, ARGS_PAGE),
	  "Page<NetworkListed>", .is_shared = true, .run = networks_list },
	{ "network.show", "GET", PATH, "Show a network with its members and VIPs", nullptr,
	  ARGUMENTS(ARGS_NETWORK, ARG_BRIEF,
	            ARG("blocks", ARG_FLAG, IN_QUERY, "Add the prefixes that stand for the subnets in the fabric.")),
	  "Network", .has_etag = true, .is_shared = true, .run = networks_show },
	{ "network.put", "PUT", PATH, "Create or replace a network",
	  "The document may omit what the path says, but must not contradict it. A subnet can be added, or removed while "
	  "nothing uses it, but it cannot be resized.",
	  ARGUMENTS(ARGS_NETWORK,
	            ARG("document", ARG_JSON, AS_BODY, "The network's document.", .is_required = true,
	                .shape = "NetworkDocument"),
	            ARGS_CHANGE),
	  "NetworkChange", .may_create = true, .has_etag = true, .run = networks_put },
	{ "network.delete", "DELETE", PATH, "Delete a network that has no members and no VIPs", nullptr,
	  ARGUMENTS(ARGS_NETWORK, ARGS_CHANGE), "NetworkChange", .run = networks_delete },
	DOCUMENT_ASSIGN("network", "a network", "Network", PATH, network_documents, ARGS_NETWORK),
	DOCUMENT_HISTORY("network", "a network", "Network", PATH, network_documents, ARGS_NETWORK),
	DOCUMENT_ROLLBACK("network", "a network", "Network", PATH, network_documents, ARGS_NETWORK),
	{ 0 },
};

static const struct shape shapes[] = {
	{ "NetworkListed", "{...NetworkDocument, status?: {addresses: integer (that its members have)}}",
	  "A private network. PUT ignores `status`." },
	{ "Network",
	  "{...NetworkDocument, status?: {version: integer (its ETag), members: [{address: address, vm: string, host: "
	  "string, mac: string|null, state: 'attached'|'stopped'|'shared'}], vips: [{address: address, name: string|null, "
	  "private: "
	  "boolean}], blocks?: [string] (one for each subnet)}}",
	  "A private network with its members and VIPs. PUT ignores `status`." },
	{ "NetworkChange", "{network: string, tenant: string, ...Change, ...Advice, plan?: Plan (of a dry run)}",
	  "The outcome of a network's change." },
	{ 0 },
};

const struct api_area networks_area = { .title = "Networks",
	                                    .text =
	                                        "The private networks of tenants. Their members are among the addresses.",
	                                    .operations = operations,
	                                    .shapes = shapes };
