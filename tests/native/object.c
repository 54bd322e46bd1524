#include "tests/native/object.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/check.h"
#include "common/base/hash.h"
#include "hostagent/bpf/builds.h"
#include "mux/bpf/builds.h"

extern const struct native_symbol native_mux_symbols[];
extern const struct native_symbol native_agent_symbols[];

static LIST_HEAD(, native_filters) open_filters;
static struct native_filters *loading;
static const struct native_filters *bound;

[[noreturn]] static void fail_with(const char *problem, const char *detail)
{
	(void)fprintf(stderr, "native filters: %s: %s\n", problem, detail);
	abort();
}

static const struct native_symbol *find_symbol(const struct native_filters *f, const char *name)
{
	for (const struct native_symbol *s = f->symbols; s->name != NULL; s++)
		if (strcmp(s->name, name) == 0)
			return s;
	fail_with("this name must be global", name);
}

// ---- For tests ----

struct native_filters *native_load(struct filter_set *s, enum native_role role, const struct shared_settings *settings,
                                   uint32_t max_flows, struct native_machine *machine)
{
	struct error err = { 0 };
	struct native_filters *f = calloc(1, sizeof *f);
	CHECK(f != NULL);
	f->symbols = role == NATIVE_MUX ? native_mux_symbols : native_agent_symbols;
	f->machine = machine;
	f->n_references = 1;
	loading = f;
	if (filter_set_init(s, role == NATIVE_MUX ? &mux_filters : &agent_filters, settings, max_flows, &err) != 0)
		fail_with("steering_init has failed", err.text);
	loading = NULL;
	CHECK(!s->is_compat && s->cache_refusal == 0);
	for (int i = 0; i < N_FILTERS; i++)
		f->filter_fds[i] = s->filters[i].fd;
	if (s->cache.n_sets != 0) { // filter_set_init has taken these from the real machine
		s->cache.head->seed = hash_mix64(++machine->random);
		s->cache.control->monotonic_offset_ns = 0;
		s->cache.control->boottime_offset_ns = 0;
	}
	s->replies.records.seed = f->settings.record_seed = hash_mix64(~machine->random);
	s->replies.records.loaded = record_tick(machine->now_ns);
	return f;
}

void native_free(struct native_filters *f)
{
	if (f == NULL || --f->n_references != 0)
		return;
	for (uint32_t i = 0; i < f->n_maps; i++)
		if (f->maps[i].fd >= 0)
			native_map_close(f->maps[i].fd);
	bound = NULL;
	free(f);
}

void native_reset(struct native_filters *f)
{
	for (uint32_t i = 0; i < f->n_maps; i++)
		if (f->maps[i].fd >= 0)
			native_map_reset(native_map_of(f->maps[i].fd));
}

// ---- In the place of libbpf ----

struct native_filters *native_object_loading(void)
{
	return loading;
}

struct native_filters *native_object_find(const struct bpf_object *object)
{
	struct native_filters *f = LIST_FIRST(&open_filters);
	while (f != NULL && f->object != object)
		f = LIST_NEXT(f, open);
	return f;
}

static struct native_shape shape_of(const struct bpf_map *map)
{
	return (struct native_shape){ bpf_map__type(map), bpf_map__map_flags(map), bpf_map__key_size(map),
		                          bpf_map__value_size(map), bpf_map__max_entries(map) };
}

static int create_map(struct bpf_map *map)
{
	const struct native_shape shape = shape_of(map);
	struct native_shape inner = { 0 };
	if (!bpf_map__autocreate(map))
		return -1;
	if (shape.type == BPF_MAP_TYPE_ARRAY_OF_MAPS)
		inner = shape_of(bpf_map__inner_map(map));
	const int fd = native_map_create(&shape, &inner);
	if (fd < 0)
		fail_with("the kernel would refuse this map", bpf_map__name(map));
	return fd;
}

static void copy_settings(struct native_filters *f)
{
	size_t n_bytes = 0;
	const void *value = bpf_map__initial_value(bpf_object__find_map_by_name(f->object, ".rodata.settings"), &n_bytes);
	CHECK(n_bytes == sizeof f->settings);
	memcpy(&f->settings, value, n_bytes);
	f->settings_variable = find_symbol(f, "settings")->address;
}

int native_object_create_maps(struct native_filters *f, const struct bpf_object *object)
{
	CHECK(f->n_maps == 0);
	f->object = object;
	f->n_references++;
	LIST_INSERT_HEAD(&open_filters, f, open);
	copy_settings(f);
	for (struct bpf_map *m = bpf_object__next_map(object, NULL); m != NULL; m = bpf_object__next_map(object, m)) {
		if (bpf_map__is_internal(m)) {
			if ((bpf_map__map_flags(m) & BPF_F_RDONLY_PROG) == 0)
				fail_with("all instances would share these variables", bpf_map__name(m));
			continue;
		}
		CHECK(f->n_maps < NATIVE_MAPS_MAX);
		f->maps[f->n_maps].definition = find_symbol(f, bpf_map__name(m));
		f->maps[f->n_maps++].fd = create_map(m);
	}
	return 0;
}

void native_object_close(struct native_filters *f)
{
	LIST_REMOVE(f, open);
	f->object = NULL;
	native_free(f);
}

int native_object_map_fd(const struct native_filters *f, const char *name)
{
	for (uint32_t i = 0; i < f->n_maps; i++)
		if (strcmp(f->maps[i].definition->name, name) == 0)
			return f->maps[i].fd;
	return -EINVAL;
}

int native_object_program_fd(const struct native_filters *f, const struct bpf_program *program)
{
	if (program == NULL)
		return -EINVAL;
	if (!bpf_program__autoload(program))
		return -ENOENT;
	return NATIVE_FIRST_PROGRAM_FD + (int)(find_symbol(f, bpf_program__name(program)) - f->symbols);
}

// ---- For a run ----

native_program_fn native_object_program(const struct native_filters *f, int fd)
{
	CHECK(fd >= NATIVE_FIRST_PROGRAM_FD);
	return (native_program_fn)f->symbols[fd - NATIVE_FIRST_PROGRAM_FD].address;
}

void native_object_bind(const struct native_filters *f)
{
	if (f == bound)
		return;
	bound = f;
	memcpy(f->settings_variable, &f->settings, sizeof f->settings);
	for (uint32_t i = 0; i < f->n_maps; i++)
		*(struct native_map **)f->maps[i].definition->address = native_map_of(f->maps[i].fd);
}
