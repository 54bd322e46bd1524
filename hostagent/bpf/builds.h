// The agent's compiled filters. cmake/filters.cmake makes them from filters.c.
#pragma once

#include "common/bpf/loader/filter_set.h"

extern const struct filter_builds agent_filters;
