#include "manager/io/old_managers.h"

#include <string.h>

#include "common/model/schema.h"

int old_managers_check_reply(const struct cluster_reply *reply, struct error *err)
{
	if (counter_value(reply->counters, reply->n_counters, SCHEMA_COUNTER, SCHEMA_OLDEST) >= SCHEMA_OLDEST)
		return 0;
	char program[NAME_BYTES];
	text_format(program, sizeof program, "manager %llu", (unsigned long long)reply->id);
	return schema_refuse_old(err, program, reply->program_version);
}

static uint32_t find_index(const struct old_managers *old, const char *raft)
{
	uint32_t i = 0;
	while (i < old->n && strcmp(old->items[i].raft, raft) != 0)
		i++;
	return i;
}

// A manager of another site may have the number of a member, so only the address identifies it.
static const char *find_own_address(const struct cluster_reply *reply)
{
	for (uint32_t i = 0; i < reply->n_replicas; i++)
		if (reply->replicas[i].id == reply->id)
			return reply->replicas[i].raft;
	return nullptr;
}

void old_managers_note(struct old_managers *old, const struct cluster_reply *reply)
{
	const char *raft = find_own_address(reply);
	if (reply->stage != STAGE_MEMBER || raft == nullptr)
		return;
	const uint32_t i = find_index(old, raft);
	if (i < old->n)
		old->items[i] = old->items[--old->n];
	struct old_manager manager = {};
	text_copy(manager.raft, sizeof manager.raft, raft);
	if (old_managers_check_reply(reply, &manager.refusal) != 0 && old->n < REPLICAS_MAX)
		old->items[old->n++] = manager;
}

const struct error *old_managers_lookup(const struct old_managers *old, const char *raft)
{
	const uint32_t i = find_index(old, raft);
	return i < old->n ? &old->items[i].refusal : nullptr;
}
