#include "manager/clients/cli/shell/other_words.h"

#include <ctype.h>
#include <stdcountof.h>
#include <string.h>

#include "common/base/text.h"

#define PHRASE_BYTES 256
#define PHRASE_OPERANDS 4 // "security group rule create"

#define BACKENDS "backend|member|target|real server|realserver|upstream"
#define FLOATING_IPS "floating ip|floatingip|fip|elastic ip|eip|address"
#define LISTENERS "listener|frontend|endpoint|healthmonitor|health monitor|health check|healthcheck"
#define ADDS "create|add|register|new"
#define REMOVES "delete|remove|rm|del|deregister|destroy|release"
#define CHANGES_WORDS "set|update|modify|patch|change"

#define ALONE(words) words, words // each of them is a whole command

// The first row that fits counts. A row without verbs stands for all commands of our noun.
static const struct {
	const char *nouns;
	const char *verbs;
	const char *ours;
} nouns[] = {
	{ "vip|service|svc", "drain|maint|cordon", "dip drain BACKEND --vip VIP" },
	{ "vip|service|svc", "undrain|ready|uncordon", "dip undrain BACKEND --vip VIP" },
	{ "vip|dip", "add backend|add server|add dip|add vm|dip add", "vip add-backend" },
	{ "vip|dip", "remove backend|remove server|del server|dip remove|dip delete", "vip remove-backend" },
	{ ALONE("add server"), "vip add-backend" }, // HAProxy's servers are backends
	{ ALONE("del server"), "vip remove-backend" },
	{ ALONE("disable server|vm drain"), "dip drain" },
	{ ALONE("enable server|vm undrain"), "dip undrain" },
	{ "vip|rollout", "status|state|health|stat|stats|backends|servers", "vip show" },
	{ "vip", "disable|down|stop|withdraw", "vip blackhole" },
	{ "vip", "enable|up|start|announce", "vip restore" },
	{ "vip", "rename", "vip set VIP name=NAME --take-over" },
	{ "vip", "connections|sessions|flows", "connection list --vip VIP" },
	{ "vip", "log|logs|events", "events --vip VIP" },
	{ "vip|rollout", "undo|revert", "vip rollback VIP --to N" },
	{ "rollout", "history", "vip history" },
	{ "server|weight|" BACKENDS, "weight", "vip add-backend VIP BACKEND --weight N" },
	{ "set server", "state", "dip drain" },
	{ "vm|backend", "show|health|status", "dip show" },
	{ "server", "show|status", "server list" },
	{ "server", "reboot|maint|maintenance", "server drain" },
	{ "vip", "sticky|persistent|persistence|affinity", "vip set VIP affinity=client" },
	{ "vip", "ratelimit|rate limit|limit", "vip set VIP limits.pps=N" },
	{ "vip", "priority|master|prefer", "vip set VIP --prefer SERVER" },
	{ "probe", ADDS "|" CHANGES_WORDS, "vip set VIP --probe TYPE" },
	{ "cluster|leader|manager", "failover|switchover|switch|promote|stepdown", "cluster transfer" },
	{ "cluster", "save|dump|snapshot", "cluster backup" },
	{ "group|firewall|fw|sg", "allow|deny|block", "group set" },
	{ ALONE("failover|switchover|promote|demote|switch"), "vip move VIP --to SERVER" },
	{ ALONE("expose|publish"), "vip create NAME --port PORT --to BACKEND" },
	{ ALONE("show sess"), "connection list" },
	{ ALONE("get events"), "events" },
	{ ALONE("scale"), "vip add-backend" },
	{ ALONE("deny|block|ban"), "vip set VIP deny+=PREFIX" },
	{ ALONE("allow"), "vip set VIP allow+=PREFIX" },
	{ ALONE("trace|traceroute|why|simulate|debug"), "explain CLIENT VIP:PORT" },
	{ ALONE("test|ping|curl"), "check VIP:PORT" },
	{ ALONE("save|dump"), "export" },
	{ ALONE("validate|lint|configtest"), "vip check FILE" },
	{ "target group", nullptr, "vip" },
	{ BACKENDS, ADDS "|" CHANGES_WORDS, "vip add-backend" },
	{ BACKENDS, REMOVES, "vip remove-backend" },
	{ BACKENDS, nullptr, "dip" },
	{ LISTENERS, ADDS "|" REMOVES "|" CHANGES_WORDS, "vip set" },
	{ FLOATING_IPS, "create|allocate", "vip reserve" },
	{ FLOATING_IPS, "associate|attach|assign|set|add", "vip give" },
	{ FLOATING_IPS, "disassociate|detach|unset", "vip take" },
	{ "rule", ADDS "|" REMOVES, "group set" },
	{ "firewall|fw|security group|securitygroup|secgroup|sg|acl|rule|network policy|networkpolicy", nullptr, "group" },
	{ "lb|loadbalancer|load balancer|elb|elbv2|nlb|service|svc|virtual server|ipvs|ipvsadm", nullptr, "vip" },
	{ LISTENERS "|" FLOATING_IPS, nullptr, "vip" },
	{ "node|machine|server|host|mux", ADDS, "join" },
	{ "vm|instance|guest", ADDS, "vm start" },
	{ "vm|instance|guest", REMOVES, "host detach" },
	{ "node|machine", nullptr, "server" },
	{ "node|machine|hypervisor|agent", nullptr, "host" },
	{ "instance|guest|domain", nullptr, "vm" },
	{ "vpc|subnet|net", nullptr, "network" },
	{ "project|namespace|ns|quota", nullptr, "tenant" },
	{ "ippool|ipaddresspool", nullptr, "pool" },
	{ "nat|masquerade", nullptr, "snat" },
	{ "conntrack|conn|connection|session|flow", nullptr, "connection" },
	{ "site|manager", nullptr, "cluster" },
	{ "config|configuration", nullptr, "settings" },
	{ "cert|certificate", nullptr, "pki" },
	{ "log", nullptr, "events" },
	{ "stat", nullptr, "top" },
	{ "health", nullptr, "status" },
	{ "tcpdump", nullptr, "capture" },
};

