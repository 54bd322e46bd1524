#include "manager/clients/kubernetes/decode/option_value.h"

#include <strings.h>

#include "common/base/quantity.h"
#include "common/model/limits.h"
#include "manager/clients/kubernetes/core/objects/objects.h"

static const struct field_word flags[] = { { "true", true }, { "false", false }, { nullptr, 0 } };
static const struct field_word negated_flags[] = { { "true", false }, { "false", true }, { nullptr, 0 } };
static const struct field_word ip_modes[] = { { "VIP", false }, { "Proxy", true }, { nullptr, 0 } };
static const struct field_word deliveries[] = { { "default", KUBE_DELIVERY_DEFAULT },
	                                            { "VIP", KUBE_DELIVERY_VIP },
	                                            { "NodePort", KUBE_DELIVERY_NODE_PORT },
	                                            { nullptr, 0 } };

const struct field_word *kube_option_words(const struct kube_option_row *row)
{
	static const struct field_word *const own[KUBE_OPTION_FIELDS] = {
		[KUBE_OPTION_IP_MODE] = ip_modes, [KUBE_OPTION_EGRESS] = flags, [KUBE_OPTION_DELIVERY] = deliveries
	};
	if (row->option < KUBE_OPTION_FIELDS)
		return own[row->option];
	if (row->field->type == FIELD_FLAG)
		return flags;
	return row->field->type == FIELD_NOT ? negated_flags : row->field->words;
}

static int parse_word(const struct field_word *words, const char *text, uint64_t *ret_number, struct error *err)
{
	char expected[FIELD_WORDS_BYTES] = "";
	for (const struct field_word *w = words; w->text != nullptr; w++) {
		if (strcasecmp(text, w->text) == 0) {
			*ret_number = w->value;
			return 0;
		}
		const size_t n = strlen(expected);
		const char *separator = w[1].text != nullptr ? ", " : " or ";
		text_format(expected + n, sizeof expected - n, "%s%s", n > 0 ? separator : "", w->text);
	}
	return error_set(err, ERR_INVALID, "must be %s, but is \"%.100s\"", expected, text);
}

// An empty name is valid, and cancels a default.
static int check_name(const struct kube_option_row *row, const char *text, struct error *err)
{
	if (text[0] == '\0')
		return 0;
	if (row->naming == KUBE_NAMES_NODE) {
		if (strlen(text) < KUBE_NAME_BYTES && text[strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789.-")] == '\0')
			return 0;
		return error_set(err, ERR_INVALID, "must be the name of a Node, but is \"%.100s\"", text);
	}
	const size_t most = row->naming == KUBE_NAMES_GROUP ? KUBE_SYNC_GROUP_MAX : NAME_BYTES - 1;
	if (text_is_name(text) && strlen(text) <= most)
		return 0;
	return error_set(err, ERR_INVALID,
	                 "must be up to %zu of A-Z a-z 0-9 . _ -, beginning with a letter or digit, but is \"%.100s\"",
	                 most, text);
}

// A key names no unit, so a bare duration is always in seconds.
static enum unit unit_of(const struct field *f)
{
	const enum unit unit = quantity_unit_of(f->name);
	return unit == UNIT_MS ? UNIT_TIMEOUT_MS : unit;
}

int kube_option_parse(const struct kube_option_row *row, const char *text, uint64_t *ret_number, struct error *err)
{
	const struct field *f = row->field;
	const struct field_word *words = kube_option_words(row);
	if (words != nullptr)
		return parse_word(words, text, ret_number, err);
	if (f == nullptr) // max-nodes
		return quantity_parse(text, UNIT_COUNT, 1, LIMIT_DIPS_PER_ENDPOINT, ret_number, err);
	if (kube_option_has_text(row))
		return check_name(row, text, err);
	return quantity_parse(text, unit_of(f), row->takes_zero ? 0 : f->least, f->most, ret_number, err);
}
