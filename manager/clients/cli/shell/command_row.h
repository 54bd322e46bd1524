// One row describes a command of anantactl, and one row each of its operands and options.
//
// The parser, the help, the completion and the rules for empty values all follow from the rows. If a command names an
// operation, binding.h turns its operands and options into that operation's arguments. So a new option of an existing
// operation is one more row: `OPTION("--max-vips", "N", VALUE_LIMIT, "...")` gives the argument `max_vips`.
#pragma once

#include <jansson.h>

// Exit codes.
enum status {
	STATUS_DONE = 0,
	STATUS_REFUSED = 1, // by the cluster; the sentence says why
	STATUS_USAGE = 2, // wrong command line or input file
	STATUS_UNREACHABLE = 3, // no manager, no leader, no answer in time
	STATUS_CHANGES = 4, // of a plan: it would change something
	STATUS_WRONG = 5, // of `status`, `doctor` and `check`: something is wrong with the cluster
};

enum value_type {
	VALUE_NONE, // a flag
	VALUE_TEXT,
	VALUE_NUMBER, // also a duration or a size, in the unit that the option's name implies (common/base/quantity.h)
	VALUE_LIMIT, // a number from 1 on, or "none"
	VALUE_WAIT, // a time limit that may be left out. anantactl does the waiting, so it is never an argument
	VALUE_NAME, // of a pool or tenant
	VALUE_TENANT, // a tenant's name, which may be "none"
	VALUE_OWN_GROUP, // the name of one of a DIP's groups, which may be "none"
	VALUE_IDENTITY, // ROLE/NAME. It gives the arguments `role` and `name`
	// typed_names.h looks up the names in the rest.
	VALUE_MUX, // its name, or one of its addresses, which is replaced by the name
	VALUE_HOST, // likewise, of a host or a whole server
	VALUE_GROUP, // it gives `tenant` and `name`
	VALUE_NETWORK, // it gives `tenant` and `network`
	VALUE_NEW_VM, // a VM's name, which may say what --tenant and --network do
	// In the rest, ADDRESS%NETWORK is replaced by the member's DIP.
	VALUE_ADDRESS, // of something that may have no name yet
	VALUE_PLACE, // a text that may hold addresses
	VALUE_RUNNING_VM, // a VM by its name or address. It becomes the name, and --dip or --network
	VALUE_DIP, // one address of a VM or server, which the command's VIP can use
	VALUE_BACKEND, // the same with an optional port
	VALUE_CLIENT, // any address or VM, with an optional port
	// In the rest, a VIP's name is replaced by its address, too.
	VALUE_VIP,
	VALUE_VIP_PLACE, // VIP:PORT
	VALUE_DESTINATION, // likewise, or a VM
	VALUE_FLOATING_IP, // a VIP or a prefix
};

enum presence {
	OPTIONAL,
	REQUIRED,
	ONE_OF, // the command needs at least one of the options that have this
};

// A script passes an empty value when a variable is unset, so an option of a change must say if it takes one.
enum empty_rule {
	EMPTY_REFUSED,
	EMPTY_PASSED, // the command refuses it itself, with its own exit code
	EMPTY_CLEARS, // it means "none". A list also takes the words "none" and "[]"
	EMPTY_NEEDS_WORD, // only "none" and "[]" clear the list
	EMPTY_NEEDS_BRACKETS, // an empty list may allow everything, so only "[]" clears it
};

// The objects that the shell offers as a value. Most follow from a row's type or name, and need not be given.
enum completion {
	OFFER_NOTHING,
	OFFER_VIP,
	OFFER_DIP,
	OFFER_MUX,
	OFFER_HOST,
	OFFER_POOL,
	OFFER_SERVER,
	OFFER_VM,
	OFFER_GROUP,
	OFFER_OWN_GROUP,
	OFFER_NETWORK,
	OFFER_TENANT
};

// An operand or an option. Rows of the same option name agree on whether it takes a value, because the parser reads
// options before it knows the command.
struct parameter {
	const char *name; // "VIP" or "--max-vips". NULL ends a list
	const char *placeholder; // an option's value in the help: "N"
	enum value_type type;
	const char *help;
	enum presence presence;
	char letter; // 'f' for -f
	const char *other_name; // that of another command's option with this meaning. It works behind this command
	bool is_list; // it has commas between its items, and a repeated option adds to it
	bool may_be_no_name; // of a mux or host: a malformed name is passed on, and the operation chooses the exit code
	bool is_many; // the operand takes all further words, or each occurrence of -f counts
	bool names_service; // a VIP's name may stand for an IPv4 and an IPv6 VIP that move together
	enum empty_rule on_empty;
	enum empty_rule (*on_empty_for)(const char *operand); // instead, if the rule depends on the first operand
	// The operation's argument. An option has its own name by default, with underscores, and an operand has none.
	const char *argument;
	enum completion completion;
	const char *words; // that the shell offers, as "tcp|udp". By default, those in small letters in the placeholder
};

