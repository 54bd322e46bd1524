// The kernel's maps and their file descriptors. Functions that return an int give a negative errno as the kernel does.
//
// An LRU map evicts exactly its least recently used entry, and only when it is full. The kernel's may do so earlier.
#pragma once

#include <linux/bpf.h>
#include <stddef.h>
#include <stdint.h>

enum { NATIVE_FIRST_MAP_FD = 1 << 30 }; // above all real ones
enum { NATIVE_CPUS = 2 };

struct native_shape {
	enum bpf_map_type type;
	uint32_t flags;
	uint32_t key_bytes;
	uint32_t value_bytes;
	uint32_t max_entries;
};

// It begins with a pointer to itself. So does a map's definition in a running filter, and the helpers take either.
struct native_map;

// Returns an fd. `inner` is the shape of the members of a map of maps, and otherwise NULL.
int native_map_create(const struct native_shape *shape, const struct native_shape *inner);
struct native_map *native_map_of(int fd); // NULL: it is no open fd of these maps
void native_map_close(int fd); // a mapping or a map of maps keeps the map alive

void *native_map_mmap(struct native_map *m, void *at, size_t n_bytes); // NULL: the kernel would refuse
bool native_map_munmap(const void *memory); // false: it is other memory

// A filter's lookup, which counts as a use. The value stays valid until native_maps_reclaim, as it does under RCU.
void *native_map_lookup(struct native_map *m, const void *key);
void native_maps_reclaim(void);
void native_maps_use_cpu(uint32_t cpu); // for the lookups that follow

int native_map_read(struct native_map *m, const void *key, void *ret_value); // user space's lookup
int native_map_update(struct native_map *m, const void *key, const void *value, uint64_t flags);
int native_map_delete(struct native_map *m, const void *key);
int native_map_next_key(struct native_map *m, const void *key, void *ret_next);

// Makes it as it was when it was created. Mapped memory and the programs of tail calls stay.
void native_map_reset(struct native_map *m);
