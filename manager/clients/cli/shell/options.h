// The command line of anantactl: options, which may stand anywhere, and the words that are none.
#pragma once

#include <stdint.h>

#include "common/base/error.h"
#include "manager/clients/cli/shell/command_row.h"

#define OPERANDS_MAX 4096 // noun, verb, and files to check
#define OPTION_NAMES_MAX 128 // different options on one command line
#define OPTION_VALUES_MAX 8192 // on one command line
#define FILES_MAX 256 // that -f may name

// An option of a command that was given once or more.
#define DEFAULT_TIMEOUT_MS 5000

struct given_option {
	const struct parameter *row; // of any command that has such an option
	const char *value; // the last one, until option_values_merge joins a list. NULL: it has none
	bool is_repeated;
};

// One occurrence of an option that has a value.
struct option_value {
	const char *name;
	const char *text;
};

struct options {
	const char *managers; // NULL: not given
	const char *tls_dir; // likewise
	bool is_json; // also for YAML, which has the same data
	bool is_yaml;
	bool wants_help;
	bool wants_version;
	uint32_t timeout_ms; // of one request
	uint32_t wait_ms; // with --wait, what it or --timeout says; 0: as long as it takes
	uint32_t n_given;
	struct given_option given[OPTION_NAMES_MAX]; // without the global ones
	uint32_t n_files;
	const char *files[FILES_MAX]; // all that -f named
	uint32_t n_occurrences;
	struct option_value occurrences[OPTION_VALUES_MAX]; // in the order of the command line
	int n_operands;
	const char *operands[OPERANDS_MAX + 1]; // the rest is NULL
	char unknown[PARAMETER_USAGE_BYTES]; // the option at which options_parse has failed, if no command has it
};

// Those that every command takes.
extern const struct parameter global_options[];

// Reads the words behind the program's name, with the options of all these commands. ERR_INVALID names the option and
// says what is wrong.
NODISCARD int options_parse(const struct command *const *tables, int n_words, char **words, struct options *ret_options,
                            struct error *err);

// The functions below take an option's name, such as "--tenant". .ci/check-layers checks that a row has it.

// NULL: the option was not given. The caller may replace its value if it owns the options.
struct given_option *options_find(const struct options *o, const char *name);

// The value of an option that was given, or NULL.
const char *options_get(const struct options *o, const char *name);

static inline bool options_has(const struct options *o, const char *name)
{
	return options_find(o, name) != NULL;
}

// Was any of these options given?
#define options_has_any(o, ...) options_has_one_of(o, (const char *const[]){ __VA_ARGS__, NULL })
bool options_has_one_of(const struct options *o, const char *const *names);

bool options_is_repeated(const struct options *o, const char *name);

// Reads a number, a duration or a size, in the unit that the option's name implies (common/base/quantity.h).
// Without the option, *value stays. ERR_INVALID names the option.
NODISCARD int options_get_number(const struct options *o, const char *name, uint64_t least, uint64_t most,
                                 uint64_t *value, struct error *err);
