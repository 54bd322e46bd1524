#include "manager/clients/cli/vips/changes/apply_print.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/sorted.h"
#include "common/io/os/scoped.h"
#include "manager/clients/cli/shell/command.h"
#include "manager/clients/cli/shell/member_names.h"

static void print_value(const json_t *value, const char *end)
{
	if (json_is_string(value)) {
		printf("%s%s", json_string_value(value), end);
		return;
	}
	SCOPED_PTR(free) char *text = json_is_null(value) ? nullptr : json_dumps(value, JSON_ENCODE_ANY | JSON_COMPACT);
	printf("%s%s", text != nullptr ? text : "default", end);
}

void print_settings_changes(const json_t *changes)
{
	for (size_t i = 0; i < json_array_size(changes); i++) {
		const json_t *row = json_array_get(changes, i);
		printf("  %s: ", json_string_value(json_object_get(row, "field")));
		print_value(json_object_get(row, "from"), " -> ");
		print_value(json_object_get(row, "to"), "\n");
	}
}

// Returns the document of the list's i-th VIP, or NULL if the list has ended, or if somebody has deleted the VIP again.
static const struct config_vip *document_at(const json_t *list, size_t i, const struct config_set *set)
{
	struct ip_addr addr;
	const char *text = json_string_value(json_array_get(list, i));
	if (text == nullptr || ip_addr_parse(text, &addr, nullptr) != 0)
		return nullptr;
	return sorted_lookup(&addr, set->vips, set->n_vips, sizeof *set->vips, ip_addr_compare_pointed);
}

static void print_put(const struct config_vip *document, const char *what)
{
	if (document == nullptr)
		return;
	printf("vip %s %s", member_name_of_addr(&document->config->vip, 0), what);
	if (document->config->name[0] != '\0')
		printf(" (%s)", document->config->name);
	putchar('\n');
}

// Prints the created and changed VIPs in the order of their addresses, with new addresses from pools last. Returns
// their number.
static size_t print_puts(const json_t *created, const json_t *changed, const struct config_set *set)
{
	size_t k = 0;
	for (size_t i = 0; i <= json_array_size(created); i++) {
		const struct config_vip *next = document_at(created, i, set);
		for (; k < json_array_size(changed); k++) {
			const struct config_vip *old = document_at(changed, k, set);
			if (old != nullptr && next != nullptr && !next->asks_pool && next < old)
				break;
			print_put(old, "changed");
		}
		print_put(next, "created");
	}
	return json_array_size(created) + k;
}

void apply_print(const json_t *result, const struct config_set *set)
{
	const json_t *deleted = json_object_get(result, "deleted");
	json_t *groups = json_object_get(result, "groups");
	json_t *networks = json_object_get(result, "networks");
	json_t *pools = json_object_get(result, "pools");
	size_t n = json_array_size(deleted) + json_object_size(groups) + json_get_flag(result, "settings");
	for (void *at = json_object_iter(pools); at != nullptr; at = json_object_iter_next(pools, at), n++)
		printf("pool %s %s\n", json_object_iter_key(at), json_string_value(json_object_iter_value(at)));
	for (void *at = json_object_iter(networks); at != nullptr; at = json_object_iter_next(networks, at), n++)
		printf("network %s %s\n", json_object_iter_key(at), json_string_value(json_object_iter_value(at)));
	for (size_t i = 0; i < json_array_size(deleted); i++)
		printf("vip %s deleted\n", member_name_of(json_string_value(json_array_get(deleted, i))));
	n += print_puts(json_object_get(result, "created"), json_object_get(result, "changed"), set);
	for (void *at = json_object_iter(groups); at != nullptr; at = json_object_iter_next(groups, at))
		printf("group %s %s\n", json_object_iter_key(at), json_string_value(json_object_iter_value(at)));
	if (json_get_flag(result, "settings"))
		puts("settings changed");
	print_settings_changes(json_object_get(result, "settings_changes"));
	printf("%s: %zu changed, %" PRIu64 " unchanged (version %" PRIu64 ")\n", json_get_text(result, "result"), n,
	       json_get_number(result, "unchanged"), json_get_number(result, "version"));
	const json_t *chosen = json_object_get(result, "chosen");
	for (size_t i = 0; i < json_array_size(chosen); i++)
		printf("%s has vip %s; add that to the document before you edit it, or you get a second VIP\n",
		       json_get_text(json_array_get(chosen, i), "file"),
		       member_name_of_field(json_array_get(chosen, i), "vip"));
}
