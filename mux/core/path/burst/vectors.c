#include "mux/core/path/burst/vectors.h"

#include <stdcountof.h>

#include "common/base/cpu.h"

static const char *const names[] = {
	[MUX_VECTORS_AVX2] = "avx2", [MUX_VECTORS_AVX512] = "avx512", [MUX_VECTORS_OFF] = "off"
};

const char *vectors_name(enum mux_vectors vectors)
{
	return names[vectors];
}

bool vectors_parse(const char *name, enum mux_vectors *ret_vectors)
{
	if (strcmp(name, "auto") == 0)
		name = names[vectors_best()];
	for (size_t i = 0; i < countof(names); i++)
		if (strcmp(name, names[i]) == 0) {
			*ret_vectors = (enum mux_vectors)i;
			return true;
		}
	return false;
}

bool vectors_can_run(enum mux_vectors vectors)
{
	if (vectors == MUX_VECTORS_AVX512)
		return cpu_has_avx512();
	return vectors == MUX_VECTORS_OFF || cpu_has_avx2();
}

static enum mux_vectors next_slower(enum mux_vectors vectors)
{
	return vectors == MUX_VECTORS_AVX512 ? MUX_VECTORS_AVX2 : MUX_VECTORS_OFF;
}

enum mux_vectors vectors_at_most(enum mux_vectors wanted)
{
	while (!vectors_can_run(wanted))
		wanted = next_slower(wanted);
	return wanted;
}

enum mux_vectors vectors_best(void)
{
	return vectors_at_most(MUX_VECTORS_AVX512);
}

enum mux_vectors vectors_choose(enum mux_vectors wanted)
{
	enum mux_vectors chosen = vectors_at_most(wanted);
#ifdef __x86_64__
	while (chosen != MUX_VECTORS_OFF && lanes_check_variant(chosen) != 0)
		chosen = next_slower(chosen);
#endif
	return chosen;
}
