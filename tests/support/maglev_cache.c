// Caches the results of maglev_build, which is a pure function. A test that runs many muxes and agents in one process
// would otherwise build each table once for each of them. The linker redirects the calls (CMakeLists.txt).
//
// The cache is static, so that it does not disturb a measurement of the heap. It is not thread-safe.
#include <string.h>

#include "common/base/hash.h"
#include "common/model/maglev.h"

enum { N_TABLES = 256, MEMBERS_MAX = 1024, SLOTS_MAX = 65536 };

struct cached_table {
	uint32_t n_members;
	uint32_t n_slots;
	struct maglev_member members[MEMBERS_MAX];
	uint16_t slots[SLOTS_MAX];
};

typeof(maglev_build) real_maglev_build __asm__("__real_maglev_build");
typeof(maglev_build) cached_maglev_build __asm__("__wrap_maglev_build");

int cached_maglev_build(const struct maglev_member *members, uint32_t n_members, uint16_t *slots, uint32_t n_slots)
{
	static struct cached_table tables[N_TABLES];
	if (n_members > MEMBERS_MAX || n_slots > SLOTS_MAX)
		return real_maglev_build(members, n_members, slots, n_slots);
	const size_t n_bytes = n_members * sizeof *members;
	struct cached_table *t = &tables[hash_bytes(members, n_bytes, n_slots) % N_TABLES];
	if (t->n_members == n_members && t->n_slots == n_slots && memcmp(t->members, members, n_bytes) == 0) {
		memcpy(slots, t->slots, n_slots * sizeof *slots);
		return 0;
	}
	const int code = real_maglev_build(members, n_members, slots, n_slots);
	if (code != 0)
		return code;
	t->n_members = n_members;
	t->n_slots = n_slots;
	memcpy(t->members, members, n_bytes);
	memcpy(t->slots, slots, n_slots * sizeof *slots);
	return 0;
}
