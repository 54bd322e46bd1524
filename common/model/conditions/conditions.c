#include "common/model/conditions/conditions.h"

#include <string.h>

#define EVENT(name, word, ...) word,
#define FAULT(name, word, severity, subject, repair, ...) { word, SEVERITY_##severity, SUBJECT_##subject, repair },
#define NOTE(name, word, text) { word, text },
#define CAUSE(name, word, text, advice) { CAUSE_##name, word, text, advice },
const char *const event_words[] = { STATE_EVENTS(EVENT) LEADER_EVENTS(EVENT) AUDIT_EVENTS(EVENT) };
const struct fault_row fault_rows[] = { FAULTS(FAULT, FAULT) };
const struct note_row note_rows[] = { CLUSTER_NOTES(NOTE) };
const struct check_cause check_causes[] = { CHECK_CAUSES(CAUSE) };

#define HAS_REPAIR(name, word, severity, subject, repair, ...) static_assert(sizeof("" repair) > 1, #name);
#define HAS_ADVICE(name, word, text, advice) static_assert(sizeof("" advice) > 1, #name);
FAULTS(HAS_REPAIR, HAS_REPAIR)
CHECK_CAUSES(HAS_ADVICE)

enum fault_type fault_parse(const char *word)
{
	for (enum fault_type type = 0; type < N_FAULT_TYPES; type++)
		if (strcmp(fault_rows[type].word, word) == 0)
			return type;
	return FAULT_UNKNOWN;
}
