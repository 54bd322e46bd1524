// The changes of a round: anantactl's commands, and the record.
#include <string.h>

#include "common/base/scope.h"
#include "common/io/os/child.h"
#include "common/io/os/log.h"
#include "manager/clients/kubernetes/api/answer.h"
#include "manager/clients/kubernetes/site/round.h"

enum { WORDS_MAX = 300, OUTPUT_BYTES = 1 << 20, COMMAND_MS = 180000 };

static int describe_failure(const char *command, const json_t *output, char *complaint, struct error *err)
{
	const char *said = kube_answer_text(output, "error");
	for (char *c = complaint; *c != '\0'; c++)
		if (*c == '\n')
			*c = c[1] != '\0' ? ' ' : '\0';
	if (said[0] != '\0')
		return error_set(err, ERR_IO, "anantactl %s: %s", command, said);
	if (complaint[0] == '\0')
		return error_set(err, ERR_IO, "anantactl %s has failed without a message", command);
	return error_set(err, ERR_IO, "%s", complaint);
}

static int run_anantactl(const char *const *options, const char *const *words, json_t **ret_output, struct error *err)
{
	const char *argv[WORDS_MAX + 1] = {};
	struct child_output out;
	size_t n = 0;
	for (const char *const *word = options; *word != nullptr; word++)
		argv[n++] = *word;
	for (const char *const *word = words; *word != nullptr; word++) {
		if (n == WORDS_MAX)
			return error_set(err, ERR_LIMIT, "anantactl %s: too many arguments", words[0]);
		argv[n++] = *word;
	}
	const int code = child_run(argv, OUTPUT_BYTES, COMMAND_MS, &out, err);
	SCOPED_MEMORY char *text = out.text;
	if (code != 0)
		return code;
	json_auto_t *output = json_loads(text, 0, nullptr);
	const json_t *warnings = json_object_get(output, "warnings");
	for (size_t i = 0; json_is_string(json_array_get(warnings, i)); i++)
		log_warn("site-warning", "text=\"%s\"", json_string_value(json_array_get(warnings, i)));
	if (out.status != 0)
		return describe_failure(words[0], output, out.complaint, err);
	if (ret_output != nullptr)
		*ret_output = TAKE(output);
	return 0;
}

int site_run_locally(const char *const *words, json_t **ret_output, struct error *err)
{
	return run_anantactl(SITE_WORDS("anantactl", "-o", "json"), words, ret_output, err);
}

int site_run(const struct site_round *r, const char *const *words, json_t **ret_output, struct error *err)
{
	return run_anantactl(SITE_WORDS("anantactl", "-o", "json", "--managers", r->managers, "--tls", r->tls_dir), words,
	                     ret_output, err);
}

static json_t *make_report_removals(const struct site_round *r)
{
	json_t *removals = json_object();
	json_t *data = json_object_get(r->secret, "data");
	for (void *at = json_object_iter(data); at != nullptr; at = json_object_iter_next(data, at))
		if (strncmp(json_object_iter_key(at), SITE_REPORT, strlen(SITE_REPORT)) == 0)
			json_object_set_new(removals, json_object_iter_key(at), json_null());
	return removals;
}

bool site_has_reports(const struct site_round *r)
{
	json_auto_t *removals = make_report_removals(r);
	return json_object_size(removals) > 0;
}

int site_save_report(const struct site_round *r, bool lacks_data, struct error *err)
{
	struct kube_blocking *api = &r->process->api;
	json_t *patch =
		lacks_data ? json_pack("{s:{s+:s}}", "stringData", SITE_REPORT, r->own.name, kube_answer_text(r->record, "id"))
				   : json_pack("{s:{s+:n}}", "data", SITE_REPORT, r->own.name);
	return kube_blocking_request(api, "PATCH", patch, nullptr, err, "/api/v1/namespaces/%s/secrets/" SITE_OBJECT,
	                             api->namespace);
}

int site_save_record(struct site_round *r, struct error *err)
{
	struct kube_blocking *api = &r->process->api;
	json_t *written;
	char *text = json_dumps(r->record, JSON_SORT_KEYS);
	json_t *patch = json_pack("{s:{s:s}, s:{s:s}, s:o}", "metadata", "resourceVersion",
	                          kube_answer_metadata(r->secret, "resourceVersion"), "stringData", SITE_KEY, text, "data",
	                          make_report_removals(r));
	free(text);
	TRY(kube_blocking_request(api, "PATCH", patch, &written, err, "/api/v1/namespaces/%s/secrets/" SITE_OBJECT,
	                          api->namespace));
	json_decref(r->secret);
	r->secret = written;
	return 0;
}
