#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/cli/shell/plan_print.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "manager/clients/documents/document_diff.h"

static const char *text_of(const json_t *object, const char *field)
{
	const char *text = json_string_value(json_object_get(object, field));
	return text != NULL ? text : "";
}

static long long number_of(const json_t *object, const char *field)
{
	return (long long)json_integer_value(json_object_get(object, field));
}

typedef const char *text_filter(const char *text);

// For the values of networks, groups, labels and settings, which are never DIPs.
static const char *as_it_is(const char *text)
{
	return text;
}

static void print_value(const json_t *value, text_filter *name_members)
{
	if (json_is_string(value)) {
		fputs(name_members(json_string_value(value)), stdout);
		return;
	}
	if (json_is_null(value)) {
		putchar('-');
		return;
	}
	char *text = json_dumps(value, JSON_ENCODE_ANY | JSON_COMPACT);
	fputs(text != NULL ? name_members(text) : "?", stdout);
	free(text);
}

static void print_fields(const json_t *fields, const char *indent, text_filter *name_members)
{
	for (size_t i = 0; i < json_array_size(fields); i++) {
		const json_t *f = json_array_get(fields, i);
		const bool is_label = strncmp(text_of(f, "field"), "labels", strlen("labels")) == 0;
		printf("%s%s: ", indent, text_of(f, "field"));
		print_value(json_object_get(f, "from"), is_label ? as_it_is : name_members);
		fputs(" -> ", stdout);
		print_value(json_object_get(f, "to"), is_label ? as_it_is : name_members);
		putchar('\n');
	}
}

// "+ 10.1.1.11 port 8080 weight 1", "~ 10.1.1.12 weight 1 -> 2"
static void print_dip(const json_t *dip)
{
	const char *action = text_of(dip, "action");
	const json_t *fields = json_object_get(dip, "fields");
	bool is_add = strcmp(action, "add") == 0;
	bool is_change = strcmp(action, "change") == 0;
	printf("    %c %s", is_add ? '+' : is_change ? '~' : '-', member_name_of_field(dip, "dip"));
	for (size_t i = 0; i < json_array_size(fields); i++) {
		const json_t *f = json_array_get(fields, i);
		printf(" %s ", text_of(f, "field"));
		print_value(json_object_get(f, is_add ? "to" : "from"), as_it_is);
		if (is_change) {
			fputs(" -> ", stdout);
			print_value(json_object_get(f, "to"), as_it_is);
		}
	}
	putchar('\n');
}

static void print_endpoint(const json_t *e)
{
	const char *action = text_of(e, "action");
	const json_t *connections = json_object_get(e, "connections");
	const json_t *dips = json_object_get(e, "dips");
	if (strcmp(action, "none") == 0)
		return;
	printf("  endpoint %s %s ", text_of(e, "name"), text_of(e, "protocol"));
	if (json_object_get(e, "ports") != NULL)
		printf("%s: %s", text_of(e, "ports"), action);
	else
		printf("%lld: %s", number_of(e, "port"), action);
	if (strcmp(action, "add") != 0) {
		printf(", %.1f %% of its buckets move", json_real_value(json_object_get(e, "moved_percent")));
		if (json_is_null(connections))
			fputs("; connections are not known", stdout);
		else
			printf("; connections: at most %lld at backends that leave, about %lld in buckets that move",
			       number_of(connections, "leaving"), number_of(connections, "moved"));
	}
	putchar('\n');
	print_fields(json_object_get(e, "fields"), "    ", as_it_is);
	for (size_t i = 0; i < json_array_size(dips); i++)
		print_dip(json_array_get(dips, i));
}

static void print_lines(const json_t *object, const char *field, const char *before, text_filter *name_members)
{
	const json_t *list = json_object_get(object, field);
	for (size_t i = 0; i < json_array_size(list); i++)
		printf("  %s %s\n", before, name_members(json_string_value(json_array_get(list, i))));
}

static void print_group(const json_t *group)
{
	printf("group %s: %s, members %lld\n", text_of(group, "group"), text_of(group, "action"),
	       number_of(group, "members"));
	print_lines(group, "add", "+", as_it_is);
	print_lines(group, "remove", "-", as_it_is);
	if (number_of(group, "members") > 0 && json_array_size(json_object_get(group, "remove")) > 0)
		puts("  connections that no remaining rule allows will end");
	print_lines(group, "warnings", "warning:", member_names_in);
}

