// Writes the logs into the directory that its argument names. tests/replay/record builds and runs it.
#include <stdcountof.h>
#include <unistd.h>

#include "common/io/os/log.h"
#include "common/model/schema.h"
#include "tests/replay/recorder/founding.h"
#include "tests/replay/recorder/generator.h"
#include "tests/replay/recorder/scenarios.h"

static void record_random_at(uint32_t schema, uint32_t variant)
{
	struct site *s = site_create("random-%02u-%u", schema, variant);
	const uint64_t seed = 1000 * schema + 10 * variant;
	site_found(s, schema, 0);
	generator_populate(s);
	if (schema == 1)
		site_put_unreadable(s);
	generator_run(s, seed, 60);
	site_restart(s, variant == 0 ? STEP_INSTALL : STEP_RESTART);
	generator_run(s, seed + 1, 140);
	site_destroy(s);
}

// `schemas` ends with 0.
static void record_raises(uint32_t number, const uint32_t *schemas, uint32_t n_commands)
{
	struct site *s = site_create("raises-%u", number);
	site_found(s, schemas[0], 0);
	generator_populate(s);
	for (const uint32_t *schema = schemas; *schema != 0; schema++) {
		const uint32_t old_schema = site_schema(s);
		site_raise(s, *schema);
		generator_adopt_features(s, old_schema);
		generator_run(s, 100000 + 100 * number + *schema, n_commands);
	}
	site_destroy(s);
}

static void record_restore(uint32_t backup_schema, uint32_t schema)
{
	struct site *source = site_create("backup-%02u-%02u", backup_schema, schema);
	struct site *s = site_create("restore-%02u-%02u", backup_schema, schema);
	const uint64_t seed = 200000 + 1000 * backup_schema + 10 * schema;
	site_found(source, backup_schema, 0);
	generator_populate(source);
	generator_run(source, seed, 60);
	site_found(s, schema, 0);
	site_restore(s, source);
	generator_run(s, seed + 1, 25);
	site_destroy(source);
	site_destroy(s);
}

int main(int argc, char **argv)
{
	static const uint32_t jumps[][8] = {
		{ 1, 4, 12, 13, 14, 15, SCHEMA_KNOWN }, // from release to release
		{ 1, SCHEMA_KNOWN },
		{ 4, SCHEMA_KNOWN },
		{ 12, SCHEMA_KNOWN },
		{ 13, 15 },
		{ 1, 2, 6, 14 },
		{ 3, 5, 9, 13 },
		{ 1, 3, 4, 5 },
		{ 4, 8, 11 },
		{ 14, SCHEMA_KNOWN },
	};
	static const uint32_t restores[][2] = {
		{ 1, 1 },
		{ 1, 4 },
		{ 1, 12 },
		{ 1, SCHEMA_KNOWN },
		{ 2, 3 },
		{ 4, 4 },
		{ 4, 5 },
		{ 4, 13 },
		{ 4, SCHEMA_KNOWN },
		{ 5, 6 },
		{ 12, 4 },
		{ 12, 14 },
		{ 12, SCHEMA_KNOWN },
		{ 13, 15 },
		{ 14, SCHEMA_KNOWN },
		{ 15, SCHEMA_KNOWN },
		{ SCHEMA_KNOWN, SCHEMA_KNOWN },
	};
	uint32_t every_schema[SCHEMA_KNOWN + 1] = {};
	if (argc != 2 || chdir(argv[1]) != 0) {
		fprintf(stderr, "usage: replay-recorder EMPTY-DIRECTORY\n");
		return 2;
	}
	log_set_level(LOG_ERROR + 1);
	for (uint32_t schema = 1; schema <= SCHEMA_KNOWN; schema++) {
		every_schema[schema - 1] = schema;
		record_random_at(schema, 0);
		record_random_at(schema, 1);
	}
	record_raises(0, every_schema, 20);
	for (uint32_t i = 0; i < countof(jumps); i++)
		record_raises(1 + i, jumps[i], 50);
	for (uint32_t i = 0; i < countof(restores); i++)
		record_restore(restores[i][0], restores[i][1]);
	record_behaviours();
	record_scenarios();
	record_limits();
	return 0;
}
