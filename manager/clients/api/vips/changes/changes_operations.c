#include "common/base/list_reader.h"
#include "common/model/limits.h"
#include "manager/clients/api/vips/changes/transactions.h"
#include "manager/clients/api/vips/changes/vip_documents.h"
#include "manager/clients/api/vips/changes/vip_editing.h"
#include "manager/clients/api/vips/changes/vip_marks.h"
#include "manager/clients/api/vips/changes/vip_patch.h"
#include "manager/clients/api/vips/changes/vip_publish.h"
#include "manager/clients/api/vips/changes/vip_writes.h"
#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/api/plan/dry_run.h"
#include "manager/clients/api/plan/versions.h"

#define ARG_DOCUMENT \
	ARG("document", ARG_JSON, AS_BODY, "The VIP's document.", .is_required = true, .shape = "VipDocument")
#define ARG_BACKEND ARG("dip", ARG_ADDRESS, IN_PATH, "The backend's address.")
#define PROBE_TEXT_MAX ((uint64_t)LIMIT_ENDPOINTS_PER_VIP * LIST_ITEM_BYTES)
#define ENDPOINT_TEXT "The endpoint's name. The default is all endpoints."
#define PROBE_TEXT \
	"The health check, as TYPE[:PORT][/PATH], a URL or `none`, or one for each port, with commas between them."
#define TAKE_OVER_TEXT "Allow another owner or name. It also lets an operator take a resting address of a pool."

#define ARGS_SESSIONS                                                                                               \
	ARG("affinity", ARG_WORD, IN_BODY, "As in an endpoint's document.", .shape = "'none'|'client'"),                \
		ARG("affinity_timeout_s", ARG_NUMBER, IN_BODY, "As in an endpoint's document.", .least = 1, .most = 86400), \
		ARG("after_drain", ARG_WORD, IN_BODY, "As in the VIP's document.", .shape = "'keep'|'close'"),              \
		ARG("connection_log", ARG_WORD, IN_BODY, "As in the VIP's document.", .shape = "'none'|'all'")

#define ARGS_FAILOVER                                                                                            \
	ARG("prefer", ARG_MUX_NAME, IN_BODY, "The server that holds the address whenever it can serve, or `none`."), \
		ARG("sync_group", ARG_TEXT, IN_BODY, "As in the VIP's document, or `none`."),                            \
		ARG("on_failover", ARG_WORD, IN_BODY, "As in the VIP's document.", .shape = "'keep'|'close'"),           \
		ARG("failback", ARG_WORD, IN_BODY, "As in the VIP's document.", .shape = "'auto'|'manual'"),             \
		ARG("assign_address", ARG_WORD, IN_BODY,                                                                 \
	        "As in the VIP's document. A new VIP with `as_is` on servers gets `active`.",                        \
	        .shape = "'never'|'active'"),                                                                        \
		ARG("self_source", ARG_WORD, IN_BODY, "As in the VIP's document.", .shape = "'link-local'|'vip'")

#define ARGS_BALANCE                                                                                                \
	ARG("balance", ARG_WORD, IN_BODY, "As in an endpoint's document. Among several, only those of TCP get `load`.", \
	    .shape = "'hash'|'load'"),                                                                                  \
		ARG("max_connections", ARG_NUMBER, IN_BODY, "As in a TCP endpoint's document.", .least = 1,                 \
	        .most = 100'000'000),                                                                                   \
		ARG("max_client_connections", ARG_NUMBER, IN_BODY, "As in a TCP endpoint's document.", .least = 1,          \
	        .most = 100'000'000),                                                                                   \
		ARG("min_backends", ARG_NUMBER, IN_BODY, "As in an endpoint's document.", .least = 1,                       \
	        .most = LIMIT_DIPS_PER_ENDPOINT)

