#include "manager/clients/kubernetes/core/objects/problem.h"

#include <string.h>

#include "common/base/prose.h"
#include "common/base/text.h"

void kube_problems_add(struct kube_problems *p, const char *reason, const char *format, ...)
{
	struct kube_problem problem = { .reason = reason };
	va_list args;
	va_start(args, format);
	prose_vformat(problem.text, sizeof problem.text, format, args);
	va_end(args);
	// A quoted value may have been cut inside a character, which JSON could not carry.
	for (char *c = problem.text; *c != '\0'; c++)
		if (*c < ' ' || *c > '~')
			*c = '?';
	for (uint32_t i = 0; i < p->n; i++)
		if (strcmp(p->items[i].text, problem.text) == 0)
			return;
	if (p->n < KUBE_PROBLEMS_MAX)
		p->items[p->n++] = problem;
}
