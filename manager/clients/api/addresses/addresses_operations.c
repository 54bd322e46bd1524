#include "manager/clients/api/addresses/addresses.h"

static const struct shape shapes[] = {
	{ "AddressDrain",
	  "{vip: address|null (Null: of all its VIPs), since: time|null, by_operator: boolean (No tenant may end it)}",
	  "A drain of a backend." },
	{ "AddressFailure", "{vip: address, protocol: string, port: integer, since: time|null, cause: string}",
	  "An endpoint whose probe fails at a backend." },
	{ "AddressMove",
	  "{to: string|null (Where it is expected), from: string|null (Where it ran before), "
	  "by: string|null (Where the network may still send its packets)}",
	  "The other hosts that have a part in a DIP." },
	{ "AddressTraffic", "{...VipVolume, failed: integer, sampled_ms: integer (When its host was asked, since 1970)}",
	  "A DIP's counters, summed over the VIPs that the caller may see. They fall when it leaves a VIP." },
	{ "Address",
	  "{dip: address, host: string, vm: string, interface: string, mac: string|null, via: address|null, "
	  "locator?: address (The address of its host's prefix at which the fabric reaches a member), "
	  "state: string (attached, draining, drained, pending, stopped, host-unreachable, or what is wrong with its "
	  "port), "
	  "flows: integer|null, vips: [address] (At most 100), more_vips?: boolean (There may be others), drains: "
	  "[AddressDrain], "
	  "health: 'healthy'|'unhealthy'|'host-gone'|'port-closed'|'unknown'|null, health_text: string, "
	  "standby?: boolean (It is unhealthy only as a declared standby, which is no fault), "
	  "unhealthy: [AddressFailure], host_gone: HostGone|null, route_gone?: HostGone, "
	  "server?: boolean (It is the host's own address), dns?: [address], gateway?: string, move?: AddressMove, "
	  "between?: [address] (Of a shared address: the addresses of the VMs that may claim it), "
	  "claimed_by?: address|null (The one of them that has it. Null: none has, and it waits at `vm`), "
	  "firewall?: 'closed'|'open' (Of a tenant's VM without security groups), "
	  "tenant: string|null, groups: [string] (Those that the caller may see), traffic?: AddressTraffic|null (Null: its "
	  "host does not answer)}",
	  "The address of a VM: a DIP." },
	{ "AddressRefusal",
	  "{age_s: integer, direction: string, remote: address, protocol: string, port: integer|null, packets: integer, "
	  "reason: string}",
	  "Packets that a VM's firewall has refused." },
	{ "AddressDetails",
	  "{...Address, egress_pps: integer|null (Its own limit, or else the site's), egress_bps: integer|null, "
	  "refused: [AddressRefusal]|null (Null: the host does not answer)}",
	  "A DIP with its limits and refused packets." },
	{ "Attachment",
	  "{host: string, vm: string, interface: string, mac: string|null, via: address|null, dns?: [address], "
	  "gateway?: string}",
	  "Where a VM runs." },
	{ "AddressChange",
	  "{dip: address, host?: string, "
	  "...Change, ...Advice, "
	  "vips?: [address] (Of a deletion: the VIPs that list the DIP)}",
	  "The result of changing an address." },
	{ "DrainLoss", "{vip: address, endpoint: string|null (Null: the whole VIP), text: string}",
	  "Something that a drain would leave without capacity." },
	{ "DrainPlan", "{without_capacity?: [DrainLoss] (The first 100), n_without_capacity?: integer}",
	  "The extra fields of a dry run of a drain." },
	{ "DipDrainChange", "{dip: address, vip: address|null, ...Change, ...DrainPlan, warnings?: [string]}",
	  "The result of draining or undraining a backend." },
	{ "DrainEnd", "'empty'|'drain-time-passed'|null",
	  "How a drain has ended. `empty`: no connection is left, and none can come. Null: it has not ended." },
	{ "DipDrain",
	  "{dip: address, vip: address|null, host: string|null, drained: boolean, since: time|null, "
	  "until: time|null (The end of the drain time), left: integer|null (Connections of all its VIPs), "
	  "other_vip: address|null (Another VIP that still sends it new connections), end: DrainEnd}",
	  "The progress of a backend's drain." },
	{ "Move",
	  "{dip: address, vm: string, host: string, state: 'prepared'|'switched'|'forwarded'|'settled', ...AddressMove}",
	  "A live move. It is `switched` once the VM runs on the new host, and `forwarded` while its packets still pass an "
	  "earlier one." },
	{ "MoveDetails",
	  "{...Move, ready: boolean (It is prepared, and the VM can migrate without losing connections), "
	  "obstacle: string|null (Why a prepared move is not ready)}",
	  "A live move with the verdict of its new host." },
	{ "MemberChange",
	  "{vm: string, host: string, network: string, tenant: string, addresses: [address] (private ones, IPv4 first; a "
	  "dry run allocates none), ...Change, warnings?: [string]}",
	  "The outcome of a member's start, move or stop." },
	{ "PlainChange",
	  "{vm: string, host: string, addresses: [address] (IPv4 first; a dry run allocates none), ...Change, "
	  "warnings?: [string]}",
	  "The outcome of the start or move of a plain VM that names no address." },
	{ "Vm",
	  "{vm: string, tenant: string|null, host: string, state: string (That of its first address that is not stopped), "
	  "orchestrator: string|null (Whose list has attached it), id: string|null (Its identity there), "
	  "addresses: [Address]}",
	  "A VM with all its addresses." },
	{ "VmChange", "{vm: string, host: string, dips: [address], ...Change, warnings?: [string]}",
	  "The result of stopping or deleting a VM." },
	{ "ColdMove", "{vm: string, from: string, host: string, dips: [address], ...Change, warnings?: [string]}",
	  "The result of moving a powered-off VM." },
	{ 0 },
};

