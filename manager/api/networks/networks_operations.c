#include "manager/api/addresses/addresses.h"
#include "manager/api/networks/networks.h"
#include "manager/api/plan/versions.h"

#define PATH "/v1/networks/{tenant}/{network}"
#define ARGS_NETWORK \
	ARG("tenant", ARG_TEXT, IN_PATH, "The network's tenant."), ARG("network", ARG_TEXT, IN_PATH, "The network's name.")
#define ARGS_MEMBER ARGS_NETWORK, ARG("vm", ARG_TEXT, IN_PATH, "The VM's name.")
#define ARG_BRIEF ARG("brief", ARG_FLAG, IN_QUERY, "Omit `status`.")
#define ARG_ONE_ADDRESS(place) \
	ARG("address", ARG_TEXT, place, "One private address. The default is the VM's addresses of both families.")

static const struct operation operations[] = {
	{ "network.list", "GET", "/v1/networks", "List the private networks",
	  "Each page is sorted by name, but the order of the pages is arbitrary.",
	  ARGUMENTS(ARG("tenant", ARG_TEXT, IN_QUERY, "Only the networks of this tenant."), ARG_BRIEF, ARGS_PAGE),
	  "Page<NetworkListed>", .is_shared = true, .run = networks_list },
	{ "network.show", "GET", PATH, "Show a network with its members and VIPs", NULL,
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
	{ "network.delete", "DELETE", PATH, "Delete a network that has no members and no VIPs", NULL,
	  ARGUMENTS(ARGS_NETWORK, ARGS_CHANGE), "NetworkChange", .run = networks_delete },
	{ "member.put", "PUT", PATH "/members/{vm}", "Attach a starting VM to a network",
	  "The first start allocates the VM's addresses. It keeps them until they are deleted, and may start on any host. "
	  "Omitted fields keep their values.",
	  ARGUMENTS(ARGS_MEMBER, ARGS_PORT, ARGS_CARD, ARG_ONE_ADDRESS(IN_BODY), ARGS_PROTECTIONS,
	            ARG("replace", ARG_FLAG, IN_QUERY, "Replace groups and limits together, if one of them is given."),
	            ARG_DRY_RUN, ARG_WAIT),
	  "MemberChange", .run = networks_start_member },
	{ "member.prepare", "PUT", PATH "/members/{vm}/move", "Prepare the live move of a member",
	  "Migrate the VM when the moves of all its addresses are `ready`.",
	  ARGUMENTS(ARGS_MEMBER, ARGS_PORT, ARGS_CARD, ARG_ONE_ADDRESS(IN_BODY), ARG_DRY_RUN, ARG_WAIT), "MemberChange",
	  .run = networks_prepare_member },
	{ "member.stop", "DELETE", PATH "/members/{vm}", "Detach a stopped member",
	  "It keeps its addresses, groups and leases. After a live move, call this with the old host.",
	  ARGUMENTS(ARGS_MEMBER,
	            ARG("host", ARG_TEXT, IN_QUERY, "The host on which the VM has ended.", .is_required = true),
	            ARG_ONE_ADDRESS(IN_QUERY), ARG_DRY_RUN, ARG_WAIT),
	  "MemberChange", .run = networks_stop_member },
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
	{ "MemberChange",
	  "{vm: string, host: string, network: string, tenant: string, addresses: [address] (private ones, IPv4 first; a "
	  "dry run allocates none), ...Change}",
	  "The outcome of a member's start, move or stop." },
	{ 0 },
};

const struct api_area networks_area = { .title = "Networks",
	                                    .text = "The private networks of tenants, and the VMs in them.",
	                                    .operations = operations,
	                                    .shapes = shapes };
