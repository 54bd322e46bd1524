// What the controller cannot do for a Service, in the form of an Event or a condition. docs/reference/kubernetes.md lists the reasons.
#pragma once

#include <stdint.h>

#define KUBE_PROBLEMS_MAX 8
#define KUBE_PROBLEM_BYTES 320

struct kube_problem {
	const char *reason; // a literal in CamelCase
	char text[KUBE_PROBLEM_BYTES]; // printable ASCII, without a final period
};

struct kube_problems {
	uint32_t n;
	struct kube_problem items[KUBE_PROBLEMS_MAX];
};

// Appends a problem to the list, unless the list already has its text or is full.
void kube_problems_add(struct kube_problems *p, const char *reason, const char *format, ...)
	__attribute__((format(printf, 3, 4)));
