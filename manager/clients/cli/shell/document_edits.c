#include "manager/clients/cli/shell/document_edits.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/prose.h"
#include "common/base/scope.h"
#include "manager/clients/api/table/operations.h"
#include "manager/clients/cli/shell/binding.h"
#include "manager/clients/cli/shell/change_report.h"
#include "manager/clients/cli/shell/consent.h"
#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/cli/shell/table.h"
#include "manager/clients/documents/config_files.h"
#include "manager/clients/documents/document.h"
#include "manager/clients/documents/document_diff.h"
#include "manager/clients/documents/settings_json.h"
#include "manager/clients/documents/yaml_print.h"

#define FIRST_ASSIGNMENT 3 // after the noun, the verb and the name
#define HISTORY_CHANGES_SHOWN 4 // of one version

// Runs the operation NOUN.VERB, and passes it only the arguments that it takes.
static enum status call_verb(struct cli *cli, const char *verb, json_t *args, struct api_call *ret_call,
                             json_t **ret_result)
{
	char name[COMMAND_NAME_BYTES];
	json_t *own = json_object();
	text_format(name, sizeof name, "%s.%s", cli->command->noun, verb);
	for (void *at = json_object_iter(args); at != nullptr; at = json_object_iter_next(args, at))
		if (operation_argument(operation_lookup(name), json_object_iter_key(at)) != nullptr)
			json_object_set(own, json_object_iter_key(at), json_object_iter_value(at));
	return cli_try(cli, name, own, ret_call, ret_result);
}

// ---- The plan, and then the change ----

// Prints the plan of a change, and asks for consent if the plan has warnings or `always_asks` is set. On failure, *err
// may hold the reason, which is not printed yet.
static enum status review_plan(struct cli *cli, const char *verb, bool always_asks, struct error *err)
{
	struct api_call call;
	json_auto_t *result = nullptr;
	json_object_set_new(cli->args, "dry_run", json_true());
	const enum status status = call_verb(cli, verb, cli->args, &call, &result);
	json_object_del(cli->args, "dry_run");
	*err = call.err;
	if (result == nullptr)
		return status != STATUS_DONE ? status : STATUS_REFUSED;
	const bool has_warnings = json_array_size(json_object_get(result, "warnings")) > 0;
	if (strcmp(json_get_text(result, "result"), "unchanged") == 0) {
		print_warnings(json_object_get(result, "warnings"));
		return STATUS_DONE;
	}
	(void)change_report_plan(cli, TAKE(result));
	(void)fflush(stdout);
	return always_asks || has_warnings ? consent_ask(cli->options, COMMAND_NAME_TEXT(cli->command), false)
	                                   : STATUS_DONE;
}

// Runs NOUN.VERB with cli->args. *err is the operation's failure, if it had one.
static enum status plan_and_change(struct cli *cli, const char *verb, bool always_asks, struct error *err)
{
	struct api_call call;
	json_t *result = nullptr;
	const bool shows_plan = !cli->is_plan && !cli->options->is_json;
	enum status status = shows_plan ? review_plan(cli, verb, always_asks, err) : STATUS_DONE;
	if (status == STATUS_DONE) {
		status = call_verb(cli, verb, cli->args, &call, &result);
		*err = call.err;
	}
	if (status == STATUS_DONE || err->code != 0)
		status = cli_conclude(cli, err, &result);
	if (result == nullptr)
		return err->code == ERR_INVALID ? STATUS_USAGE : status;
	if (shows_plan) // the plan has shown them
		json_object_del(result, "warnings");
	return change_report(cli, cli->command->noun, result);
}

enum status edits_submit(struct cli *cli, const char *operand)
{
	return plan_and_change(cli, strchr(cli->command->operation, '.') + 1, false, &(struct error){});
}

// ---- set ----

json_t *edits_list_assignments(const struct cli *cli)
{
	json_t *assignments = json_array();
	for (int i = FIRST_ASSIGNMENT; i < cli->options->n_operands; i++)
		json_array_append_new(assignments, cli_word(cli->options->operands[i]));
	return assignments;
}

