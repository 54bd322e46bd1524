// The linker sends a program's calls of these functions here (ld's --wrap). CMakeLists.txt reads the names from the
// lines that begin with one of the macros. The compiler checks the parameters against the product's header.
#pragma once

#define REPLACE(name, type, ...)               \
	typeof(name) __real_##name, __wrap_##name; \
	type __wrap_##name(__VA_ARGS__)

#define SKIP(name, ...)              \
	REPLACE(name, void, __VA_ARGS__) \
	{                                \
	}                                \
	typeof(name) __wrap_##name

#define SUCCEED(name, ...)          \
	REPLACE(name, int, __VA_ARGS__) \
	{                               \
		return 0;                   \
	}                               \
	typeof(name) __wrap_##name