enum effect {
	READS, // a tenant needs the verb "read", empty values are allowed, and output that is lost is a failure
	PLANS, // it needs the rights of the change, and output that is lost is a failure. --dry-run makes a change a plan
	CHANGES, // it has done its work, whatever becomes of the sentence that says so
};

// The short help lists the nouns under these.
enum help_topic {
	TOPIC_PUBLISH,
	TOPIC_OBSERVE,
	TOPIC_SERVERS,
	TOPIC_SITE,
	TOPIC_VMS,
	TOPIC_ACCESS,
	TOPIC_KUBERNETES,
	TOPIC_COUNT,
};

struct cli;

struct command {
	const char *noun; // "vip". NULL ends a list
	const char *verb; // "apply". NULL: the noun alone is the command
	enum effect effect;
	enum help_topic topic;
	const char *summary; // one line
	const char *example; // what follows `anantactl `
	const struct parameter *operands; // may be NULL, as may all that follow
	const struct parameter *options;
	const char *operation; // "vip.delete"
	// A command has a function only if it does more than to run its operation and print the result.
	enum status (*run)(struct cli *cli, const char *first_operand);
	const char *columns; // prints a list as a table (table.h)
	void (*print)(const json_t *result);
	const char *outcome; // replaces a change's "result", since scripts expect this word also when nothing has changed
	bool reads_copy; // without a leader, it shows a manager's copy, and still exits with STATUS_UNREACHABLE
	bool reports_outage; // it never waits for a leader, and its own output says that there is none
	bool refuses_empty_values; // although it only reads
	// It prints bare private addresses, which look like DIPs if their subnet overlaps `networks.prefixes`.
	bool has_private_addresses;
};

// clang-format off
#define OPERANDS(...) .operands = (const struct parameter[]){ __VA_ARGS__, { 0 } }
#define OPTIONS(...) .options = (const struct parameter[]){ __VA_ARGS__, { 0 } }
#define OPERAND(name_, type_, ...) { .name = (name_), .type = (type_), .presence = REQUIRED, __VA_ARGS__ }
#define OPTIONAL_OPERAND(name_, type_, ...) { .name = (name_), .type = (type_), __VA_ARGS__ }
#define OPTION(name_, placeholder_, type_, help_, ...) \
	{ .name = (name_), .placeholder = (placeholder_), .type = (type_), .help = (help_), __VA_ARGS__ }
#define FLAG(name_, help_, ...) { .name = (name_), .help = (help_), __VA_ARGS__ }
// clang-format on

#define EACH_PARAMETER(p, list) for (const struct parameter *p = (list); p != nullptr && p->name != nullptr; p++)

// `tables` is a list of lists of commands, which ends with NULL. A `break` only leaves one of these lists.
#define EACH_COMMAND(c, tables)                                                              \
	for (const struct command *const *c##_list = (tables); *c##_list != nullptr; c##_list++) \
		for (const struct command *c = *c##_list; c->noun != nullptr; c++)

// Writes the command's name, such as "vip apply". Returns buf.
#define COMMAND_NAME_BYTES 64
const char *command_name(const struct command *c, char buf[COMMAND_NAME_BYTES]);
#define COMMAND_NAME_TEXT(c) command_name(c, (char[COMMAND_NAME_BYTES]){})

// Returns the command's option of this name, or NULL if it has none.
const struct parameter *command_option(const struct command *c, const char *name);

// Formats the parameter as the help shows it: "--tenant NAME", "-f FILE", "[VIP]" or "FILE...". Returns buf.
#define PARAMETER_USAGE_BYTES 48
const char *parameter_usage(const struct parameter *p, char buf[PARAMETER_USAGE_BYTES]);

// Writes the name of the operation's argument for this parameter, or "" if there is none. Returns buf.
const char *parameter_argument(const struct parameter *p, char buf[PARAMETER_USAGE_BYTES]);
#define PARAMETER_ARGUMENT_TEXT(p) parameter_argument(p, (char[PARAMETER_USAGE_BYTES]){})

static inline bool parameter_may_name_member(const struct parameter *p)
{
	return p->type >= VALUE_ADDRESS;
}

static inline bool parameter_may_name_vip(const struct parameter *p)
{
	return p->type >= VALUE_VIP;
}