enum status edits_assign(struct cli *cli, json_t *assignments)
{
	json_object_set_new(cli->args, "assignments", assignments);
	return plan_and_change(cli, "assign", false, &(struct error){});
}

enum status edits_set(struct cli *cli, const char *operand)
{
	const struct command *c = cli->command;
	if (cli->options->n_operands > FIRST_ASSIGNMENT)
		return edits_assign(cli, edits_list_assignments(cli));
	cli_complain("%s set: %s is missing; for example, `anantactl %s`", c->noun,
	             operand == nullptr ? c->operands->name : "PATH=VALUE", c->example);
	return STATUS_USAGE;
}

// ---- edit ----

static enum status write_draft(const struct cli *cli, const json_t *document, char path[PATH_MAX])
{
	const char *dir = getenv("TMPDIR");
	text_format(path, PATH_MAX, "%s/ananta-%s-XXXXXX.yaml", dir != nullptr && dir[0] != '\0' ? dir : "/tmp",
	            cli->command->noun);
	const int fd = mkstemps(path, strlen(".yaml"));
	FILE *file = fd >= 0 ? fdopen(fd, "w") : nullptr;
	if (fd >= 0 && file == nullptr)
		close(fd);
	bool ok = file != nullptr;
	if (ok) {
		fputs("# Save and quit to see the plan. To change nothing, leave the document as it is.\n", file);
		ok = yaml_print(document, file);
		ok = fclose(file) == 0 && ok;
	}
	if (!ok)
		cli_complain("%s: cannot be written: %s", cli_shown(path), strerror(errno));
	return ok ? STATUS_DONE : STATUS_USAGE;
}

// Returns false if only the default editor is left, and it would wait for a terminal that is not there.
static bool has_editor(void)
{
	return isatty(STDIN_FILENO) || getenv("VISUAL") != nullptr || getenv("EDITOR") != nullptr;
}

// The shell runs the editor, because the variables may have options, as in "code --wait".
static bool run_editor(const char *path)
{
	const char *script = "e=${VISUAL:-${EDITOR:-$(command -v editor || echo vi)}}; eval \"$e\" '\"$1\"'";
	const char *argv[] = { "sh", "-c", script, "sh", path, nullptr };
	pid_t pid;
	int status = 1;
	if (posix_spawn(&pid, "/bin/sh", nullptr, nullptr, (char **)argv, environ) != 0)
		return false;
	void (*handler)(int) = signal(SIGINT, SIG_IGN); // the editor's user may press Ctrl-C
	while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
		continue;
	(void)signal(SIGINT, handler);
	return status == 0;
}

static int take_draft(json_t *root, void *args, struct error *err)
{
	if (!json_is_object(root))
		return error_set(err, ERR_INVALID, "must hold one document");
	return json_object_set(args, "document", root) == 0 ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory");
}

// Lets the user edit the draft once, and applies it. *err is a fault that the user may be able to mend.
static enum status edit_once(struct cli *cli, const char *path, struct error *err)
{
	*err = (struct error){};
	if (!run_editor(path)) {
		cli_complain("the editor has failed, so nothing was changed; EDITOR chooses another one");
		return STATUS_USAGE;
	}
	if (document_read_file(path, LIMIT_CONFIG_SET_BYTES, take_draft, cli->args, err) != 0) {
		cli_complain("%s", err->text);
		return STATUS_USAGE;
	}
	json_t *document = json_object_get(cli->args, "document");
	if (settings_json_is_document(document)) // a line that the user has deleted resets its setting
		settings_json_reset_omitted(document);
	return plan_and_change(cli, "put", true, err);
}

static bool edits_again(const struct cli *cli, const struct error *err)
{
	if (err->code == 0 || error_reason(err) == REASON_PRECONDITION || !consent_can_ask() ||
	    options_has(cli->options, "--yes"))
		return false;
	fputs("The editor can open your document again. ", stderr);
	return consent_ask(cli->options, "edit", false) == STATUS_DONE;
}