static void print_network(const json_t *network)
{
	printf("network %s of tenant %s: %s\n", text_of(network, "network"), text_of(network, "tenant"),
	       text_of(network, "action"));
	print_fields(json_object_get(network, "fields"), "  ", as_it_is);
	print_lines(network, "warnings", "warning:", as_it_is);
}

void plan_print_value(const char *title, const json_t *value)
{
	if (value == nullptr)
		return;
	printf("  %s: ", title);
	if (!json_is_array(value))
		print_value(value, member_names_in);
	for (size_t i = 0; i < json_array_size(value); i++) {
		fputs(i > 0 ? ", " : "", stdout);
		print_value(json_array_get(value, i), member_names_in);
	}
	puts(json_is_array(value) && json_array_size(value) == 0 ? "none" : "");
}

void plan_print_changes(const json_t *changes)
{
	char line[DOCUMENT_CHANGE_BYTES];
	for (size_t i = 0; i < json_array_size(changes); i++)
		printf("  %s\n", document_format_change(json_array_get(changes, i), line));
}

static void print_pool(const json_t *pool)
{
	const json_t *cut_off = json_object_get(pool, "cut_off");
	printf("pool %s: %s\n", text_of(pool, "pool"), text_of(pool, "action"));
	plan_print_changes(json_object_get(pool, "fields"));
	for (size_t i = 0; i < json_array_size(cut_off); i++) {
		const json_t *vip = json_array_get(cut_off, i);
		const char *name = text_of(vip, "name");
		printf("  cuts off vip %s%s%s of tenant %s\n", text_of(vip, "vip"), name[0] != '\0' ? " " : "", name,
		       text_of(vip, "tenant"));
	}
	print_lines(pool, "warnings", "warning:", as_it_is);
}

static void print_vip(const json_t *vip)
{
	const json_t *list = json_object_get(vip, "endpoints");
	const char *source = json_object_get(vip, "pool") != NULL ? "pool" : "network";
	if (json_is_null(json_object_get(vip, "vip")))
		printf("vip %s of tenant %s: create, with an address of %s %s\n", text_of(vip, "name"), text_of(vip, "tenant"),
		       source, text_of(vip, source));
	else
		printf("vip %s of tenant %s: %s\n", member_name_of_field(vip, "vip"), text_of(vip, "tenant"),
		       text_of(vip, "action"));
	print_fields(json_object_get(vip, "fields"), "  ", member_names_in);
	for (size_t i = 0; i < json_array_size(list); i++)
		print_endpoint(json_array_get(list, i));
	print_lines(json_object_get(vip, "snat"), "add", "snat: +", member_name_of);
	print_lines(json_object_get(vip, "snat"), "remove", "snat: -", member_name_of);
	print_lines(vip, "warnings", "warning:", member_names_in);
}

void plan_print_lost(const struct lost_protections *lost)
{
	for (uint32_t i = 0; i < lost->n; i++)
		fprintf(stderr, "warning: %s\n", member_names_in(lost->items[i]));
}

void plan_print(const json_t *plan)
{
	const json_t *pools = json_object_get(plan, "pools");
	for (size_t i = 0; i < json_array_size(pools); i++)
		print_pool(json_array_get(pools, i));
	const json_t *networks = json_object_get(plan, "networks");
	for (size_t i = 0; i < json_array_size(networks); i++)
		print_network(json_array_get(networks, i));
	const json_t *vips = json_object_get(plan, "vips");
	for (size_t i = 0; i < json_array_size(vips); i++)
		print_vip(json_array_get(vips, i));
	const json_t *groups = json_object_get(plan, "groups");
	for (size_t i = 0; i < json_array_size(groups); i++)
		print_group(json_array_get(groups, i));
	if (json_object_get(plan, "settings") != NULL) {
		puts("settings: change");
		print_fields(json_object_get(plan, "settings"), "  ", as_it_is);
		print_lines(plan, "settings_warnings", "warning:", as_it_is);
	}
	const json_t *schema = json_object_get(plan, "schema");
	if (schema != NULL)
		printf("schema: %lld -> %lld: the site will refuse programs of earlier versions\n", number_of(schema, "from"),
		       number_of(schema, "to"));
	printf("plan: %lld to create, %lld to change, %lld to delete, %lld unchanged (version %lld)\n",
	       number_of(plan, "create"), number_of(plan, "change"), number_of(plan, "delete"),
	       number_of(plan, "unchanged"), number_of(plan, "version"));
}
