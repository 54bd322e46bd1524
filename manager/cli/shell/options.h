// The command line of anantactl: options, which may stand anywhere, and the words that are none.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/error.h"

#define OPERANDS_MAX 4096 // noun, verb, and files to check

// Bits of 64: what is above an int is GNU C.
enum option_bit {
	OPTION_FILE = 1ull << 0,
	OPTION_NAME = 1ull << 1,
	OPTION_DIP = 1ull << 2,
	OPTION_INTERFACE = 1ull << 3,
	OPTION_MAC = 1ull << 4,
	OPTION_AGENT_SOCKET = 1ull << 5,
	OPTION_VIP = 1ull << 6,
	OPTION_AT = 1ull << 7,
	OPTION_WAIT = 1ull << 8, // may have a value: --wait=SECONDS
	OPTION_FOLLOW = 1ull << 9, // likewise
	OPTION_OBJECT = 1ull << 10,
	OPTION_IF_VERSION = 1ull << 11,
	OPTION_DRY_RUN = 1ull << 12, // has no value
	OPTION_PRUNE = 1ull << 13, // likewise
	OPTION_TENANT = 1ull << 14,
	OPTION_VERSION = 1ull << 15, // of a VIP; without a value it is asked for the program's
	OPTION_TO = 1ull << 16,
	OPTION_VIA = 1ull << 17,
	OPTION_AUTHORITY = 1ull << 18,
	OPTION_DAYS = 1ull << 19,
	OPTION_API = 1ull << 20,
	OPTION_RAFT = 1ull << 21,
	OPTION_DIGEST = 1ull << 22, // has no value
	OPTION_ONCE = 1ull << 23, // likewise
	OPTION_ON_OVERLOAD = 1ull << 24,
	OPTION_VHOST_USER = 1ull << 25,
	OPTION_WATCH = 1ull << 26, // has no value
	OPTION_LOCAL = 1ull << 27, // likewise
	OPTION_LISTEN = 1ull << 28,
	OPTION_PROTOCOL = 1ull << 29,
	OPTION_CLIENT = 1ull << 30,
	OPTION_PORT = 1ull << 31,
	OPTION_NODE = 1ull << 32,
	OPTION_SECONDS = 1ull << 33,
	OPTION_PACKETS = 1ull << 34,
	OPTION_SNAPLEN = 1ull << 35,
	OPTION_GROUPS = 1ull << 36,
	OPTION_EGRESS_PPS = 1ull << 37,
	OPTION_EGRESS_BPS = 1ull << 38,
	OPTION_PREFIXES = 1ull << 39,
	OPTION_VIP_PREFIXES = 1ull << 40,
	OPTION_TENANTS = 1ull << 41,
	OPTION_VERBS = 1ull << 42,
	OPTION_ADDRESS = 1ull << 43,
	OPTION_MAX_DIPS = 1ull << 44,
	OPTION_MAX_VIPS = 1ull << 45,
	OPTION_MAX_ENDPOINTS = 1ull << 46,
	OPTION_MAX_PORTS = 1ull << 47,
	OPTION_MAX_GROUPS = 1ull << 48,
	OPTION_SINCE = 1ull << 49,
	OPTION_WHO = 1ull << 50,
	OPTION_DNS = 1ull << 51,
	OPTION_GATEWAY = 1ull << 52,
	OPTION_TAIL = 1ull << 53,
	OPTION_AS_IS = 1ull << 54, // has no value
	OPTION_DIRECT = 1ull << 55, // likewise
	OPTION_OUTSIDE = 1ull << 56,
	OPTION_OUTSIDE_PORTS = 1ull << 57,
	OPTION_INCOMING = 1ull << 58, // has no value
	OPTION_MAX_MB = 1ull << 59,
	OPTION_TAKE_INTERFACE = 1ull << 60, // has no value
	OPTION_MAY_DEFER = 1ull << 61, // likewise
	OPTION_ALL = 1ull << 62, // likewise
};

#define OPTION_BITS 63
#define FILES_MAX 256 // that -f may name

struct options {
	const char *managers; // NULL: not given
	const char *tls_dir; // likewise
	bool is_json;
	bool wants_help;
	bool wants_version;
	uint32_t timeout_ms; // of one request
	uint32_t wait_ms; // with --wait, what it or --timeout says; 0: as long as it takes
	uint64_t given; // option bits
	const char *values[OPTION_BITS]; // of bit 1 << i; the last one that was given
	uint32_t n_files;
	const char *files[FILES_MAX]; // all that -f named
	int n_operands;
	const char *operands[OPERANDS_MAX]; // the rest is NULL
	char warning[ERROR_TEXT_BYTES]; // of a shortened option; "": none
};

// Those that every command takes; one without usage ends them.
struct global_option {
	const char *usage;
	const char *text;
};
extern const struct global_option global_options[];

// The words behind the program's name. ERR_INVALID with the option and what is wrong.
NODISCARD int options_parse(int n_words, char **words, struct options *ret_options, struct error *err);

// "--wait" of "--wait[=SECONDS]", "--file" of "-f FILE". Returns buf.
#define OPTION_NAME_BYTES 24
const char *option_name(const char *usage, char *buf);

// "--file FILE"; for one bit.
const char *option_usage(uint64_t bit);

// The value of an option that was given, or NULL.
const char *options_get(const struct options *o, uint64_t bit);

// The number that an option was given. ERR_INVALID.
NODISCARD int options_get_u64(const struct options *o, uint64_t bit, uint64_t *ret_value, struct error *err);

static inline bool options_has(const struct options *o, uint64_t bit)
{
	return (o->given & bit) != 0;
}
