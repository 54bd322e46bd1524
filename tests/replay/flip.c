// Answers the comparisons of the replay in the copy that tests/replay/flip instruments.
//
// ANANTA_FLIP="SITE MODE" changes the answer of one call site. Without it, each site and mode that would change an
// answer is printed once.
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

enum flip_mode { FLIP_TODAY, FLIP_INVERTED, FLIP_EARLIER, FLIP_LATER, N_MODES }; // as MODES in flip

enum { SLOTS = 4096 };

bool flip_before(uint32_t site, uint32_t schema, uint32_t step);
bool flip_has(uint32_t site, bool answer);

static uint32_t chosen_site;
static uint32_t chosen_mode;

[[gnu::constructor]] static void read_choice()
{
	char *choice = getenv("ANANTA_FLIP");
	if (choice == nullptr)
		return;
	chosen_site = (uint32_t)strtoul(choice, &choice, 10);
	chosen_mode = (uint32_t)strtoul(choice, nullptr, 10);
}

static void report_once(uint32_t site, enum flip_mode mode)
{
	static uint32_t reported[N_MODES][SLOTS];
	if (reported[mode][site % SLOTS] != site)
		printf("flip %u %d\n", site, mode);
	reported[mode][site % SLOTS] = site;
}

static bool choose_answer(uint32_t site, bool answer, const bool flipped[N_MODES])
{
	for (enum flip_mode mode = 0; chosen_site == 0 && mode < N_MODES; mode++)
		if (flipped[mode] != answer)
			report_once(site, mode);
	return site == chosen_site ? flipped[chosen_mode] : answer;
}

bool flip_before(uint32_t site, uint32_t schema, uint32_t step)
{
	return choose_answer(site, schema < step, (bool[]){ false, schema >= step, schema < step - 1, schema < step + 1 });
}

bool flip_has(uint32_t site, bool answer)
{
	return choose_answer(site, answer, (bool[]){ true, !answer, answer, answer });
}
