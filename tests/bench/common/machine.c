#include "tests/bench/common/machine.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

static void read_model(char *buf, size_t size)
{
	char line[256];
	FILE *file = fopen("/proc/cpuinfo", "re");
	snprintf(buf, size, "unknown");
	while (file != NULL && fgets(line, sizeof line, file) != NULL) {
		const char *colon = strstr(line, ": ");
		if (strncmp(line, "model name", 10) != 0 || colon == NULL)
			continue;
		snprintf(buf, size, "%.*s", (int)strcspn(colon + 2, "\n"), colon + 2);
		break;
	}
	if (file != NULL)
		fclose(file);
}

static uint64_t now_ns(void)
{
	struct timespec t;
	clock_gettime(CLOCK_MONOTONIC_RAW, &t);
	return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

static double read_tsc_ghz(void)
{
	uint64_t began_ns = now_ns();
	uint64_t began = cycles_now();
	uint64_t ns;
	while ((ns = now_ns() - began_ns) < 15000000)
		;
	return (double)(cycles_now() - began) / (double)ns;
}

#ifdef __x86_64__
#define DOUBLE "add %0, %0"
#else
#define DOUBLE "add %0, %0, %0"
#endif

// Additions that wait for each other take one cycle each. The least of some tries, as the others were interrupted.
static double read_core_per_tsc(void)
{
	enum { N_TRIES = 40, N_TURNS = 10000, N_ADDITIONS = 8 };
	uint64_t least = UINT64_MAX;
	for (int i = 0; i < N_TRIES; i++) {
		uint64_t x = 1;
		uint64_t began = cycles_now();
		for (int turn = 0; turn < N_TURNS; turn++)
			__asm__ volatile(".rept 8\n" DOUBLE "\n.endr" : "+r"(x));
		uint64_t took = cycles_now() - began;
		least = took < least ? took : least;
	}
	return (double)(N_TURNS * N_ADDITIONS) / (double)least;
}

void machine_read(struct machine *m)
{
	read_model(m->cpu, sizeof m->cpu);
	m->tsc_ghz = read_tsc_ghz();
	m->core_ghz = m->tsc_ghz * read_core_per_tsc();
}

void machine_print_json(const struct machine *m)
{
	printf("\"cpu\": \"%s\", \"tsc_ghz\": %.3f, \"core_ghz\": %.2f", m->cpu, m->tsc_ghz, m->core_ghz);
}