static const struct operation operations[] = {
	{ "vip.create", "POST", "/v1/vips", "Create a VIP",
	  "A document with `name` and without `vip` gets an address from a pool. If the VIP exists with another "
	  "configuration, the answer is 409.",
	  ARGUMENTS(ARG_DOCUMENT, ARG_DRY_RUN, ARG_WAIT), "VipChange", .may_create = true, .has_etag = true,
	  .run = vip_writes_create },
	{ "vip.publish", "POST", "/v1/publish", "Create a VIP from its ports and backends",
	  "This is `anantactl vip create`. It needs `port` and `to`, or `snat`, or all three. If the name exists with "
	  "another configuration, the answer is 409.",
	  ARGUMENTS(
		  ARG("name", ARG_TEXT, IN_BODY, "NAME or NAME@TENANT. A slash is a part of the name.", .is_required = true),
		  ARG("port", ARG_JSON, IN_BODY,
	          "One endpoint for each item, such as `80`, `443:8443`, `53/udp`, `5000-5999` or `all`.",
	          .shape = "[string]"),
		  ARG("to", ARG_JSON, IN_BODY, "The backends' names or addresses, each with an optional `:PORT`.",
	          .shape = "[string]"),
		  ARG("backup", ARG_JSON, IN_BODY, "Backups, written like `to`.", .shape = "[string]"),
		  ARG("backup_probe", ARG_TEXT, IN_BODY, "The backups' own health check, written like `probe`.",
	          .most = LIST_ITEM_BYTES),
		  ARG("ordered", ARG_FLAG, IN_BODY,
	          "Give each backend of `to` the next priority, and the backups the last one."),
		  ARGS_BALANCE,
		  ARG("snat", ARG_JSON, IN_BODY,
	          "The names or addresses of the VMs whose outbound connections leave with the VIP.", .shape = "[string]"),
		  ARG("probe", ARG_TEXT, IN_BODY, PROBE_TEXT " A list needs a PORT:TARGET in `port`.", .most = PROBE_TEXT_MAX),
		  ARG("as_is", ARG_FLAG, IN_BODY, "The backends accept packets for the VIP itself."),
		  ARG("tenant", ARG_TEXT, IN_BODY, "The default is the backends' tenant, or else the caller's."),
		  ARG("address", ARG_ADDRESS, IN_BODY, "The default is the next free one."),
		  ARG("pool", ARG_TEXT, IN_BODY, "The default is the only pool, or the one called `default`."),
		  ARG("network", ARG_TEXT, IN_BODY, "The backends' private network, as NAME or NAME@TENANT."),
		  ARG("private", ARG_FLAG, IN_BODY, "Give the VIP an address of the backends' network."),
		  ARG("labels", ARG_JSON, IN_BODY, "As in the VIP's document.", .shape = "{*: string}"),
		  ARG("announce", ARG_TEXT, IN_BODY, "`bgp` or `segment`, as in the VIP's document."),
		  ARG("serve", ARG_TEXT, IN_BODY, "`all` or `holder`, as in the VIP's document."), ARGS_FAILOVER, ARGS_SESSIONS,
		  ARG("when_all_down", ARG_TEXT, IN_BODY, "`send`, `refuse` or `withdraw`, as in the VIP's document."),
		  ARG("replace", ARG_FLAG, IN_BODY, "Replace the whole configuration of a VIP that has this name."),
		  ARG("take_over", ARG_FLAG, IN_BODY, TAKE_OVER_TEXT), ARG_DRY_RUN, ARG_PREVIEW, ARG_WAIT),
	  "Publication", .may_create = true, .run = vip_publish_run },
	{ "vip.put", "PUT", "/v1/vips/{vip}", "Create or replace a VIP",
	  "The document may omit what the path says, but must not contradict it. A new name gets an address from a pool, "
	  "and keeps it. Without `take_over`, a VIP stays in its pool even if the document omits that.",
	  ARGUMENTS(ARG_VIP, ARG_DOCUMENT, ARG("take_over", ARG_FLAG, IN_QUERY, TAKE_OVER_TEXT), ARGS_CHANGE), "VipChange",
	  .may_create = true, .has_etag = true, .run = vip_writes_put },
	{ "vip.set", "PATCH", "/v1/vips/{vip}",
	  "Change a VIP's probes or balancing, which servers serve it, or how it fails over",
	  "A changed probe keeps its timing. A list of probes follows the order of the endpoints in the VIP's document.",
	  ARGUMENTS(ARG_VIP, ARG("probe", ARG_TEXT, IN_BODY, PROBE_TEXT, .most = PROBE_TEXT_MAX),
	            ARG("endpoint", ARG_TEXT, IN_BODY, ENDPOINT_TEXT),
	            ARG("serve", ARG_WORD, IN_BODY, "The field `serve` of the VIP's document.", .shape = "'all'|'holder'"),
	            ARGS_BALANCE, ARGS_FAILOVER, ARGS_SESSIONS, ARGS_CHANGE),
	  "VipChange", .has_etag = true, .run = vip_patch_run },
	{ "vip.delete", "DELETE", "/v1/vips/{vip}", "Delete a VIP", nullptr, ARGUMENTS(ARG_VIP, ARGS_CHANGE), "VipChange",
	  .run = vip_writes_delete },
	{ "vip.add_backend", "PUT", "/v1/vips/{vip}/backends/{dip}", "Add a backend to a VIP",
	  "If the VIP has the backend already, this sets the given fields. Another port adds a further backend at that "
	  "address. Many callers may add and remove backends at once, and may repeat their requests.",
	  ARGUMENTS(ARG_VIP, ARG_BACKEND, ARG("endpoint", ARG_TEXT, IN_BODY, ENDPOINT_TEXT),
	            ARG("port", ARG_NUMBER, IN_BODY,
	                "The backend's port in one endpoint. The default is the port that the other backends share.",
	                .least = 1, .most = UINT16_MAX),
	            ARG("weight", ARG_NUMBER, IN_BODY, "Its share of new connections. A new backend has 1.", .least = 1,
	                .most = LIMIT_WEIGHT),
	            ARG("backup", ARG_FLAG, IN_BODY, "Whether it is a backup. A new backend is none."),
	            ARG("priority", ARG_NUMBER, IN_BODY, "Its priority, in place of `backup`. A new backend has 1.",
	                .least = 1, .most = LIMIT_PRIORITY),
	            ARG("probe", ARG_TEXT, IN_BODY, "Its own health check, as TYPE[:PORT][/PATH] or `none`.",
	                .most = LIST_ITEM_BYTES),
	            ARGS_CHANGE),
	  "VipChange", .has_etag = true, .run = vip_editing_add_backend },
	{ "vip.remove_backend", "DELETE", "/v1/vips/{vip}/backends/{dip}", "Remove a backend from a VIP",
	  "Its connections go on for the VIP's `drain_s`, and it stays in `snat.dips`. If the VIP lacks the backend, the "
	  "result is `unchanged`.",
	  ARGUMENTS(ARG_VIP, ARG_BACKEND, ARG("endpoint", ARG_TEXT, IN_QUERY, ENDPOINT_TEXT),
	            ARG("port", ARG_NUMBER, IN_QUERY, "The backend's port. The default is all ports of the address.",
	                .least = 1, .most = UINT16_MAX),
	            ARGS_CHANGE),
	  "VipChange", .has_etag = true, .run = vip_editing_remove_backend },
	{ "vip.give", "PUT", "/v1/vips/{vip}/vm", "Assign a whole VIP to one VM",
	  "A VIP that had no VM loses its endpoints and its SNAT. The path may name an IPv6 prefix.",
	  ARGUMENTS(ARG_VIP, ARG("dip", ARG_ADDRESS, IN_BODY, "The VM's address.", .is_required = true),
	            ARG("tenant", ARG_TEXT, IN_BODY, "The tenant, which a new VIP needs."),
	            ARG("as_is", ARG_FLAG, IN_BODY, "The VM has the VIP on its interface, so nothing is translated."),
	            ARG("dhcp", ARG_FLAG, IN_BODY, "Like as_is, and DHCP gives the VM the VIP instead of its DIP."),
	            ARG("direct", ARG_FLAG, IN_BODY, "The VM's host announces the VIP, and no mux does."),
	            ARG("open", ARG_JSON, IN_BODY,
	                "The ports and protocols that a closed VM admits, like `22`, `500/udp`, `icmp` or `all`. Without "
	                "it, they stay.",
	                .shape = "[string]"),
	            ARGS_CHANGE),
	  "VipChange", .may_create = true, .has_etag = true, .run = vip_editing_give },
	{ "vip.take", "DELETE", "/v1/vips/{vip}/vm", "Take a whole VIP from its VM",
	  "This deletes the VIP unless it has endpoints or is reserved.",
	  ARGUMENTS(ARG_VIP, ARG("reserve", ARG_FLAG, IN_QUERY, "Keep the address for the tenant, as a `reserved` VIP."),
	            ARGS_CHANGE),
	  "VipChange", .has_etag = true, .run = vip_editing_take },
	{ "vip.policy", "PUT", "/v1/vips/{vip}/policy", "Set the response to a VIP that overloads muxes", nullptr,
	  ARGUMENTS(ARG_VIP,
	            ARG("on_overload", ARG_WORD, IN_BODY, "The field `on_overload` of the VIP's document.",
	                .is_required = true, .shape = "'police'|'divert'|'blackhole'"),
	            ARGS_CHANGE),
	  "VipChange", .has_etag = true, .run = vip_editing_set_policy },
	{ "vip.serve", "PUT", "/v1/vips/{vip}/serve", "Choose whether all servers or only the holder serve a VIP", nullptr,
	  ARGUMENTS(ARG_VIP,
	            ARG("serve", ARG_WORD, IN_BODY, "The field `serve` of the VIP's document.", .is_required = true,
	                .shape = "'all'|'holder'"),
	            ARGS_CHANGE),
	  "VipChange", .has_etag = true, .run = vip_editing_set_serve },
	{ "vip.blackhole", "POST", "/v1/vips/{vip}/blackhole", "Withdraw a VIP from all muxes", nullptr,
	  ARGUMENTS(ARG_VIP, ARG_DRY_RUN, ARG_WAIT), "VipChange", .run = vip_marks_blackhole },
	{ "vip.divert", "POST", "/v1/vips/{vip}/divert", "Announce a VIP with the BGP community for scrubbing", nullptr,
	  ARGUMENTS(ARG_VIP, ARG_DRY_RUN, ARG_WAIT), "VipChange", .run = vip_marks_divert },
	{ "vip.restore", "POST", "/v1/vips/{vip}/restore", "End a black hole or diversion", nullptr,
	  ARGUMENTS(ARG_VIP, ARG_DRY_RUN, ARG_WAIT), "VipChange", .run = vip_marks_restore },
	DOCUMENT_ASSIGN("vip", "a VIP", "Vip", "/v1/vips/{vip}", vip_documents, ARG_VIP,
	                ARG("take_over", ARG_FLAG, IN_QUERY, TAKE_OVER_TEXT)),
	DOCUMENT_HISTORY("vip", "a VIP", "Vip", "/v1/vips/{vip}", vip_documents, ARG_VIP),
	{ "vip.rollback", "POST", "/v1/vips/{vip}/rollback", "Restore an earlier version of a VIP",
	  "This makes a new version. Pool, owner and drains stay as they are.",
	  ARGUMENTS(ARG_VIP, ARG_ROLLBACK_TO, ARGS_CHANGE), "VipChange", .has_etag = true, .run = vip_editing_roll_back },
	{ "transaction.apply", "POST", "/v1/transactions",
	  "Change VIPs, security groups, networks, pools and settings at once",
	  "All changes take effect, or none. The output of `anantactl export` is a valid body. Networks whose new subnets "
	  "the VIPs use are committed first, and are removed again if the rest is refused.",
	  ARGUMENTS(
		  ARG("vips", ARG_JSON, IN_BODY, "VIPs to create or replace.", .shape = "[VipDocument]"),
		  ARG("groups", ARG_JSON, IN_BODY, "Security groups to create or replace.", .shape = "[GroupDocument]"),
		  ARG("networks", ARG_JSON, IN_BODY, "Private networks to create or replace.", .shape = "[NetworkDocument]"),
		  ARG("pools", ARG_JSON, IN_BODY, "Pools to create or replace.", .shape = "[PoolDocument]"),
		  ARG("settings", ARG_JSON, IN_BODY, "The settings to change. Omitted ones stay.", .shape = "SettingsInput"),
		  ARG("delete", ARG_JSON, IN_BODY, "Up to 4,096 objects of each kind to delete. They must exist.",
	          .shape = "{vips?: [string] (addresses or names), groups?: [string] (TENANT/NAME), "
	                   "networks?: [string] (NAME@TENANT)}"),
		  ARG("if_versions", ARG_JSON, IN_BODY,
	          "The ETag that each of up to 4,096 objects must have, whether it changes or not. 0 means that it "
	          "must not exist.",
	          .shape = "{vips?: {*: integer}, groups?: {*: integer}, networks?: {*: integer}, "
	                   "settings?: integer}"),
		  ARG("prune", ARG_FLAG, IN_BODY,
	          "Delete the VIPs that `vips` lacks, and likewise groups, networks and pools, if their list is given."),
		  ARG("tenant", ARG_TEXT, IN_BODY, "Confine the documents and the pruning to this tenant."),
		  ARG("owner", ARG_TEXT, IN_BODY, "Confine them to this owner, which documents without one get."),
		  ARG("selector", ARG_TEXT, IN_BODY, "Confine them to VIPs with these labels."),
		  ARG("take_over", ARG_FLAG, IN_BODY, TAKE_OVER_TEXT),
		  ARG("if_version", ARG_NUMBER, IN_IF_MATCH,
	          "Make the changes only if no VIP, security group or setting that the caller may see has changed "
	          "after this version of the site.",
	          .least = 1),
		  ARG_DRY_RUN, ARG_PREVIEW, ARG_WAIT),
	  "Transaction", .run = transactions_apply },
	{ 0 },
};