enum status edits_open_editor(struct cli *cli, const char *operand)
{
	char path[PATH_MAX];
	struct api_call call;
	struct error err;
	json_auto_t *document = nullptr;
	if (!has_editor()) {
		cli_complain("%s edit: needs a terminal or EDITOR; a script can use `anantactl %s set`", cli->command->noun,
		             cli->command->noun);
		return STATUS_USAGE;
	}
	json_object_set_new(cli->args, "brief", json_true());
	enum status status = call_verb(cli, "show", cli->args, &call, &document);
	if (document == nullptr)
		return status != STATUS_DONE ? status : cli_report(&call.err);
	if (call.has_etag) // so the edit undoes no change that comes in between
		json_object_set_new(cli->args, "if_version", json_integer((json_int_t)call.etag));
	json_object_del(document, "usage");
	status = write_draft(cli, document, path);
	if (status != STATUS_DONE)
		return status;
	do
		status = edit_once(cli, path, &err);
	while (edits_again(cli, &err));
	if (status == STATUS_DONE)
		(void)unlink(path);
	else
		cli_complain("your document is kept in %s", cli_shown(path));
	return status;
}

// ---- history ----

enum status edits_show(struct cli *cli, const char *operand)
{
	char operation[COMMAND_NAME_BYTES];
	const bool is_past = options_has(cli->options, "--version");
	if (cli_put_number(cli, "--version", "version", cli->args) != STATUS_DONE)
		return STATUS_USAGE;
	if (is_past)
		json_object_del(cli->args, "blocks");
	text_format(operation, sizeof operation, "%s.%s", cli->command->noun, is_past ? "version" : "show");
	return cli_show(cli, operation);
}

static json_t *summarize_changes(const json_t *changes)
{
	char text[DOCUMENT_CHANGE_BYTES] = "";
	const size_t n = json_array_size(changes);
	for (size_t i = 0; i < n && i < HISTORY_CHANGES_SHOWN; i++) {
		json_auto_t *change = json_copy(json_array_get(changes, i));
		if (json_is_object(json_object_get(change, "to")) &&
		    document_item_label(json_object_get(change, "to")) != nullptr)
			json_object_set_new(change, "to", json_string("")); // the path names the new item
		if (json_is_object(json_object_get(change, "from")) &&
		    document_item_label(json_object_get(change, "from")) != nullptr)
			json_object_set_new(change, "from", json_string(""));
		prose_append(text, sizeof text, "%s%s", i > 0 ? "; " : "", DOCUMENT_CHANGE_TEXT(change));
	}
	if (n > HISTORY_CHANGES_SHOWN)
		prose_append(text, sizeof text, "; %zu more", n - HISTORY_CHANGES_SHOWN);
	return json_string(text);
}

static void print_history(const json_t *versions)
{
	json_t *rows = json_array();
	cli_warn_of_uncertain_time(versions);
	for (size_t i = 0; i < json_array_size(versions); i++) {
		json_t *v = json_copy(json_array_get(versions, i));
		const json_t *drains = json_object_get(v, "drains");
		for (size_t k = 0; k < json_array_size(drains); k++) {
			const json_t *d = json_array_get(drains, k);
			json_array_append_new(rows, json_pack("{s:O, s:s++}", "time", json_object_get(d, "time"), "changes",
			                                      json_get_text(d, "action"), " ", member_name_of_field(d, "dip")));
		}
		json_array_append_new(rows, v);
		const char *what = json_get_flag(v, "present") ? "present" : "";
		json_object_set(v, "author", json_object_get(v, "author_name"));
		json_object_set_new(v, "what", json_string(json_get_flag(v, "deleted") ? "deleted" : what));
		json_object_set_new(v, "changes", summarize_changes(json_object_get(v, "changes")));
	}
	table_print_rows("<VERSION TIME AUTHOR WHAT ?CHANGES", rows);
}

enum status edits_show_history(struct cli *cli, const char *operand)
{
	json_auto_t *page = nullptr;
	json_object_set_new(cli->args, "changes", json_true());
	const enum status status = cli_perform(cli, cli->command->operation, &page);
	if (page != nullptr && cli->options->is_json)
		cli_print_json(json_incref(json_object_get(page, "items")));
	else if (page != nullptr)
		print_history(json_object_get(page, "items"));
	return status;
}