#define ARG_DIP ARG("dip", ARG_ADDRESS, IN_PATH, "The VM's address.")
#define ARG_SHARED ARG("dip", ARG_ADDRESS, IN_PATH, "The shared address.")
#define ARG_OF_VIP ARG("vip", ARG_TEXT, IN_QUERY, "Only for this VIP: an address, a name or NAME@TENANT.")
#define ARG_FILTER(name, text) ARG(name, ARG_TEXT, IN_QUERY, text, .most = NAME_BYTES - 1)
#define ARGS_PORT                                                                                    \
	ARG("host", ARG_HOST_NAME, IN_BODY, "The host on which the VM is to run.", .is_required = true), \
		ARG("interface", ARG_TEXT, IN_BODY,                                                          \
	        "The VM's interface there, or the absolute path of its vhost-user socket.", .is_required = true)
#define ARGS_CARD                                                                           \
	ARG("mac", ARG_TEXT, IN_BODY, "The VM's MAC address. Without it, the host learns it."), \
		ARG("take_interface", ARG_FLAG, IN_BODY, "Stop other VMs that are still attached to this interface.")
#define ARGS_PROTECTIONS                                                                        \
	ARG("groups", ARG_JSON, IN_BODY, "The names of its security groups.", .shape = "[string]"), \
		ARG("firewall", ARG_WORD, IN_BODY,                                                      \
	        "Whether a tenant's VM without security groups admits others. A new VM is closed.", \
	        .shape = "'closed'|'open'"),                                                        \
		ARG("egress_pps", ARG_NUMBER, IN_BODY, "The packets a second that it may send."),       \
		ARG("egress_bps", ARG_NUMBER, IN_BODY, "The bits a second that it may send.")
#define MEMBER_PATH "/v1/networks/{tenant}/{network}/members/{vm}"
#define ARGS_MEMBER                                            \
	ARG("tenant", ARG_TEXT, IN_PATH, "The network's tenant."), \
		ARG("network", ARG_TEXT, IN_PATH, "The network's name."), ARG("vm", ARG_TEXT, IN_PATH, "The VM's name.")
#define ARG_ONE_ADDRESS(place) \
	ARG("address", ARG_TEXT, place, "One private address. The default is the VM's addresses of both families.")
