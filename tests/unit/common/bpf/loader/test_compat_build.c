// What the filters for Linux 5.10 may contain. A campaign loads them into that kernel, and this test needs none.
#include <elf.h>
#include <linux/bpf.h>

#include "common/bpf/loader/filter_set.h"
#include "hostagent/bpf/builds.h"
#include "mux/bpf/builds.h"
#include "tests/support/suite.h"

struct atomics {
	uint32_t n_plain_adds;
	uint32_t n_newer; // they came with Linux 5.12
};

static struct atomics count_atomics(const struct filter_build *build)
{
	const uint8_t *bytes = build->bytes;
	const Elf64_Ehdr *header = build->bytes;
	const Elf64_Shdr *sections = (const Elf64_Shdr *)(bytes + header->e_shoff);
	struct atomics count = {};
	for (const Elf64_Shdr *s = sections; s < sections + header->e_shnum; s++) {
		const struct bpf_insn *code = (const struct bpf_insn *)(bytes + s->sh_offset);
		const size_t n = (s->sh_flags & SHF_EXECINSTR) != 0 ? s->sh_size / sizeof *code : 0;
		for (size_t i = 0; i < n; i++) {
			if (BPF_CLASS(code[i].code) != BPF_STX || BPF_MODE(code[i].code) != BPF_ATOMIC)
				continue;
			count.n_plain_adds += code[i].imm == BPF_ADD;
			count.n_newer += code[i].imm != BPF_ADD;
		}
	}
	return count;
}

START_TEST(the_only_atomic_instruction_is_the_plain_addition)
{
	const struct atomics of_mux = count_atomics(&mux_filters.compat), of_agent = count_atomics(&agent_filters.compat);
	ck_assert_uint_eq(of_mux.n_newer + of_agent.n_newer, 0);
	ck_assert(of_mux.n_plain_adds > 0 && of_agent.n_plain_adds > 0);
}
END_TEST

SUITE_MAIN("shared-compat-build", the_only_atomic_instruction_is_the_plain_addition)