// Ours first. Where a noun has several of these verbs, the earlier one wins.
static const char *const verbs[][2] = {
	{ "list", "ls" },
	{ "show", "get|describe|info|inspect|view" },
	{ "create", ADDS },
	{ "delete", REMOVES },
	{ "remove", REMOVES },
	{ "set", CHANGES_WORDS "|label|authorize|revoke" },
	{ "drain", "cordon|disable" },
	{ "undrain", "uncordon|enable" },
	{ "plan", "diff" },
	{ "rollback", "undo|revert" },
	{ "apply", "create|replace" },
	{ nullptr, nullptr },
};

static const char *const options[][2] = {
	{ "tenant", "namespace|project" },
	{ "output", "format|json|yaml" },
	{ "yes", "force|assume-yes" },
	{ "to", "backend|backends|member|members|target|targets|real-server|server|servers|to-revision" },
	{ "port", "protocol-port|listener" },
	{ "probe", "check|health-check|healthcheck|monitor" },
	{ "prefer", "priority" },
	{ "address", "vip|virtual-ip" },
	{ "balance", "scheduler|algorithm|lb-algorithm" },
	{ "groups", "security-group|security-groups" },
	{ "subnet", "cidr|cidr-block|subnet-range" },
	{ "as", "asn|local-as" },
	{ "peer", "neighbor|neighbors" },
	{ "peer-as", "remote-as|peer-asn" },
	{ nullptr, nullptr },
};

// Returns true if the phrase, which has a space around each word, has one of the words with this ending.
static bool mentions(const char *phrase, const char *words, const char *ending)
{
	char wanted[PHRASE_BYTES];
	for (size_t n; *words != '\0'; words += n + (words[n] == '|')) {
		n = strcspn(words, "|");
		if (text_format(wanted, sizeof wanted, " %.*s%s ", (int)n, words, ending) && strstr(phrase, wanted) != nullptr)
			return true;
	}
	return false;
}

static bool is_listed(const char *const rows[][2], const char *ours, const char *typed)
{
	char phrase[PHRASE_BYTES];
	text_format(phrase, sizeof phrase, " %s ", typed);
	for (size_t i = 0; rows[i][0] != nullptr; i++)
		if (strcmp(rows[i][0], ours) == 0 && mentions(phrase, rows[i][1], ""))
			return true;
	return false;
}

bool other_words_has_verb(const char *ours, const char *typed)
{
	return is_listed(verbs, ours, typed);
}

bool other_words_has_option(const char *ours, const char *typed)
{
	return is_listed(options, ours, typed);
}

// Joins the first operands in small letters, with a space around each word and in place of each hyphen.
static void make_phrase(const char *const *operands, size_t n, char phrase[PHRASE_BYTES])
{
	phrase[0] = ' ';
	phrase[1] = '\0';
	for (size_t i = 0; i < n && operands[i] != nullptr; i++)
		text_format(phrase + strlen(phrase), PHRASE_BYTES - strlen(phrase), "%.60s ", operands[i]);
	for (char *c = phrase; *c != '\0'; c++)
		*c = (char)(*c == '-' || *c == '_' ? ' ' : tolower((unsigned char)*c));
}

static const struct command *find_command(const struct command *const *tables, const char *noun, const char *phrase)
{
	EACH_COMMAND (c, tables)
		if (strcmp(c->noun, noun) == 0 && (c->verb == nullptr || mentions(phrase, c->verb, "")))
			return c;
	for (size_t i = 0; verbs[i][0] != nullptr; i++)
		EACH_COMMAND (c, tables)
			if (strcmp(c->noun, noun) == 0 && strcmp(c->verb, verbs[i][0]) == 0 && mentions(phrase, verbs[i][1], ""))
				return c;
	return nullptr;
}

bool other_words_suggest(const struct command *const *tables, const char *const *operands,
                         char ret_command[COMMAND_NAME_BYTES])
{
	char start[PHRASE_BYTES];
	char phrase[PHRASE_BYTES];
	const char *first_noun = nullptr;
	make_phrase(operands, 2, start);
	make_phrase(operands, PHRASE_OPERANDS, phrase);
	for (size_t i = 0; i < countof(nouns); i++) {
		const bool is_plural = mentions(start, nouns[i].nouns, "s") || mentions(start, nouns[i].nouns, "es");
		if (!is_plural && !mentions(start, nouns[i].nouns, ""))
			continue;
		if (nouns[i].verbs != nullptr && mentions(phrase, nouns[i].verbs, ""))
			return text_copy(ret_command, COMMAND_NAME_BYTES, nouns[i].ours);
		if (nouns[i].verbs != nullptr)
			continue;
		const bool lists = is_plural
		                       ? operands[1] == nullptr || mentions(phrase, "get|describe|show", "")
		                       : strcmp(operands[0], "get") == 0 && operands[1] != nullptr && operands[2] == nullptr;
		const struct command *c = find_command(tables, nouns[i].ours, lists ? " list " : phrase);
		if (c != nullptr)
			return command_name(c, ret_command) != nullptr;
		if (first_noun == nullptr)
			first_noun = nouns[i].ours;
	}
	EACH_COMMAND (c, tables)
		if (strcmp(c->noun, operands[0]) == 0) // its own verbs are better advice than another noun's help
			return false;
	return first_noun != nullptr && text_format(ret_command, COMMAND_NAME_BYTES, "help %s", first_noun);
}
