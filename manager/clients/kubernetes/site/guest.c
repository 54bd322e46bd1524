// A site whose id ends in "/guest" leaves the ports 8443 and 179 to other software. Every new site does, but one that
// began before 0.6.0, or with an earlier behaviour, has stored a plain id and keeps those ports.
//
// Both the Secret and each node's files have the id, and Helm's state plays no part.
#include <string.h>

#include "common/base/scope.h"
#include "common/io/os/pod.h"
#include "manager/clients/kubernetes/api/answer.h"
#include "manager/clients/kubernetes/site/round.h"

#define GUEST_SUFFIX "/guest"

static bool is_guest(const char *id)
{
	const char *suffix = strrchr(id, '/');
	return suffix != nullptr && strcmp(suffix, GUEST_SUFFIX) == 0;
}

static bool site_is_guest(const struct site_round *r)
{
	return is_guest(kube_answer_text(r->record, "id"));
}

const char *site_id_suffix(const struct site_round *r)
{
	SCOPED_MEMORY char *mark = nullptr;
	if (r->facts.is_claimed)
		return site_is_guest(r) ? GUEST_SUFFIX : "";
	if (site_read_mark(&mark, &(struct error){}) != 0)
		return "";
	const bool keeps_ports = mark != nullptr && !is_guest(mark);
	return keeps_ports ? "" : GUEST_SUFFIX;
}

const char *site_console_port(const struct site_round *r)
{
	const char *given = kube_answer_text(r->values, "console_port");
	const char *of_guests = getenv("ANANTA_CONSOLE_PORT");
	if (given[0] != '\0' || of_guests == nullptr || r->facts.has_manager)
		return given;
	return site_is_guest(r) ? of_guests : "";
}

void site_describe_node(const struct site_round *r)
{
	if (!r->facts.is_claimed)
		return;
	json_t *labels = json_object();
	for (uint32_t i = 0; i < r->own.labels.n; i++)
		json_object_set_new(labels, r->own.labels.items[i].key, json_string(r->own.labels.items[i].value));
	json_auto_t *node = json_pack("{s:{s:o}, s:b}", "metadata", "labels", labels, "guest", site_is_guest(r));
	site_keep_file(POD_NODE_FILE, node);
}
