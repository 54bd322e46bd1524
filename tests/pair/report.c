#include "tests/pair/report.h"

#include <stdlib.h>
#include <sys/mman.h>

#include "common/base/check.h"
#include "common/base/text.h"
#include "tests/pair/os/processes.h"

enum { VIOLATIONS_MAX = 1 << 20, PER_SEQUENCE_MAX = 128 };

struct violation {
	const char *rule;
	const char *subject;
	char sequence[SEQUENCE_BYTES];
};

struct violation_list {
	uint32_t n;
	const char *rules[PER_SEQUENCE_MAX];
	const char *subjects[PER_SEQUENCE_MAX];
};

static struct {
	_Atomic uint32_t n_sequences;
	_Atomic uint32_t n;
	struct violation items[VIOLATIONS_MAX];
} * shared;

static const char *current_sequence = "";
static struct violation_list of_sequence;
static struct violation_list of_prefix;

void report_create(void)
{
	shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	CHECK(shared != MAP_FAILED);
}

void report_begin_sequence(const char *sequence)
{
	current_sequence = sequence;
	of_prefix = of_sequence;
	of_sequence.n = 0;
	shared->n_sequences += sequence[0] != '\0';
}

static bool is_listed(const struct violation_list *list, const char *rule, const char *subject)
{
	for (uint32_t i = 0; i < list->n; i++)
		if (list->rules[i] == rule && list->subjects[i] == subject)
			return true;
	return false;
}

static void add_violation(const char *rule, const char *subject, const char *sequence)
{
	const uint32_t i = shared->n++;
	CHECK(i < VIOLATIONS_MAX);
	shared->items[i] = (struct violation){ .rule = rule, .subject = subject };
	(void)text_copy(shared->items[i].sequence, SEQUENCE_BYTES, sequence);
}

void report_violation(const char *rule, const char *subject)
{
	if (is_listed(&of_sequence, rule, subject))
		return;
	trace("VIOLATION: %s: %s", subject, rule);
	CHECK(of_sequence.n < PER_SEQUENCE_MAX);
	of_sequence.rules[of_sequence.n] = rule;
	of_sequence.subjects[of_sequence.n++] = subject;
	if (!is_listed(&of_prefix, rule, subject))
		add_violation(rule, subject, current_sequence);
}

void report_crash(const char *sequence)
{
	add_violation("a program or the model crashes or hangs", "", sequence);
}

static int count_commas(const char *text)
{
	int n = 0;
	for (; *text != '\0'; text++)
		n += *text == ',';
	return n;
}

static int compare_violations(const void *left, const void *right)
{
	const struct violation *a = left;
	const struct violation *b = right;
	int order = strcmp(a->rule, b->rule);
	if (order == 0)
		order = count_commas(a->sequence) - count_commas(b->sequence);
	if (order == 0)
		order = strcmp(a->sequence, b->sequence);
	return order != 0 ? order : strcmp(a->subject, b->subject);
}

// Returns the first violation of the next rule.
static const struct violation *print_rule(const struct violation *first, const char *command, unsigned n_shown)
{
	const struct violation *v = first;
	unsigned n = 0;
	printf("FAIL: %s", first->rule);
	for (; v < shared->items + shared->n && v->rule == first->rule; v++) {
		const bool is_new = v == first || strcmp(v->sequence, v[-1].sequence) != 0;
		n += is_new;
		if (n > n_shown)
			continue;
		if (is_new)
			printf("\n  %s:", v->sequence);
		printf(" %s", v->subject);
	}
	printf("\n  %u in all. Replay: %s '%s'\n", n, command, first->sequence);
	return v;
}

bool report_print(const char *command, unsigned n_shown)
{
	qsort(shared->items, shared->n, sizeof *shared->items, compare_violations);
	for (const struct violation *v = shared->items; v < shared->items + shared->n;)
		v = print_rule(v, command, n_shown);
	printf("%u sequences, %u violations\n", shared->n_sequences, shared->n);
	return shared->n == 0;
}
