#include "common/model/counters/counter_info.h"

#include <stddef.h>
#include <string.h>

#include "common/base/text.h"
#include "common/model/counters/manager_counters.h"

#define X(name, type, help) { #name, type, help },
static const struct counter_info of_muxes[] = { MUX_COUNTERS(X){ 0 } };
static const struct counter_info of_agents[] = { AGENT_COUNTERS(X){ 0 } };
#undef X
static const struct counter_info of_managers[] = {
#define X(name, type, help) { "snat_" #name, type, help },
	MANAGER_SNAT_COUNTERS(X)
#undef X
#define X(name, type, help) { #name, type, help },
		MANAGER_OTHER_COUNTERS(X)
#undef X
			{ 0 }
};

#define X(name, type, help) static_assert(sizeof #name <= COUNTER_NAME_BYTES && sizeof(help) > 1, #name);
MUX_COUNTERS(X)
AGENT_COUNTERS(X)
MANAGER_OTHER_COUNTERS(X)
#undef X
#define X(name, type, help) static_assert(sizeof "snat_" #name <= COUNTER_NAME_BYTES && sizeof(help) > 1, #name);
MANAGER_SNAT_COUNTERS(X)
#undef X

const struct counter_info *counter_infos(enum counter_program program)
{
	return program == COUNTERS_OF_MUX ? of_muxes : program == COUNTERS_OF_AGENT ? of_agents : of_managers;
}

const struct counter_info *counter_info_lookup(enum counter_program program, const char *name)
{
	const struct counter_info *infos = counter_infos(program);
	for (; infos->name != nullptr; infos++)
		if (strcmp(infos->name, name) == 0)
			return infos;
	return nullptr;
}

static struct counter make(const struct counter_info *info, const char *label, uint64_t value)
{
	struct counter c = { .value = value };
	text_copy(c.name, sizeof c.name, info->name);
	text_copy(c.label, sizeof c.label, label);
	return c;
}

struct counter counter_of_mux(enum mux_counter which, const char *label, uint64_t value)
{
	return make(&of_muxes[which], label, value);
}

struct counter counter_of_agent(enum agent_counter which, const char *label, uint64_t value)
{
	return make(&of_agents[which], label, value);
}
