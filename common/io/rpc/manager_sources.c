#include "common/io/rpc/manager_sources.h"

#include <string.h>

#include "common/base/text.h"

static struct manager_source *source_of(struct manager_sources *s, const char *manager)
{
	for (uint32_t i = 0; i < MANAGER_SOURCES_MAX; i++)
		if (strcmp(s->items[i].manager, manager) == 0)
			return &s->items[i];
	struct manager_source *source = &s->items[s->next];
	s->next = (s->next + 1) % MANAGER_SOURCES_MAX;
	*source = (struct manager_source){ .is_bound = s->next_is_bound };
	text_copy(source->manager, sizeof source->manager, manager);
	return source;
}

bool manager_sources_is_bound(struct manager_sources *s, const char *manager)
{
	return source_of(s, manager)->is_bound;
}

void manager_sources_on_attempt(struct manager_sources *s, const char *manager, enum manager_attempt result)
{
	struct manager_source *source = source_of(s, manager);
	if (result == ATTEMPT_ANSWERED)
		source->has_worked[source->is_bound] = true;
	else if (result == ATTEMPT_UNANSWERED || !source->has_worked[source->is_bound])
		source->is_bound = !source->is_bound;
	if (result == ATTEMPT_ANSWERED || !s->has_reached_any)
		s->next_is_bound = source->is_bound;
	s->has_reached_any |= result == ATTEMPT_ANSWERED;
}
