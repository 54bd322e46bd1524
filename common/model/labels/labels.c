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

const struct label *labels_lookup(const struct label *sorted, uint32_t n, const char *key)
{
	return sorted_lookup(key, sorted, n, sizeof *sorted, compare_labels);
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

// The selector's last term has the key.
static bool take_set(const char **at, struct selector *s)
{
	struct selector_term t = s->terms[--s->n];
	t.has_value = true;
	if (!take_sign(at, "(") || take_sign(at, ")"))
		return false;
	do {
		if (s->n == LIMIT_LABELS || !take_word(at, t.label.value, sizeof t.label.value))
			return false;
		s->terms[s->n++] = t;
		t.continues_set = true;
	} while (take_sign(at, ","));
	return take_sign(at, ")");
}

static bool take_term(const char **at, struct selector *s)
{
	struct selector_term *t = &s->terms[s->n++];
	t->is_negated = take_sign(at, "!");
	if (!take_word(at, t->label.key, sizeof t->label.key) || t->label.key[0] == '\0')
		return false;
	if (t->is_negated)
		return true;
	t->is_negated = take_sign(at, "notin");
	if (t->is_negated || take_sign(at, "in"))
		return take_set(at, s);
	t->is_negated = take_sign(at, "!=");
	t->has_value = t->is_negated || take_sign(at, "==") || take_sign(at, "=");
	return !t->has_value || take_word(at, t->label.value, sizeof t->label.value);
}

int selector_parse(const char *text, struct selector *ret_selector, struct error *err)
{
	struct selector s = {};
	const char *at = text;
	bool is_valid;
	do
		is_valid = s.n < LIMIT_LABELS && take_term(&at, &s);
	while (is_valid && take_sign(&at, ","));
	if (!is_valid || *at != '\0')
		return error_set(err, ERR_INVALID,
		                 "must be 1 to %d of KEY=VALUE, KEY!=VALUE, KEY, !KEY, KEY in (A,B) and KEY notin (A,B), with "
		                 "commas between them, got \"%.200s\"",
		                 LIMIT_LABELS, text);
	*ret_selector = s;
	return 0;
}

bool selector_matches_all(const struct selector_term *terms, uint32_t n_requirements, const struct label *sorted,
                          uint32_t n)
{
	for (uint32_t i = 0; i < n_requirements;) {
		const struct selector_term *first = &terms[i];
		const struct label *found = labels_lookup(sorted, n, first->label.key);
		bool has_label = false;
		do
			has_label |= found != nullptr && (!first->has_value || strcmp(found->value, terms[i].label.value) == 0);
		while (++i < n_requirements && terms[i].continues_set);
		if (has_label == first->is_negated)
			return false;
	}
	return true;
}

bool selector_matches(const struct selector *s, const struct label *sorted, uint32_t n)
{
	return selector_matches_all(s->terms, s->n, sorted, n);
}
