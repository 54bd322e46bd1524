#include "manager/clients/api/groups/groups.h"
#include "manager/clients/api/plan/versions.h"

#define PATH "/v1/groups/{tenant}/{name}"
#define ARGS_GROUP                                                    \
	ARG("tenant", ARG_TEXT, IN_PATH, "The security group's tenant."), \
		ARG("name", ARG_TEXT, IN_PATH, "The security group's name.")
#define ARG_BRIEF ARG("brief", ARG_FLAG, IN_QUERY, "Omit members and refused packets, so that no host is asked.")

static const struct operation operations[] = {
	{ "group.list", "GET", "/v1/groups", "List the security groups",
	  "Each page is sorted by name, but the order of the pages is arbitrary.",
	  ARGUMENTS(ARG("tenant", ARG_TEXT, IN_QUERY, "Only the security groups of this tenant."),
	            ARG("q", ARG_TEXT, IN_QUERY, "Only groups with this text in TENANT/NAME, in any case."), ARG_BRIEF,
	            ARGS_PAGE),
	  "Page<GroupSummary>", .is_shared = true, .run = groups_list },
	{ "group.show", "GET", PATH, "Show a security group", nullptr, ARGUMENTS(ARGS_GROUP, ARG_BRIEF), "Group",
	  .has_etag = true, .is_shared = true, .run = groups_show },
	{ "group.put", "PUT", PATH, "Create or replace a security group",
	  "The document may omit what the path says, but must not contradict it.",
	  ARGUMENTS(ARGS_GROUP,
	            ARG("document", ARG_JSON, AS_BODY, "The security group's document.", .is_required = true,
	                .shape = "GroupDocument"),
	            ARGS_CHANGE),
	  "GroupChange", .may_create = true, .has_etag = true, .run = groups_put },
	{ "group.delete", "DELETE", PATH, "Delete a security group that has no members", nullptr,
	  ARGUMENTS(ARGS_GROUP, ARGS_CHANGE), "GroupChange", .run = groups_delete },
	DOCUMENT_ASSIGN("group", "a security group", "Group", PATH, group_documents, ARGS_GROUP),
	DOCUMENT_HISTORY("group", "a security group", "Group", PATH, group_documents, ARGS_GROUP),
	DOCUMENT_ROLLBACK("group", "a security group", "Group", PATH, group_documents, ARGS_GROUP),
	{ 0 },
};

static const struct shape shapes[] = {
	{ "GroupSummary",
	  "{tenant: string, group: string, rules: integer, members?: integer, refused_in?: integer, refused_out?: integer}",
	  "A security group, with the packets that its members' hosts have refused." },
	{ "Group",
	  "{...GroupDocument, status?: {members: [{dip: address, vm: string, host: string}], refused_in: integer, "
	  "refused_out: integer}}",
	  "A security group with its members. PUT ignores `status`." },
	{ "GroupChange", "{group: string (TENANT/NAME), ...Change, ...Advice, plan?: Plan (of a dry run)}",
	  "The outcome of a security group's change." },
	{ 0 },
};

const struct api_area groups_area = {
	.title = "Groups", .text = "Security groups say who may reach a DIP.", .operations = operations, .shapes = shapes
};
