#include "hostagent/core/health/probes/probe_what.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/text.h"

struct probe_what probe_what_of(const struct probe *probe, const struct endpoint_dip *dip)
{
	struct probe_what what = { .dip = dip->dip,
		                       .type = probe->type,
		                       .port = probe->port != 0 ? probe->port : dip->port,
		                       .expect_min = probe->expect_min,
		                       .expect_max = probe->expect_max };
	text_copy(what.path, sizeof what.path, probe->path);
	text_copy(what.send, sizeof what.send, probe->send);
	text_copy(what.expect_data, sizeof what.expect_data, probe->expect_data);
	text_copy(what.name, sizeof what.name, probe->name);
	text_copy(what.service, sizeof what.service, probe->service);
	return what;
}

int probe_what_compare(const struct probe_what *a, const struct probe_what *b)
{
	int order = ip_addr_compare(&a->dip, &b->dip);
	if (order != 0)
		return order;
	if (a->is_machine != b->is_machine)
		return a->is_machine ? 1 : -1;
	if (a->type != b->type)
		return a->type < b->type ? -1 : 1;
	if (a->port != b->port)
		return a->port < b->port ? -1 : 1;
	if (a->expect_min != b->expect_min)
		return a->expect_min < b->expect_min ? -1 : 1;
	if (a->expect_max != b->expect_max)
		return a->expect_max < b->expect_max ? -1 : 1;
	const char *const texts[][2] = { { a->path, b->path },
		                             { a->send, b->send },
		                             { a->expect_data, b->expect_data },
		                             { a->name, b->name },
		                             { a->service, b->service } };
	order = ip_addr_compare(&a->vip, &b->vip);
	for (size_t i = 0; order == 0 && i < countof(texts); i++)
		order = strcmp(texts[i][0], texts[i][1]);
	return order;
}

static_assert(PROBE_AUTHORITY_BYTES >= IP_ENDPOINT_TEXT_BYTES, "room for an address with its port");

void probe_what_authority(const struct probe_what *what, char ret_authority[PROBE_AUTHORITY_BYTES])
{
	if (what->name[0] != '\0') {
		text_copy(ret_authority, PROBE_AUTHORITY_BYTES, what->name);
		return;
	}
	const bool is_member = !ip_addr_is_unspecified(&what->private_address);
	ip_endpoint_format(is_member ? &what->private_address : &what->dip, what->port, ret_authority);
	if (what->port == (probe_what_is_tls(what) ? 443 : 80)) // RFC 9110 section 7.2
		*strrchr(ret_authority, ':') = '\0';
}

void probe_what_cause(const struct probe_what *what, const char *objection, char ret_cause[CAUSE_BYTES])
{
	const char *subject = what->path;
	if (subject[0] == '\0')
		subject = what->service[0] != '\0' ? what->service : what->name;
	text_format(ret_cause, CAUSE_BYTES, "%s %u%s%.32s: %s", probe_type_name(what->type), what->port,
	            subject[0] != '\0' ? " " : "", subject, objection);
}
