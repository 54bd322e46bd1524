// Any bytes as a node's signing request, as a server's names, and as a file of the audit record. What is signed is for the identity of the connection, whatever
// the request says; what is read from the file are whole lines of it.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/tls/server_names.h"
#include "manager/audit/audit_files.h"
#include "tests/fuzz/reached.h"
#include "tests/support/test_pki.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_request(const char *text)
{
	const struct identity who = { IDENTITY_AGENT, "host1" };
	struct certificate c;
	char *chain = NULL;
	if (pki_sign_request(test_authority(), &who, text, &(struct pki_validity){ 1, 2 }, &chain, NULL) != 0)
		return;
	REACHED("a request that is signed");
	CHECK(certificate_parse(chain, &c, NULL) == 0 && identity_equal(&c.identity, &who) && !c.is_authority);
	memory_free(chain);
}

// No name may add an identity.
static void try_names(const char *names)
{
	const struct identity who = { IDENTITY_GATEWAY, "one" };
	char spelled[SERVER_NAMES_SPELLED_BYTES];
	struct certificate c;
	struct pki_pair pair;
	if (server_names_spell(names, spelled, NULL) != 0)
		return;
	REACHED("names of a server");
	CHECK(pki_issue_server(test_authority(), &who, names, &(struct pki_validity){ 1, 2 }, &pair, NULL) == 0);
	CHECK(certificate_parse(pair.certificate, &c, NULL) == 0 && identity_equal(&c.identity, &who));
	pki_pair_fini(&pair);
}

static void try_file(const char *text, size_t size)
{
	struct audit_files files;
	struct audit_page page = { .who = "operator" };
	char dir[] = "/tmp/fuzz-audit-XXXXXX";
	char path[PATH_MAX];
	char head[64];
	CHECK(mkdtemp(dir) != NULL);
	audit_files_init(&files, &(struct audit_config){}, dir);
	CHECK(mkdir(files.dir, 0700) == 0 && text_format(path, sizeof path, "%s/record-00000001.jsonl", files.dir));
	FILE *file = fopen(path, "w");
	CHECK(file != NULL && fwrite(text, 1, size, file) == size && fclose(file) == 0);
	CHECK(audit_files_open(&files, 0) == 0);
	const struct series *series = &files.sets[AUDIT_RECORD].shares[0]->series;
	CHECK(series->last_bytes <= size && (series->last_bytes == 0 || text[series->last_bytes - 1] == '\n'));
	if (series_find_last(series, ",\"entry\":", head, sizeof head))
		CHECK(strstr(head, ",\"entry\":") != NULL);
	audit_files_read(&files, &page);
	const size_t n = strlen(page.lines);
	if (n > 0 && !page.more) {
		REACHED("a line that is selected");
		CHECK(page.lines[n - 1] == '\n');
		CHECK(n <= size || memmem(text, size, "\"diff\"", strlen("\"diff\"")) != NULL);
	}
	if (n > size)
		REACHED("an object that is rebuilt from differences");
	memory_free(page.lines);
	CHECK(unlink(path) == 0 && rmdir(files.dir) == 0 && rmdir(dir) == 0);
	audit_files_fini(&files);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = memory_array(size + 1, 1);
	memcpy(text, data, size);
	if (text[0] == '-')
		try_request(text);
	else if (text[0] == '=')
		try_names(text + 1);
	else
		try_file(text, size);
	memory_free(text);
	return 0;
}