static const struct shape shapes[] = {
	{ "SchemaStep", "{from: integer, to: integer, ends_rollback_to?: string (a release), text: string}",
	  "The change raises the site's schema, which excludes earlier programs." },
	{ "Change",
	  "{result: string (what was done, or `unchanged`), version: integer (of the site), dry_run?: boolean, schema?: "
	  "SchemaStep, wait?: Wait, changes?: [FieldChange] (of assignments), "
	  "warnings?: [string] (all of them, including those of other fields)}",
	  "The outcome of a change. A dry run answers as the real request would, but with the present version." },
	{ "Advice",
	  "{warnings?: [string], blocked_endpoints?: [{vip: address, endpoint: string, protocol: string, port: integer, "
	  "dips: [address], rule_names_vip_port: boolean, text: string}] (no security group rule admits them)}",
	  "Effects of a change that its author may not intend." },
	{ "VipChange",
	  "{vip: address|null (null in a dry run that leaves the choice to a pool), ...Change, ...Advice, plan?: Plan (of "
	  "a dry run)}",
	  "The outcome of a VIP's change." },
	{ "Publication", "{...VipChange, name: string, document: VipDocument (that the arguments stand for)}",
	  "The outcome of a VIP's creation from its ports and backends." },
	{ "Transaction",
	  "{...Change, created: [address|null] (null in a dry run that leaves the choice to a pool), changed: [address], "
	  "deleted: [address], unchanged: integer, settings: boolean (they changed), settings_changes?: [FieldChange], "
	  "names?: [{name: string, tenant: string, vip: address|null}], groups?: {*: 'created'|'changed'|'deleted'}, "
	  "networks?: {*: 'created'|'changed'|'deleted'} (by NAME@TENANT), pools?: {*: 'created'|'changed'|'deleted'}, "
	  "chosen?: [{file: string (the document), vip: address}] (from a tenant's grant), vip?: address, ...Advice, "
	  "plan?: Plan (of a dry run)}",
	  "The outcome of a transaction." },
	{ "Version",
	  "{version: integer, time: time|null, " SHAPE_AUTHOR ", deleted: boolean, present: boolean, "
	  "time_uncertain?: UncertainTime, changes?: [FieldChange] (if asked for, and the version before is kept), "
	  "drains?: [VersionDrain] (with the changes of a VIP: those that began or ended during this version, newest "
	  "first)}",
	  "A stored version of an object." },
	{ "VersionDrain", "{time: time|null, dip: address, action: 'drain'|'undrain'}",
	  "The beginning or the end of a backend's drain. A drain that has ended is listed as long as its events are "
	  "kept." },
	{ "FieldChange", "{field: string, from: any, to: any}",
	  "A field's old and new value. Null stands for an omitted one." },
	{ "EndpointPlan",
	  "{name: string, protocol: string, port: integer, ports?: string, action: 'add'|'change'|'remove'|'none', fields: "
	  "[FieldChange], "
	  "dips: [{dip: address, action: 'add'|'change'|'remove', fields: [FieldChange]}], buckets: integer, "
	  "buckets_moved: integer, moved_percent: number, "
	  "connections: {leaving: integer (an upper bound), moved: integer (an estimate)}|null}",
	  "The effect of a change on an endpoint." },
	{ "VipPlan",
	  "{vip: address|null, tenant: string, name?: string, pool?: string, network?: string, "
	  "vm?: {dip: address} (the VM that has the whole VIP), "
	  "action: 'create'|'change'|'delete', fields: "
	  "[FieldChange], endpoints: [EndpointPlan], "
	  "snat: {add: [address], remove: [address]}, warnings: [string]}",
	  "The effect of a change on a VIP." },
	{ "GroupPlan",
	  "{group: string, action: 'create'|'change'|'delete', members: integer, add: [string], remove: [string], "
	  "warnings: [string]}",
	  "The rules that a security group would gain and lose." },
	{ "NetworkPlan",
	  "{network: string, tenant: string, action: 'create'|'change'|'delete', fields: [FieldChange], "
	  "warnings: [string]}",
	  "The effect of a change on a private network." },
	{ "PoolPlan",
	  "{pool: string, action: 'create'|'change'|'delete', fields: [FieldChange], cut_off: [{vip: address, tenant: "
	  "string, name?: string, cause: string}] (VIPs that clients would no longer reach), warnings: [string]}",
	  "The effect of a change on a pool and its VIPs." },
	{ "Plan",
	  "{version: integer, create: integer, change: integer, delete: integer, unchanged: integer, vips: [VipPlan], "
	  "groups?: [GroupPlan], networks?: [NetworkPlan], pools?: [PoolPlan], settings?: [FieldChange], "
	  "settings_warnings?: [string], schema?: SchemaStep, ...Advice}",
	  "The effect of a change." },
	{ 0 },
};

const struct api_area changes_area = { .title = "Changes",
	                                   .text = "Changes of VIPs, their versions, and transactions.",
	                                   .operations = operations,
	                                   .shapes = shapes };
