#include "common/tls/issuer_list.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/model/trust/token.h"

#define CURRENT_PREFIX "# ananta-issuer "
#define OUTGOING_PREFIX "# ananta-outgoing "
#define NO_FINGERPRINT "-"
#define FROM_MAX_S (1ull << 48)

// The holder of an issuer's key can make a further issuer below it, with any date. So the date counts only directly
// below a CA.
static bool covers(const struct named_issuer *named, const struct chain_summary *chain)
{
	if (named->fingerprint[0] == '\0' || chain->n_intermediates == 0)
		return true;
	if (strcmp(named->fingerprint, chain->signer.fingerprint) == 0)
		return true;
	return chain->n_intermediates == 1 && chain->signer.from_s > named->from_s;
}

enum issuer_status issuer_list_evaluate(const struct issuer_list *list, const struct chain_summary *chain)
{
	const bool has_outgoing_ca = list->outgoing_ca[0] != '\0' && strcmp(list->outgoing_ca, chain->root) == 0;
	if (covers(&list->current, chain) && !has_outgoing_ca)
		return ISSUER_ACCEPTED;
	return list->is_replacing && covers(&list->outgoing, chain) ? ISSUER_OUTGOING : ISSUER_RETIRED;
}

uint64_t issuer_list_generation(const struct issuer_list *list)
{
	return 2 * list->current.from_s + !list->is_replacing;
}

int issuer_list_begin(struct issuer_list *list, const struct named_issuer *next, const char *outgoing_ca,
                      uint64_t n_departed, struct error *err)
{
	if (next->from_s <= list->current.from_s)
		return error_set(err, ERR_INVALID, "the new issuer must be valid from a later time than the present one");
	if (!list->is_replacing)
		list->outgoing = list->current;
	if (list->outgoing_ca[0] == '\0')
		text_copy(list->outgoing_ca, sizeof list->outgoing_ca, outgoing_ca);
	list->current = *next;
	list->n_departed = n_departed;
	list->is_replacing = true;
	return 0;
}

void issuer_list_finish(struct issuer_list *list)
{
	*list = (struct issuer_list){ .current = list->current, .n_departed = list->n_departed };
}

// ---- text ----

// Returns what follows the prefix, or NULL if no line begins with it.
static const char *find_line(const char *text, const char *prefix)
{
	for (const char *at = text; at != nullptr && (at = strstr(at, prefix)) != nullptr; at++)
		if (at == text || at[-1] == '\n')
			return at + strlen(prefix);
	return nullptr;
}

static bool read_word(const char **at, char word[FINGERPRINT_BYTES])
{
	const size_t n = strcspn(*at, " \r\n");
	if (n == 0 || n >= FINGERPRINT_BYTES)
		return false;
	memset(word, 0, FINGERPRINT_BYTES);
	memcpy(word, *at, n);
	*at += n + ((*at)[n] == ' ');
	return true;
}

static bool read_number(const char **at, uint64_t *ret_number)
{
	char word[FINGERPRINT_BYTES];
	return read_word(at, word) && text_parse_u64(word, 0, FROM_MAX_S, ret_number);
}

static bool read_fingerprint(const char **at, char fingerprint[FINGERPRINT_BYTES])
{
	if (!read_word(at, fingerprint))
		return false;
	if (strcmp(fingerprint, NO_FINGERPRINT) != 0)
		return token_is_hex(fingerprint, FINGERPRINT_BYTES);
	fingerprint[0] = '\0';
	return true;
}

static bool read_issuer(const char **at, struct named_issuer *issuer)
{
	return read_fingerprint(at, issuer->fingerprint) && read_number(at, &issuer->from_s);
}

int issuer_list_parse(const char *text, struct issuer_list *ret_list, struct error *err)
{
	const char *current = find_line(text, CURRENT_PREFIX);
	const char *outgoing = find_line(text, OUTGOING_PREFIX);
	struct issuer_list list = { .is_replacing = outgoing != nullptr };
	bool is_valid = outgoing == nullptr;
	if (current != nullptr)
		is_valid = read_issuer(&current, &list.current) && read_number(&current, &list.n_departed) &&
		           list.current.fingerprint[0] != '\0' && list.current.from_s != 0;
	if (is_valid && outgoing != nullptr)
		is_valid = read_issuer(&outgoing, &list.outgoing) && read_fingerprint(&outgoing, list.outgoing_ca);
	if (!is_valid)
		return error_set(err, ERR_INVALID,
		                 "ca.crt: the lines that name the issuers are damaged; copy the file from a manager");
	*ret_list = list;
	return 0;
}

static const char *spell(const char *fingerprint)
{
	return fingerprint[0] != '\0' ? fingerprint : NO_FINGERPRINT;
}

char *issuer_list_format(const struct issuer_list *list, const char *certificates)
{
	const size_t size = ISSUER_LIST_TEXT_BYTES + strlen(certificates);
	char *text = memory_array(size, 1);
	if (text == nullptr)
		return nullptr;
	if (list->current.fingerprint[0] != '\0')
		text_format(text, size, CURRENT_PREFIX "%s %llu %llu\n", list->current.fingerprint,
		            (unsigned long long)list->current.from_s, (unsigned long long)list->n_departed);
	if (list->is_replacing)
		text_format(text + strlen(text), size - strlen(text), OUTGOING_PREFIX "%s %llu %s\n",
		            spell(list->outgoing.fingerprint), (unsigned long long)list->outgoing.from_s,
		            spell(list->outgoing_ca));
	memcpy(text + strlen(text), certificates, strlen(certificates) + 1);
	return text;
}
