// The logs that releases have recorded replay to the same results and the same states (README.md).
#include "tests/support/suite.h"

#include <glob.h>
#include <stdcountof.h>

#include "common/base/memory.h"
#include "common/io/os/log.h"
#include "common/model/schema.h"
#include "tests/replay/recording.h"

static const char *const section_names[N_SECTIONS] = {
	[SECTION_OBJECTS] = "objects",
	[SECTION_LEASES] = "SNAT leases",
	[SECTION_EVENTS] = "events",
	[SECTION_VERSIONS] = "versions of documents",
	[SECTION_OTHER] = "counters, staged transactions or stamps",
};

// Returns false if the outcomes are the same.
static bool describe_difference(const struct step_outcome *got, const struct step_outcome *want,
                                const struct error *err, char *buf, size_t size)
{
	if (got->code != want->code) {
		text_format(buf, size, "the result is %s instead of %s. %s", error_code_name(got->code),
		            error_code_name(want->code), err->text);
		return true;
	}
	for (int i = 0; i < N_SECTIONS; i++) {
		if (got->digests[i] != want->digests[i]) {
			text_format(buf, size, "the %s differ", section_names[i]);
			return true;
		}
	}
	text_format(buf, size, "the result is %llu instead of %llu (machine_result)", (unsigned long long)got->result,
	            (unsigned long long)want->result);
	return got->result != want->result;
}

// Replays a log up to its first difference, which it prints. Returns true if there is none.
static bool replay_log(const char *path)
{
	char difference[2 * ERROR_TEXT_BYTES];
	struct machine m;
	struct step step;
	bool differs = false;
	FILE *log = fopen(path, "rb");
	ck_assert_msg(log != nullptr, "cannot open %s", path);
	ck_assert_int_eq(machine_init(&m, SCHEMA_KNOWN), 0);
	for (uint64_t index = 1; !differs && step_read(log, &step); index++) {
		struct error err;
		const uint32_t schema = m.state.store.schema;
		const struct step_outcome outcome = step_run(&step, index, &m, &err);
		differs = describe_difference(&outcome, &step.outcome, &err, difference, sizeof difference);
		if (differs)
			printf("%s, %s %llu, at schema %u: %s\n", path + sizeof LOGS,
			       step.kind < STEP_RESTART ? "entry" : "snapshot", (unsigned long long)index, schema, difference);
		memory_free(step.bytes);
	}
	machine_fini(&m);
	fclose(log);
	return !differs;
}

// Replays the logs whose paths below LOGS match the pattern.
static void replay_logs(const char *pattern)
{
	char full_pattern[sizeof LOGS + 256];
	glob_t paths;
	size_t n_different = 0;
	log_set_level(LOG_ERROR + 1);
	ck_assert(text_format(full_pattern, sizeof full_pattern, LOGS "/%s", pattern));
	ck_assert_msg(glob(full_pattern, 0, nullptr, &paths) == 0, "no log matches %s", full_pattern);
	for (size_t i = 0; i < paths.gl_pathc; i++)
		n_different += !replay_log(paths.gl_pathv[i]);
	fflush(stdout);
	ck_assert_msg(n_different == 0, "%zu of %zu logs replay differently", n_different, paths.gl_pathc);
	globfree(&paths);
}

START_TEST(logs_of_ordinary_sites_replay_as_recorded)
{
	replay_logs("*/[!l]*");
}
END_TEST

START_TEST(logs_of_sites_at_their_limits_replay_as_recorded)
{
	replay_logs("*/l*");
}
END_TEST

START_TEST(the_chosen_logs_replay_as_recorded)
{
	replay_logs(getenv("ANANTA_REPLAY_LOGS"));
}
END_TEST

int main()
{
	const TTest *const all[] = { logs_of_ordinary_sites_replay_as_recorded,
		                         logs_of_sites_at_their_limits_replay_as_recorded };
	if (getenv("ANANTA_REPLAY_LOGS") != nullptr)
		return suite_run("replay", &the_chosen_logs_replay_as_recorded, 1);
	return suite_run("replay", all, countof(all));
}
