// Joins a BPF object that libbpf has opened to the native build of the same source.
#pragma once

#include <bpf/libbpf.h>
#include <sys/queue.h>

#include "tests/native/helpers.h"
#include "tests/native/map.h"
#include "tests/native/native.h"

enum { NATIVE_MAPS_MAX = 64, NATIVE_FIRST_PROGRAM_FD = NATIVE_FIRST_MAP_FD + (1 << 29) };

struct native_filters {
	const struct native_symbol *symbols;
	struct native_machine *machine;
	const struct bpf_object *object; // NULL: the program has closed it
	LIST_ENTRY(native_filters) open; // while it has an object
	uint32_t n_references;
	struct shared_settings settings;
	void *settings_variable;
	int filter_fds[N_FILTERS];
	struct {
		const struct native_symbol *definition;
		int fd; // -1: the loader has left the map out
	} maps[NATIVE_MAPS_MAX];
	uint32_t n_maps;
};

struct native_filters *native_object_loading(void); // NULL: no native_load is under way
struct native_filters *native_object_find(const struct bpf_object *object); // NULL: it is the real kernel's

int native_object_create_maps(struct native_filters *f, const struct bpf_object *object);
void native_object_close(struct native_filters *f);
int native_object_map_fd(const struct native_filters *f, const char *name);
int native_object_program_fd(const struct native_filters *f, const struct bpf_program *program);
native_program_fn native_object_program(const struct native_filters *f, int fd);

// All instances of a role share the filters' global variables. This gives them the maps and settings of one.
void native_object_bind(const struct native_filters *f);
