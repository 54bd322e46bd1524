// Any words as the command line of `vip create`.
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "manager/cli/create/vip_line.h"
#include "manager/cli/shell/dispatch.h"
#include "manager/documents/vip_json.h"
#include "tests/fuzz/reached.h"

enum { WORDS_MAX = 32 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_line(const struct options *o)
{
	static struct vip_line line;
	struct error err = { 0 };
	struct vip_config *vip = NULL;
	if (vip_line_parse(&line, o->operands[0], o, &err) == 0) {
		vip_line_add_dips(&line);
		if (vip_json_read(line.document, "", &vip, &err) == 0)
			REACHED("a document");
	}
	CHECK(vip != NULL ? vip->endpoints[0].n_dips == line.n_servers : err.text[0] != '\0');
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
	if (options_parse(dispatch_table, n, words, &o, &err) == 0 && o.n_operands > 0 && options_has(&o, "--port") &&
	    options_has(&o, "--to"))
		try_line(&o);
	free(text);
	return 0;
}
