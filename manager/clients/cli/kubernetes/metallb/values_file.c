#include "manager/clients/cli/kubernetes/metallb/values_file.h"

#include "manager/clients/documents/yaml_print.h"

// Prints a value on one line. It may use JSON, which is valid YAML.
static void print_flow(const json_t *value, FILE *out)
{
	if (json_is_string(value) && yaml_is_plain_word(json_string_value(value)))
		fputs(json_string_value(value), out);
	else
		(void)json_dumpf(value, out, JSON_ENCODE_ANY | JSON_ENSURE_ASCII);
}

// The caller has indented the first line. Within an item of a list, each field stays on one line.
static void print_mapping(json_t *object, int indent, bool is_item, FILE *out)
{
	for (void *at = json_object_iter(object); at != nullptr; at = json_object_iter_next(object, at)) {
		json_auto_t *key = json_string(json_object_iter_key(at));
		json_t *value = json_object_iter_value(at);
		if (at != json_object_iter(object))
			fprintf(out, "\n%*s", indent, "");
		print_flow(key, out);
		fputc(':', out);
		if (!is_item && json_is_object(value)) {
			fprintf(out, "\n%*s", indent + 2, "");
			print_mapping(value, indent + 2, false, out);
		} else if (!is_item && json_is_object(json_array_get(value, 0))) {
			for (size_t i = 0; i < json_array_size(value); i++) {
				fprintf(out, "\n%*s- ", indent + 2, "");
				print_mapping(json_array_get(value, i), indent + 4, true, out);
			}
		} else {
			fputc(' ', out);
			print_flow(value, out);
		}
	}
	if (json_object_size(object) == 0)
		fputs("{}", out);
}

// A name in the text must not end the comment.
static void print_comment(const char *text, FILE *out)
{
	fputs("# ", out);
	for (; *text != '\0'; text++)
		fputc(*text >= ' ' && *text <= '~' ? *text : '?', out);
	fputc('\n', out);
}

void metallb_values_print(const struct metallb_values *v, FILE *out)
{
	print_comment("These values of Ananta's chart match MetalLB's configuration.", out);
	for (size_t i = 0; i < json_array_size(v->notes); i++)
		print_comment(json_string_value(json_array_get(v->notes, i)), out);
	print_mapping(v->values, 0, false, out);
	fputc('\n', out);
}
