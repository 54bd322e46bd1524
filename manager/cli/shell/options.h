// The command line of anantactl: options, which may stand anywhere, and the words that are none.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/error.h"

#define OPERANDS_MAX 4096 // noun, verb, and files to check

// Each option is a bit, so that a command names its options as a constant set.
typedef unsigned __int128 option_set;
#define OPTION_BIT(index) ((option_set)1 << (index))

#define OPTION_FILE OPTION_BIT(0)
#define OPTION_NAME OPTION_BIT(1)
#define OPTION_DIP OPTION_BIT(2)
#define OPTION_INTERFACE OPTION_BIT(3)
#define OPTION_MAC OPTION_BIT(4)
#define OPTION_AGENT_SOCKET OPTION_BIT(5)
#define OPTION_VIP OPTION_BIT(6)
#define OPTION_AT OPTION_BIT(7)
#define OPTION_WAIT OPTION_BIT(8)
#define OPTION_FOLLOW OPTION_BIT(9)
#define OPTION_OBJECT OPTION_BIT(10)
#define OPTION_IF_VERSION OPTION_BIT(11)
#define OPTION_DRY_RUN OPTION_BIT(12)
#define OPTION_PRUNE OPTION_BIT(13)
#define OPTION_TENANT OPTION_BIT(14)
#define OPTION_VERSION OPTION_BIT(15)
#define OPTION_TO OPTION_BIT(16)
#define OPTION_VIA OPTION_BIT(17)
#define OPTION_AUTHORITY OPTION_BIT(18)
#define OPTION_DAYS OPTION_BIT(19)
#define OPTION_API OPTION_BIT(20)
#define OPTION_RAFT OPTION_BIT(21)
#define OPTION_DIGEST OPTION_BIT(22)
#define OPTION_ONCE OPTION_BIT(23)
#define OPTION_ON_OVERLOAD OPTION_BIT(24)
#define OPTION_VHOST_USER OPTION_BIT(25)
#define OPTION_WATCH OPTION_BIT(26)
#define OPTION_LOCAL OPTION_BIT(27)
#define OPTION_LISTEN OPTION_BIT(28)
#define OPTION_PROTOCOL OPTION_BIT(29)
#define OPTION_CLIENT OPTION_BIT(30)
#define OPTION_PORT OPTION_BIT(31)
#define OPTION_NODE OPTION_BIT(32)
#define OPTION_SECONDS OPTION_BIT(33)
#define OPTION_PACKETS OPTION_BIT(34)
#define OPTION_SNAPLEN OPTION_BIT(35)
#define OPTION_GROUPS OPTION_BIT(36)
#define OPTION_EGRESS_PPS OPTION_BIT(37)
#define OPTION_EGRESS_BPS OPTION_BIT(38)
#define OPTION_PREFIXES OPTION_BIT(39)
#define OPTION_VIP_PREFIXES OPTION_BIT(40)
#define OPTION_TENANTS OPTION_BIT(41)
#define OPTION_VERBS OPTION_BIT(42)
#define OPTION_ADDRESS OPTION_BIT(43)
#define OPTION_MAX_DIPS OPTION_BIT(44)
#define OPTION_MAX_VIPS OPTION_BIT(45)
#define OPTION_MAX_ENDPOINTS OPTION_BIT(46)
#define OPTION_MAX_PORTS OPTION_BIT(47)
#define OPTION_MAX_GROUPS OPTION_BIT(48)
#define OPTION_SINCE OPTION_BIT(49)
#define OPTION_WHO OPTION_BIT(50)
#define OPTION_DNS OPTION_BIT(51)
#define OPTION_GATEWAY OPTION_BIT(52)
#define OPTION_TAIL OPTION_BIT(53)
#define OPTION_AS_IS OPTION_BIT(54)
#define OPTION_DIRECT OPTION_BIT(55)
#define OPTION_OUTSIDE OPTION_BIT(56)
#define OPTION_OUTSIDE_PORTS OPTION_BIT(57)
#define OPTION_INCOMING OPTION_BIT(58)
#define OPTION_MAX_MB OPTION_BIT(59)
#define OPTION_TAKE_INTERFACE OPTION_BIT(60)
#define OPTION_MAY_DEFER OPTION_BIT(61)
#define OPTION_ALL OPTION_BIT(62)
#define OPTION_VERBOSE OPTION_BIT(63)
#define OPTION_COUNT OPTION_BIT(64)
#define OPTION_YES OPTION_BIT(65)
#define OPTION_REST OPTION_BIT(66)
#define OPTION_OWNER OPTION_BIT(67)
#define OPTION_SELECTOR OPTION_BIT(68)
#define OPTION_TAKE_OVER OPTION_BIT(69)
#define OPTION_ROLES OPTION_BIT(70)
#define OPTION_TTL OPTION_BIT(71)
#define OPTION_USES OPTION_BIT(72)
#define OPTION_POOL OPTION_BIT(73)
#define OPTION_ANNOUNCE OPTION_BIT(74)
#define OPTION_LABELS OPTION_BIT(75)
#define OPTION_PROBE OPTION_BIT(76)
#define OPTION_WHEN_ALL_DOWN OPTION_BIT(77)
#define OPTION_TOKEN OPTION_BIT(78)
#define OPTION_TOKEN_FILE OPTION_BIT(79)
#define OPTION_REPLACE OPTION_BIT(80)
#define OPTION_NODES OPTION_BIT(81)
#define OPTION_ROLE OPTION_BIT(82)
#define OPTION_URL OPTION_BIT(83)
#define OPTION_RESTORE OPTION_BIT(84)
#define OPTION_CLEAR_OMITTED OPTION_BIT(85)
#define OPTION_FREE OPTION_BIT(86)
#define OPTION_NEW_CA OPTION_BIT(87)
#define OPTION_KEEP_TOKENS OPTION_BIT(88)
#define OPTION_FORCE OPTION_BIT(89)
#define OPTION_SKIP_JOINED OPTION_BIT(90)
#define OPTION_ENDPOINT OPTION_BIT(91)
#define OPTION_WEIGHT OPTION_BIT(92)
#define OPTION_READ_ONLY OPTION_BIT(93)
#define OPTION_OVERLAP OPTION_BIT(94)
#define OPTION_NETWORK OPTION_BIT(95)
#define OPTION_PRIVATE OPTION_BIT(96)
#define OPTION_SUBNET OPTION_BIT(97)
#define OPTION_MAX_ADDRESSES OPTION_BIT(98)
#define OPTION_MAX_NETWORKS OPTION_BIT(99)
#define OPTION_BETWEEN OPTION_BIT(100)
#define OPTION_RESERVE OPTION_BIT(101)
#define OPTION_SERVE OPTION_BIT(102)