#define ARG_ANY_VM ARG("vm", ARG_TEXT, IN_PATH, "The VM: NAME, NAME@TENANT, or one of its addresses.")
#define ARGS_DHCP                                                                            \
	ARG("dns", ARG_JSON, IN_BODY, "Up to two DNS servers, for DHCP.", .shape = "[address]"), \
		ARG("gateway", ARG_TEXT, IN_BODY, "The IPv4 gateway for DHCP, like 10.1.1.1/24.")
#define ARGS_PLACE ARGS_PORT, ARG("vm", ARG_TEXT, IN_BODY, "The VM's name.", .is_required = true)
#define ARGS_POLICY ARG("tenant", ARG_TEXT, IN_BODY, "The DIP's tenant."), ARGS_PROTECTIONS

static const struct operation operations[] = {
	{ "address.list", "GET", "/v1/addresses", "List the DIPs",
	  "With filters, a page may be short or empty although `next` is set.",
	  ARGUMENTS(ARG("host", ARG_HOST_NAME, IN_QUERY, "Only DIPs on this host.", .most = NAME_BYTES - 1),
	            ARG_FILTER("vm", "Only the attached DIPs of VMs with this name."),
	            ARG_FILTER("tenant", "Only this tenant's DIPs."),
	            ARG_FILTER("prefix", "Only addresses whose text begins with this."),
	            ARG_FILTER("q", "Only DIPs whose address or VM's name contains this, in any case."),
	            ARG_FILTER("state", "Only DIPs in this state."),
	            ARG("health", ARG_WORD, IN_QUERY, "Only DIPs with this health.",
	                .shape = "'healthy'|'unhealthy'|'host-gone'|'port-closed'"),
	            ARG("traffic", ARG_FLAG, IN_QUERY, "Ask the hosts, and add each DIP's `traffic`."), ARGS_PAGE),
	  "Page<Address>", .is_shared = true, .run = addresses_list },
	{ "address.show", "GET", "/v1/addresses/{dip}", "Show a DIP",
	  "The ETag covers its attachment, move, tenant, security groups and limits, not its status.", ARGUMENTS(ARG_DIP),
	  "AddressDetails", .has_etag = true, .is_shared = true, .run = addresses_show },
	{ "address.set", "PATCH", "/v1/addresses/{dip}", "Change a DIP's tenant, security groups or limits",
	  "The change applies to all addresses of the VM's NIC. Omitted fields keep their values. An empty string, an "
	  "empty list or 0 clears a field.",
	  ARGUMENTS(ARG_DIP, ARGS_POLICY, ARGS_EDIT), "AddressChange", .run = addresses_set },
	{ "address.delete", "DELETE", "/v1/addresses/{dip}", "Delete a VM's address with its tenant and security groups",
	  .arguments = ARGUMENTS(ARG_DIP,
	                         ARG("host", ARG_HOST_NAME, IN_QUERY,
	                             "Delete it only if it is on this host. A DIP that moves only leaves this host."),
	                         ARGS_EDIT),
	  .result = "AddressChange", .run = addresses_delete },
	{ "address.share", "PUT", "/v1/addresses/{dip}/sharers", "Share an address between VMs",
	  "The VM that announces the address last gets it, so a keepalived pair can fail over. A new address starts with "
	  "the tenant and the groups of the first VM. A later request replaces the list.",
	  ARGUMENTS(ARG_SHARED,
	            ARG("between", ARG_JSON, IN_BODY, "Up to four VMs, each by its name or its own address.",
	                .is_required = true, .shape = "[string]"),
	            ARGS_EDIT),
	  "AddressChange", .may_create = true, .run = addresses_share },
	{ "address.unshare", "DELETE", "/v1/addresses/{dip}/sharers", "Delete a shared address",
	  .arguments = ARGUMENTS(ARG_SHARED, ARGS_EDIT), .result = "AddressChange", .run = addresses_unshare },
	{ "attachment.show", "GET", "/v1/addresses/{dip}/attachment", "Show where a VM runs",
	  "A stopped VM has no attachment.", ARGUMENTS(ARG_DIP), "Attachment", .has_etag = true,
	  .run = addresses_show_attachment },
	{ "attachment.put", "PUT", "/v1/addresses/{dip}/attachment", "Attach a starting VM",
	  "The first start creates the address. A stopped VM may start on any host. Omitted fields keep their values, and "
	  "tenant, security groups and limits take effect only if they differ from those of the previous start.",
	  ARGUMENTS(ARG_DIP, ARGS_PLACE, ARGS_CARD,
	            ARG("via", ARG_ADDRESS, IN_BODY, "An address of the other family to which its packets are tunnelled."),
	            ARGS_DHCP, ARGS_POLICY,
	            ARG("replace", ARG_FLAG, IN_QUERY, "Clear omitted fields, except groups and limits."), ARGS_EDIT),
	  "AddressChange", .may_create = true, .run = addresses_attach },
	{ "attachment.delete", "DELETE", "/v1/addresses/{dip}/attachment", "Detach a stopped VM",
	  "It keeps its address, tenant, security groups and leases. After a live move, call this with the old host.",
	  ARGUMENTS(
		  ARG_DIP,
		  ARG("host", ARG_HOST_NAME, IN_QUERY, "The host on which the VM has ended. Required during a live move."),
		  ARG("vm", ARG_TEXT, IN_QUERY, "Refuse unless the DIP belongs to this VM."), ARGS_EDIT),
	  "AddressChange", .run = addresses_stop },
	{ "address.drain", "PUT", "/v1/addresses/{dip}/drain", "Stop sending new connections to a backend",
	  .arguments = ARGUMENTS(ARG_DIP, ARG_OF_VIP, ARG_DRY_RUN, ARG_WAIT), .result = "DipDrainChange",
	  .run = addresses_drain },
	{ "address.progress", "GET", "/v1/addresses/{dip}/drain", "Show the progress of a backend's drain",
	  .arguments = ARGUMENTS(ARG_DIP, ARG_OF_VIP, ARG_SINCE_VERSION), .result = "DipDrain", .is_shared = true,
	  .follows_change = true, .run = addresses_show_drain },
	{ "address.undrain", "DELETE", "/v1/addresses/{dip}/drain", "Send new connections to a drained backend again",
	  "Without `vip`, all drains of the DIP end.", ARGUMENTS(ARG_DIP, ARG_OF_VIP, ARG_DRY_RUN, ARG_WAIT),
	  "DipDrainChange", .run = addresses_undrain },
	{ "member.put", "PUT", MEMBER_PATH, "Attach a starting VM to a network",
	  "The first start allocates the VM's addresses. It keeps them until they are deleted, and may start on any host. "
	  "Omitted fields keep their values.",
	  ARGUMENTS(ARGS_MEMBER, ARGS_PORT, ARGS_CARD, ARG_ONE_ADDRESS(IN_BODY), ARGS_PROTECTIONS,
	            ARG("replace", ARG_FLAG, IN_QUERY,
	                "Set the given groups and limits even if the last start named the same ones."),
	            ARG_DRY_RUN, ARG_WAIT),
	  "MemberChange", .run = addresses_start_member },
	{ "member.prepare", "PUT", MEMBER_PATH "/move", "Prepare the live move of a member",
	  "Migrate the VM when the moves of all its addresses are `ready`.",
	  ARGUMENTS(ARGS_MEMBER, ARGS_PORT, ARGS_CARD, ARG_ONE_ADDRESS(IN_BODY), ARG_DRY_RUN, ARG_WAIT), "MemberChange",
	  .run = addresses_prepare_member },
	{ "member.stop", "DELETE", MEMBER_PATH, "Detach a stopped member",
	  "It keeps its addresses, groups and leases. After a live move, call this with the old host.",
	  ARGUMENTS(ARGS_MEMBER,
	            ARG("host", ARG_HOST_NAME, IN_QUERY, "The host on which the VM has ended.", .is_required = true),
	            ARG_ONE_ADDRESS(IN_QUERY), ARG_DRY_RUN, ARG_WAIT),
	  "MemberChange", .run = addresses_stop_member },
	{ "vm.show", "GET", "/v1/vms/{vm}", "Show a VM with all its addresses", .arguments = ARGUMENTS(ARG_ANY_VM),
	  .result = "Vm", .is_shared = true, .run = addresses_show_vm },
	{ "vm.delete", "DELETE", "/v1/vms/{vm}", "Delete all addresses of a VM",
	  .arguments = ARGUMENTS(ARG_ANY_VM, ARG_DRY_RUN, ARG_WAIT), .result = "VmChange", .run = addresses_delete_vm },
	{ "vm.put", "PUT", "/v1/vms/{vm}/attachment", "Attach a starting plain VM without naming an address",
	  "The first start allocates an address of each family from the host's prefixes. Omitted fields keep their values.",
	  ARGUMENTS(ARG("vm", ARG_TEXT, IN_PATH, "The VM's name."), ARGS_PORT, ARGS_CARD, ARGS_DHCP, ARGS_POLICY,
	            ARG("replace", ARG_FLAG, IN_QUERY, "Clear omitted fields, except groups and limits."), ARG_DRY_RUN,
	            ARG_WAIT),
	  "PlainChange", .run = addresses_start_member },
	{ "vm.prepare", "PUT", "/v1/vms/{vm}/move", "Prepare the live move of a plain VM's NIC",
	  .arguments =
	      ARGUMENTS(ARG("vm", ARG_TEXT, IN_PATH, "The VM's name."), ARGS_PORT, ARGS_CARD, ARG_DRY_RUN, ARG_WAIT),
	  .result = "PlainChange", .run = addresses_prepare_member },
	{ "vm.stop", "DELETE", "/v1/vms/{vm}/attachment", "Detach all addresses of a stopped VM",
	  .arguments = ARGUMENTS(
		  ARG_ANY_VM, ARG("host", ARG_HOST_NAME, IN_QUERY, "The host on which the VM has ended.", .is_required = true),
		  ARG_DRY_RUN, ARG_WAIT),
	  .result = "VmChange", .run = addresses_stop_vm },
	{ "move.list", "GET", "/v1/moves", "List the moves that have not settled",
	  "With a filter, a page may be short or empty although `next` is set.",
	  ARGUMENTS(
		  ARG("host", ARG_HOST_NAME, IN_QUERY, "Only moves in which this host has a part.", .most = NAME_BYTES - 1),
		  ARG("state", ARG_WORD, IN_QUERY, "Only moves in this state.", .shape = "'prepared'|'switched'|'forwarded'"),
		  ARGS_PAGE),
	  "Page<Move>", .is_shared = true, .run = addresses_list_moves },
	{ "move.cold", "POST", "/v1/moves", "Move a powered-off VM",
	  "All attached DIPs of its interface move at once, with their leases, security groups and endpoints.",
	  ARGUMENTS(ARGS_PLACE, ARG("dip", ARG_ADDRESS, IN_BODY, "One of its DIPs, if the name has several interfaces."),
	            ARG("network", ARG_TEXT, IN_BODY, "Only its interface in this network: NAME@TENANT."), ARG_DRY_RUN,
	            ARG_WAIT),
	  "ColdMove", .run = addresses_move_cold },
	{ "move.prepare", "PUT", "/v1/moves/{dip}", "Prepare a live move",
	  "Prepare each DIP of the VM, and migrate it when all are `ready`. Its first frame on the new host switches them.",
	  ARGUMENTS(ARG_DIP, ARGS_PLACE, ARGS_CARD, ARGS_EDIT), "AddressChange", .run = addresses_prepare_move },
	{ "move.show", "GET", "/v1/moves/{dip}", "Show a live move", .arguments = ARGUMENTS(ARG_DIP, ARG_SINCE_VERSION),
	  .result = "MoveDetails", .has_etag = true, .run = addresses_show_move },
	{ "move.cancel", "DELETE", "/v1/moves/{dip}", "Cancel a live move", "A move that has switched cannot be cancelled.",
	  ARGUMENTS(ARG_DIP, ARGS_EDIT), "AddressChange", .run = addresses_cancel_move },
	{ 0 },
};

const struct api_area addresses_area = { "Addresses",
	                                     "The addresses of VMs (DIPs), with their attachments, drains and moves.",
	                                     operations, shapes };
