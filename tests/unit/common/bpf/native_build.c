#include "tests/unit/common/bpf/builds.h"

int builds_run_suite(const char *name, const TTest *const *tests, size_t n)
{
	return suite_run(name, tests, n);
}
