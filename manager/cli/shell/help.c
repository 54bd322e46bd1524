#include "manager/cli/shell/help.h"

#include <ctype.h>
#include <string.h>

#include "common/base/text.h"
#include "manager/cli/shell/option_help.h"
#include "manager/cli/shell/terminal.h"

#define USAGE_BYTES 512
#define HELP_USAGE "help [NOUN [VERB]]"
#define HELP_SUMMARY \
	"print help. `help man` and `help markdown` print the whole reference, and `help openapi` describes the HTTP API"

static const char exit_codes[] = "0 success; 1 refused by the cluster; 2 wrong usage or input file; 3 no leader or no "
								 "answer in time; 4 a plan would change something; 5 status or doctor found a problem";

static const char *find_text(const struct option_help *rows, const struct command *c, option_set bit,
                             const char *otherwise)
{
	char name[COMMAND_NAME_BYTES];
	for (const struct option_help *h = rows; h->bit != 0; h++)
		if (h->bit == bit && strncmp(command_name(c, name), h->commands, strlen(h->commands)) == 0)
			return h->text;
	return otherwise;
}

const char *help_option_usage(const struct command *c, option_set bit)
{
	return find_text(option_usages, c, bit, option_usage(bit));
}

static void add_options(char *buf, const struct command *c, option_set bits, const char *format)
{
	for (option_set bit = 1; bit < OPTION_BIT(OPTION_BITS); bit <<= 1) {
		size_t used = strlen(buf);
		if ((bits & bit) != 0)
			(void)text_format(buf + used, USAGE_BYTES - used, format, help_option_usage(c, bit));
	}
}

// "host attach HOST --name VM --dip ADDRESS ... [--agent-socket PATH]"
static const char *format_usage(const struct command *c, char buf[USAGE_BYTES])
{
	char name[COMMAND_NAME_BYTES];
	(void)text_format(buf, USAGE_BYTES, "%s%s%s", command_name(c, name), c->operand != NULL ? " " : "",
	                  c->operand != NULL ? c->operand : "");
	add_options(buf, c, c->required, " %s");
	add_options(buf, c, c->optional, " [%s]");
	return buf;
}

static void print_own_options(const struct command *c, void (*print)(const char *usage, const char *text))
{
	for (option_set left = c->required | c->optional; left != 0; left &= left - 1)
		print(help_option_usage(c, left & -left), find_text(option_helps, c, left & -left, ""));
}

// The text begins in the column behind the term's, on a line of its own where the term is longer.
static void print_entry(const char *term, size_t term_width, const char *text)
{
	const size_t column = terminal_width() < 60 ? 8 : term_width + 3;
	if (strlen(term) + 3 <= column) {
		printf("  %-*s", (int)column - 2, term);
	} else {
		fputs("  ", stdout);
		terminal_print_wrapped(term, 2, 6);
		printf("%*s", (int)column, "");
	}
	terminal_print_wrapped(text, column, column);
}

static void print_commands(const struct command *const *groups, const char *noun)
{
	char usage[USAGE_BYTES];
	for (; *groups != NULL; groups++)
		for (const struct command *c = *groups; c->noun != NULL; c++)
			if (noun == NULL || strcmp(c->noun, noun) == 0)
				print_entry(format_usage(c, usage), 26, c->summary);
}

static void print_option(const char *usage, const char *text)
{
	print_entry(usage, 23, text);
}

static void print_options(void)
{
	puts("\noptions, for all commands and in any position:");
	for (const struct global_option *g = global_options; g->usage != NULL; g++)
		print_option(g->usage, g->text);
}

void help_print_all(const struct command *const *groups)
{
	puts("usage: anantactl [options] NOUN VERB ...\n");
	terminal_print_wrapped("Operates an Ananta cluster through its leading manager.", 0, 0);
	putchar('\n');
	print_commands(groups, NULL);
	print_entry(HELP_USAGE, 26, HELP_SUMMARY);
	print_options();
	fputs("\nexit codes: ", stdout);
	terminal_print_wrapped(exit_codes, 12, 12);
}

void help_print_noun(const struct command *const *groups, const char *noun)
{
	printf("usage: anantactl [options] %s VERB ...\n\n", noun);
	print_commands(groups, noun);
	print_options();
}

void help_print_command(const struct command *c)
{
	char usage[USAGE_BYTES];
	terminal_print_wrapped(format_usage(c, usage), (size_t)printf("usage: anantactl [options] "), 7);
	putchar('\n');
	terminal_print_wrapped(c->summary, 0, 0);
	if ((c->required | c->optional) != 0)
		putchar('\n');
	print_own_options(c, print_option);
	fputs("\nexample:\n  anantactl ", stdout);
	terminal_print_wrapped(c->example, 12, 12);
	print_options();
}

// ---- the manual page ----

static void print_roff(const char *start, const char *text, const char *end)
{
	fputs(start, stdout);
	for (; *text != '\0'; text++)
		printf(*text == '-' ? "\\%c" : "%c", *text);
	puts(end);
}

static void print_item(const char *term, const char *text)
{
	print_roff(".TP\n\\fB", term, "\\fR");
	print_roff("", text, "");
}

static void print_sub_item(const char *term, const char *text)
{
	print_roff(".RS\n.TP\n.B ", term, "");
	print_roff("", text, "\n.RE");
}

void help_print_manual(const struct command *const *groups)
{
	char usage[USAGE_BYTES];
	puts(".\\\" Written by `anantactl help man`.\n"
	     ".TH ANANTACTL 8 \"\" \"Ananta\" \"System administration\"\n"
	     ".SH NAME\nanantactl \\- operate an Ananta cluster\n"
	     ".SH SYNOPSIS\n.B anantactl\n.RI [ options ]\n.I NOUN VERB\n\\&...\n.SH COMMANDS");
	for (; *groups != NULL; groups++)
		for (const struct command *c = *groups; c->noun != NULL; c++) {
			print_item(format_usage(c, usage), c->summary);
			print_own_options(c, print_sub_item);
		}
	print_item(HELP_USAGE, HELP_SUMMARY);
	puts(".SH OPTIONS");
	for (const struct global_option *g = global_options; g->usage != NULL; g++)
		print_item(g->usage, g->text);
	print_roff(".SH EXIT STATUS\n", exit_codes,
	           "\n.SH SEE ALSO\n.BR ananta-manager (8),\n/usr/share/doc/anantactl/reference/anantactl.md");
}

// ---- the reference page ----

static void print_bullet(const char *usage, const char *text)
{
	printf("- `%s`: %s\n", usage, text);
}

static void print_section(const struct command *c)
{
	char name[COMMAND_NAME_BYTES];
	char usage[USAGE_BYTES];
	printf("\n## %s\n\n`%s`\n\n%c%s.\n\n", command_name(c, name), format_usage(c, usage),
	       toupper((unsigned char)c->summary[0]), c->summary + 1);
	print_own_options(c, print_bullet);
	printf("%s```sh\nanantactl %s\n```\n", (c->required | c->optional) != 0 ? "\n" : "", c->example);
}

void help_print_markdown(const struct command *const *groups)
{
	puts("# Commands\n\n`anantactl help markdown` prints this page. "
	     "[anantactl](anantactl.md) explains the output and the exit codes.\n\n"
	     "All commands take these options, in any position:\n");
	for (const struct global_option *g = global_options; g->usage != NULL; g++)
		print_bullet(g->usage, g->text);
	for (; *groups != NULL; groups++)
		for (const struct command *c = *groups; c->noun != NULL; c++)
			print_section(c);
}
