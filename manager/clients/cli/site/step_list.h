// A plan: the steps that a command will take on this machine, and its warnings. Pure.
#pragma once

#include "manager/clients/cli/site/site.h"

enum { SITE_STEPS_MAX = 38, SITE_WARNINGS_MAX = 20 };

enum step_kind {
	STEP_CLAIM,
	STEP_ORIGIN,
	STEP_DISCARD,
	STEP_AUTHORITY,
	STEP_BGP_PASSWORD,
	STEP_ISSUER,
	STEP_RENEW_AUTHORITY,
	STEP_CERTIFICATE,
	STEP_ENROL,
	STEP_CONFIG,
	STEP_TAKE_NICS,
	STEP_BORROW_BIRD,
	STEP_ROTATION,
	STEP_CONTEXT,
	STEP_START,
	STEP_WAIT, // the only one that changes nothing
	STEP_SETTINGS,
	STEP_RESTORE,
	STEP_POOL,
	STEP_PREFIXES,
	STEP_LIST_GATEWAY,
	STEP_BACKUP,
	STEP_DRAIN,
	STEP_STOP,
	STEP_CLEAN_UP,
	STEP_GIVE_BACK_BIRD,
	STEP_GIVE_BACK_NICS,
	STEP_LEAVE,
	STEP_KEEP_DATA,
	STEP_KEEP_AUTHORITY,
	STEP_REMOVE,
	STEP_GO_ALONE,
	STEP_RESTART,
};

struct site_step {
	enum step_kind kind;
	unsigned roles; // those that it concerns
	char text[200];
};

struct site_plan {
	struct site site; // as it is to be
	uint32_t n_steps;
	struct site_step steps[SITE_STEPS_MAX];
	uint32_t n_warnings;
	char warnings[SITE_WARNINGS_MAX][ERROR_TEXT_BYTES];
};

__attribute__((format(printf, 4, 5))) void site_plan_add(struct site_plan *p, enum step_kind kind, unsigned roles,
                                                         const char *format, ...);
__attribute__((format(printf, 2, 3))) void site_plan_warn(struct site_plan *p, const char *format, ...);

bool site_plan_has_changes(const struct site_plan *p);
