// A test of the filters is linked twice. With native_build.c it needs no privileges. With all_builds.c it also runs on
// the kernel, with both BPF objects, and each frame must leave them as it has left the native build.
#pragma once

#include "tests/support/suite.h"

int builds_run_suite(const char *name, const TTest *const *tests, size_t n);
