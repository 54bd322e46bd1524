// Any words as the command line of `vip create`.
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "manager/clients/api/vips/changes/vip_line.h"
#include "manager/clients/cli/shell/binding.h"
#include "manager/clients/cli/shell/dispatch.h"
#include "manager/clients/documents/vip_json.h"
#include "tests/fuzz/reached.h"

enum { WORDS_MAX = 32 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static json_t *make_arguments(const struct options *o)
{
	char argument[PARAMETER_USAGE_BYTES];
	int n_words;
	json_t *args = json_pack("{s:o}", "name", cli_word(o->operands[0]));
	EACH_PARAMETER (p, dispatch_find("vip", "create", &n_words)->options) {
		const char *text = options_get(o, p->name);
		if (!options_has(o, p->name) || strcmp(p->name, "--labels") == 0)
			continue;
		if (p->is_list)
			cli_put_list(args, parameter_argument(p, argument), text);
		else
			json_object_set_new(args, parameter_argument(p, argument), text != NULL ? cli_word(text) : json_true());
	}
	return args;
}

static void try_line(const struct options *o)
{
	struct vip_line line;
	struct error err = { 0 };
	struct vip_config *vip = NULL;
	json_t *args = make_arguments(o);
	if (vip_line_parse(&line, args, &err) == 0 && vip_line_add_dips(&line, &err) == 0 &&
	    vip_json_read(line.document, "", &vip, &err) == 0) {
		REACHED("a document");
		const uint32_t n_backends = vip->n_endpoints > 0 ? vip->endpoints[0].n_dips : 0;
		CHECK(n_backends + vip->n_snat_dips == line.n_servers);
	}
	CHECK(vip != NULL || err.text[0] != '\0');
	json_decref(args);
	vip_config_destroy(vip);
	vip_line_fini(&line);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct options o;
	struct error err = { 0 };
	char *words[WORDS_MAX];
	char *text = strndup((const char *)data, size);
	int n = 0;
	for (char *rest = text; rest != NULL && n < WORDS_MAX;)
		words[n++] = strsep(&rest, " \n");
	if (options_parse(dispatch_table, n, words, &o, &err) == 0 && o.n_operands > 0)
		try_line(&o);
	free(text);
	return 0;
}
