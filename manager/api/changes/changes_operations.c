#include "manager/api/base/operation.h"

static const struct operation operations[] = { { 0 } };

static const struct shape shapes[] = {
	{ "SchemaStep", "{from: integer, to: integer}",
	  "The change raises the cluster's schema, which excludes earlier programs." },
	{ "Change",
	  "{result: string (what was done, or `unchanged`), version: integer (of the cluster), dry_run?: boolean, schema?: "
	  "SchemaStep, wait?: Wait}",
	  "The outcome of a change. A dry run answers as the real request would, but with the present version." },
	{ "Advice",
	  "{warnings?: [string], blocked_endpoints?: [{vip: address, endpoint: string, protocol: string, port: integer, "
	  "dips: [address], rule_names_vip_port: boolean, text: string}] (no security group rule admits them)}",
	  "Effects of a change that its author may not intend." },
	{ "VipChange",
	  "{vip: address|null (null in a dry run that leaves the choice to a pool), ...Change, ...Advice, plan?: Plan (of "
	  "a dry run)}",
	  "The outcome of a VIP's change." },
	{ "Transaction",
	  "{...Change, created: [address|null] (null in a dry run that leaves the choice to a pool), changed: [address], "
	  "deleted: [address], unchanged: integer, settings: boolean (they changed), "
	  "names?: [{name: string, tenant: string, vip: address|null}], groups?: {*: 'created'|'changed'|'deleted'}, "
	  "chosen?: [{file: string (the document), vip: address}] (from a tenant's grant), vip?: address, ...Advice, "
	  "plan?: Plan (of a dry run)}",
	  "The outcome of a transaction." },
	{ "Version", "{version: integer, time: time|null, author: string, deleted: boolean, present: boolean}",
	  "A stored version of an object." },
	{ "FieldChange", "{field: string, from: any, to: any}",
	  "A field's old and new value. Null stands for an omitted one." },
	{ "EndpointPlan",
	  "{name: string, protocol: string, port: integer, ports?: string, action: 'add'|'change'|'remove'|'none', fields: "
	  "[FieldChange], "
	  "dips: [{dip: address, action: 'add'|'change'|'remove', fields: [FieldChange]}], buckets: integer, "
	  "buckets_moved: integer, moved_percent: number, "
	  "connections: {leaving: integer (an upper bound), moved: integer (an estimate)}|null}",
	  "What a change would do to an endpoint." },
	{ "VipPlan",
	  "{vip: address|null, tenant: string, name?: string, pool?: string, action: 'create'|'change'|'delete', fields: "
	  "[FieldChange], endpoints: [EndpointPlan], "
	  "snat: {add: [address], remove: [address]}, warnings: [string]}",
	  "What a change would do to a VIP." },
	{ "GroupPlan",
	  "{group: string, action: 'create'|'change'|'delete', members: integer, add: [string], remove: [string], "
	  "warnings: [string]}",
	  "The rules that a security group would gain and lose." },
	{ "Plan",
	  "{version: integer, create: integer, change: integer, delete: integer, unchanged: integer, vips: [VipPlan], "
	  "groups?: [GroupPlan], settings?: [FieldChange], "
	  "settings_warnings?: [string], schema?: SchemaStep, ...Advice}",
	  "What a change would do." },
	{ 0 },
};

const struct api_area changes_area = { .title = "Changes",
	                                   .text = "Changes of VIPs, their versions, and transactions.",
	                                   .operations = operations,
	                                   .shapes = shapes };