#define OPTION_BITS 103 // at most 127
#define OPTION_VALUES_MAX 8192 // on one command line
#define FILES_MAX 256 // that -f may name

// One occurrence of an option that has a value.
struct option_value {
	uint32_t index; // of its bit, or OPTION_BITS plus its index in global_options
	const char *text;
};

struct options {
	const char *managers; // NULL: not given
	const char *tls_dir; // likewise
	bool is_json;
	bool wants_help;
	bool wants_version;
	uint32_t timeout_ms; // of one request
	uint32_t wait_ms; // with --wait, what it or --timeout says; 0: as long as it takes
	option_set given;
	option_set repeated; // given more than once
	const char *values[OPTION_BITS]; // of bit 1 << i: the last one given, until option_values_merge joins a list
	uint32_t n_files;
	const char *files[FILES_MAX]; // all that -f named
	uint32_t n_occurrences;
	struct option_value occurrences[OPTION_VALUES_MAX]; // in the order of the command line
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
const char *option_usage(option_set bit);

// The value of an option that was given, or NULL.
const char *options_get(const struct options *o, option_set bit);

// Reads a number, a duration or a size, in the unit that the option's name implies (common/base/quantity.h).
// Without the option, *value stays. ERR_INVALID names the option.
NODISCARD int options_get_number(const struct options *o, option_set bit, uint64_t least, uint64_t most,
                                 uint64_t *value, struct error *err);

// Likewise for a quota: from 1 on, or 0 for "none".
NODISCARD int options_get_limit(const struct options *o, option_set bit, uint32_t *limit, struct error *err);

static inline bool options_has(const struct options *o, option_set bit)
{
	return (o->given & bit) != 0;
}
