#include "manager/clients/cli/site/step_list.h"

#include "common/base/check.h"
#include "common/base/prose.h"

void site_plan_add(struct site_plan *p, enum step_kind kind, unsigned roles, const char *format, ...)
{
	va_list args;
	CHECK(p->n_steps < SITE_STEPS_MAX);
	struct site_step *step = &p->steps[p->n_steps++];
	*step = (struct site_step){ .kind = kind, .roles = roles };
	va_start(args, format);
	prose_vformat(step->text, sizeof step->text, format, args);
	va_end(args);
}

void site_plan_warn(struct site_plan *p, const char *format, ...)
{
	va_list args;
	CHECK(p->n_warnings < SITE_WARNINGS_MAX);
	va_start(args, format);
	prose_vformat(p->warnings[p->n_warnings++], ERROR_TEXT_BYTES, format, args);
	va_end(args);
}

bool site_plan_has_changes(const struct site_plan *p)
{
	for (uint32_t i = 0; i < p->n_steps; i++)
		if (p->steps[i].kind != STEP_WAIT)
			return true;
	return false;
}
