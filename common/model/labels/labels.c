#include "common/model/labels/labels.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/sorted.h"
#include "common/base/text.h"

#define ALPHANUMERICS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

static size_t word_length(const char *text)
{
	return strspn(text, ALPHANUMERICS) > 0 ? strspn(text, ALPHANUMERICS "._-/") : 0;
}

bool label_is_word(const char *text)
{
	return text[0] != '\0' && text[word_length(text)] == '\0';
}

static int compare_labels(const void *a, const void *b)
{
	return strcmp(a, b); // a label begins with its key
}

int labels_validate(struct label *labels, uint32_t n, struct error *err)
{
	if (n > 1)
		qsort(labels, n, sizeof *labels, compare_labels);
	for (uint32_t i = 0; i < n; i++) {
		const struct label *l = &labels[i];
		if (!label_is_word(l->key))
			return error_set(err, ERR_INVALID, "labels: a key " LABEL_WORD_RULE ", got \"%s\"", l->key);
		if (l->value[0] != '\0' && !label_is_word(l->value))
			return error_set(err, ERR_INVALID, "labels.%s: " LABEL_WORD_RULE ", got \"%s\"", l->key, l->value);
		if (i > 0 && strcmp(labels[i - 1].key, l->key) == 0)
			return error_set(err, ERR_INVALID, "labels.%s: is given twice", l->key);
	}
	return 0;
}

static bool take_sign(const char **at, const char *sign)
{
	*at += strspn(*at, " ");
	if (strncmp(*at, sign, strlen(sign)) != 0)
		return false;
	*at += strlen(sign);
	return true;
}

// False: it is too long.
static bool take_word(const char **at, char *buf, size_t size)
{
	const char *word = *at + strspn(*at, " ");
	*at = word + word_length(word);
	return text_format(buf, size, "%.*s", (int)(*at - word), word);
}

static bool take_term(const char **at, struct selector_term *t)
{
	t->is_negated = take_sign(at, "!");
	if (!take_word(at, t->label.key, sizeof t->label.key) || t->label.key[0] == '\0')
		return false;
	if (t->is_negated)
		return true;
	t->is_negated = take_sign(at, "!=");
	t->has_value = t->is_negated || take_sign(at, "==") || take_sign(at, "=");
	return !t->has_value || take_word(at, t->label.value, sizeof t->label.value);
}

int selector_parse(const char *text, struct selector *ret_selector, struct error *err)
{
	struct selector s = { 0 };
	const char *at = text;
	bool is_valid;
	do
		is_valid = s.n < LIMIT_LABELS && take_term(&at, &s.terms[s.n++]);
	while (is_valid && take_sign(&at, ","));
	if (!is_valid || *at != '\0')
		return error_set(
			err, ERR_INVALID,
			"must be 1 to %d of KEY=VALUE, KEY!=VALUE, KEY and !KEY, with commas between them, got \"%.200s\"",
			LIMIT_LABELS, text);
	*ret_selector = s;
	return 0;
}

bool selector_matches(const struct selector *s, const struct label *sorted, uint32_t n)
{
	for (uint32_t i = 0; i < s->n; i++) {
		const struct selector_term *t = &s->terms[i];
		const struct label *found = sorted_lookup(&t->label, sorted, n, sizeof *sorted, compare_labels);
		if ((found != NULL && (!t->has_value || strcmp(found->value, t->label.value) == 0)) == t->is_negated)
			return false;
	}
	return true;
}
