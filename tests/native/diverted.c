// The linker sends the calls of these functions here (ld's --wrap). Calls about a native object or map go to the
// stand-in, and all others to the real function.
#include <bpf/bpf.h>
#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

#include "tests/native/object.h"

// CMakeLists.txt reads the names from the lines that begin with this macro.
#define DIVERT(type, name, ...)                \
	typeof(name) __real_##name, __wrap_##name; \
	type __wrap_##name(__VA_ARGS__)

static bool is_native_fd(int fd)
{
	return fd >= NATIVE_FIRST_MAP_FD;
}

static int with_errno(int result)
{
	if (result < 0)
		errno = -result;
	return result;
}

// ---- Objects ----

// bpf_map_create names no object, so a new map goes to the kernel of the last object that was loaded or searched.
static bool is_last_object_native;

DIVERT(int, libbpf_num_possible_cpus, void)
{
	return native_object_loading() != NULL ? NATIVE_CPUS : __real_libbpf_num_possible_cpus();
}

DIVERT(int, bpf_object__load, struct bpf_object *object)
{
	struct native_filters *f = native_object_loading();
	is_last_object_native = f != NULL;
	return f != NULL ? native_object_create_maps(f, object) : __real_bpf_object__load(object);
}

DIVERT(void, bpf_object__close, struct bpf_object *object)
{
	struct native_filters *f = native_object_find(object);
	if (f != NULL)
		native_object_close(f);
	__real_bpf_object__close(object);
}

DIVERT(int, bpf_object__find_map_fd_by_name, const struct bpf_object *object, const char *name)
{
	const struct native_filters *f = native_object_find(object);
	is_last_object_native = f != NULL;
	if (f == NULL)
		return __real_bpf_object__find_map_fd_by_name(object, name);
	return with_errno(native_object_map_fd(f, name));
}

DIVERT(int, bpf_program__fd, const struct bpf_program *program)
{
	const struct native_filters *f = native_object_loading();
	if (f == NULL)
		return __real_bpf_program__fd(program);
	return with_errno(native_object_program_fd(f, program));
}

DIVERT(int, bpf_obj_get_info_by_fd, int fd, void *info, __u32 *n_bytes)
{
	if (!is_native_fd(fd))
		return __real_bpf_obj_get_info_by_fd(fd, info, n_bytes);
	memset(info, 0, *n_bytes);
	return 0;
}

// ---- Maps ----

DIVERT(int, bpf_map_create, enum bpf_map_type type, const char *name, __u32 key_bytes, __u32 value_bytes,
       __u32 max_entries, const struct bpf_map_create_opts *options)
{
	if (!is_last_object_native)
		return __real_bpf_map_create(type, name, key_bytes, value_bytes, max_entries, options);
	const uint32_t flags = options != NULL ? options->map_flags : 0;
	const struct native_shape shape = { type, flags, key_bytes, value_bytes, max_entries };
	return with_errno(native_map_create(&shape, NULL));
}

DIVERT(int, bpf_map_lookup_elem, int fd, const void *key, void *value)
{
	struct native_map *m = native_map_of(fd);
	if (m == NULL)
		return __real_bpf_map_lookup_elem(fd, key, value);
	return with_errno(native_map_read(m, key, value));
}

DIVERT(int, bpf_map_update_elem, int fd, const void *key, const void *value, __u64 flags)
{
	struct native_map *m = native_map_of(fd);
	if (m == NULL)
		return __real_bpf_map_update_elem(fd, key, value, flags);
	return with_errno(native_map_update(m, key, value, flags));
}

DIVERT(int, bpf_map_delete_elem, int fd, const void *key)
{
	struct native_map *m = native_map_of(fd);
	if (m == NULL)
		return __real_bpf_map_delete_elem(fd, key);
	return with_errno(native_map_delete(m, key));
}

DIVERT(int, bpf_map_get_next_key, int fd, const void *key, void *next)
{
	struct native_map *m = native_map_of(fd);
	if (m == NULL)
		return __real_bpf_map_get_next_key(fd, key, next);
	return with_errno(native_map_next_key(m, key, next));
}

DIVERT(void *, mmap, void *at, size_t n_bytes, int protection, int flags, int fd, off_t offset)
{
	struct native_map *m = native_map_of(fd);
	if (m == NULL)
		return __real_mmap(at, n_bytes, protection, flags, fd, offset);
	const int modelled = at != NULL ? MAP_SHARED | MAP_FIXED : MAP_SHARED;
	void *memory = flags == modelled && offset == 0 ? native_map_mmap(m, at, n_bytes) : NULL;
	if (memory != NULL)
		return memory;
	errno = EINVAL;
	return MAP_FAILED;
}

DIVERT(int, munmap, void *memory, size_t n_bytes)
{
	return native_map_munmap(memory) ? 0 : __real_munmap(memory, n_bytes);
}

DIVERT(int, close, int fd)
{
	if (!is_native_fd(fd))
		return __real_close(fd);
	native_map_close(fd);
	return 0;
}
