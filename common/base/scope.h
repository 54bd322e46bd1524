// Variables that the compiler releases when they go out of scope, so that a function can return at its first failure.
//
// A scoped variable needs an initializer, and its function must accept that value. Variables are released in the
// reverse order of their declarations, after the return value has been computed. No `goto` or `case` may jump past one.
// For a JSON value, use jansson's json_auto_t, and pass it through TAKE to a function that steals the reference.
#pragma once

#include "common/base/memory.h"

// Calls fini(&variable) at the end of the scope: SCOPED(store_fini) struct store state = {};
#define SCOPED(fini) [[gnu::cleanup(fini)]]

// Calls destroy(pointer) at the end of the scope, unless the pointer is null. SCOPED_PTR_DEFINE must have declared
// `destroy` for this use: SCOPED_PTR(vip_config_destroy) struct vip_config *vip = nullptr;
#define SCOPED_PTR(destroy) SCOPED(destroy##_scoped)
#define SCOPED_PTR_DEFINE(type, destroy)                        \
	static inline void destroy##_scoped(typeof(type) *variable) \
	{                                                           \
		if (*variable != nullptr)                               \
			destroy(*variable);                                 \
	}

// Frees a pointer of any type with memory_free: SCOPED_MEMORY uint32_t *ids = memory_array(n, sizeof *ids);
#define SCOPED_MEMORY SCOPED(memory_free_scoped)

static inline void memory_free_scoped(const void *variable)
{
	void *p;
	__builtin_memcpy(&p, variable, sizeof p);
	memory_free(p);
}

// Moves the value out of a scoped pointer or struct, and leaves it empty: *ret_vip = TAKE(vip);
#define TAKE(variable)                   \
	({                                   \
		auto taken_ = (variable);        \
		(variable) = (typeof(taken_)){}; \
		taken_;                          \
	})

// Returns the code of a call that fails. This is the only macro that returns. Use it in functions that return an
// `enum error_code` and have nothing left to release by hand.
#define TRY(call)                \
	do {                         \
		const int try_ = (call); \
		if (try_ != 0)           \
			return try_;         \
	} while (0)
