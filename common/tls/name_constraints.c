#include "common/tls/name_constraints.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdint.h>
#include <string.h>

#include "common/base/list_reader.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/model/pools/addr_range.h"
#include "common/model/typed_addr.h"
#include "common/model/value_text.h"

SCOPED_PTR_DEFINE(NAME_CONSTRAINTS *, NAME_CONSTRAINTS_free)

static bool covers(const char *constraint, const char *name)
{
	struct ip_prefix outer;
	struct ip_prefix inner;
	const bool is_prefix = ip_prefix_parse(constraint, &outer, nullptr) == 0;
	if (typed_prefix_parse_any(name, &inner, nullptr) == 0)
		return is_prefix && outer.bits <= inner.bits && ip_prefix_contains(&outer, &inner.addr);
	if (is_prefix || strlen(name) < strlen(constraint))
		return false;
	const char *tail = name + strlen(name) - strlen(constraint);
	return strcasecmp(tail, constraint) == 0 && (tail == name || tail[-1] == '.');
}

bool name_constraints_allow(const char *constraints, const char *name)
{
	for (struct list_reader l = { .rest = constraints }; list_next(&l);)
		if (covers(l.item, name))
			return true;
	return constraints[0] == '\0';
}

static bool append_constraint(char *constraints, const char *item)
{
	const size_t n = strlen(constraints);
	return text_format(constraints + n, NAME_CONSTRAINTS_BYTES - n, "%s%s", n > 0 ? "," : "", item);
}

int name_constraints_extend(char constraints[NAME_CONSTRAINTS_BYTES], const char *names, struct error *err)
{
	for (struct list_reader l = { .rest = names != nullptr ? names : "" }; list_next(&l);) {
		struct ip_prefix prefix;
		const char *item = strncmp(l.item, "*.", 2) == 0 ? l.item + 2 : l.item;
		if (typed_prefix_parse_any(item, &prefix, nullptr) == 0) {
			prefix.addr = addr_range_of_prefix(&prefix).first;
			item = ip_prefix_format(&prefix, l.item);
		} else if (server_names_spell(l.item, (char[SERVER_NAMES_SPELLED_BYTES]){}, nullptr) != 0) {
			return error_set(err, ERR_INVALID, "must be addresses, prefixes or domains, got \"%.70s\"", l.item);
		}
		if (!name_constraints_allow(constraints, item) && !append_constraint(constraints, item))
			return error_set(err, ERR_INVALID, "a CA cannot hold so many names; give their prefix or domain");
	}
	return 0;
}

// A subtree of addresses has the first address, followed by the mask.
static bool set_subtree(GENERAL_SUBTREE *subtree, const char *item)
{
	struct ip_prefix prefix;
	uint8_t bytes[2 * sizeof prefix.addr.bytes];
	const bool is_prefix = ip_prefix_parse(item, &prefix, nullptr) == 0;
	ASN1_STRING *value = ASN1_STRING_type_new(is_prefix ? V_ASN1_OCTET_STRING : V_ASN1_IA5STRING);
	if (value == nullptr)
		return false;
	GENERAL_NAME_set0_value(subtree->base, is_prefix ? GEN_IPADD : GEN_DNS, value);
	if (!is_prefix)
		return ASN1_STRING_set(value, item, -1) == 1;
	const struct addr_range range = addr_range_of_prefix(&prefix);
	const int n = ip_addr_is_v4(&prefix.addr) ? 4 : 16;
	for (int i = 0; i < n; i++) {
		bytes[i] = range.first.bytes[16 - n + i];
		bytes[n + i] = (uint8_t) ~(bytes[i] ^ range.last.bytes[16 - n + i]);
	}
	return ASN1_STRING_set(value, bytes, 2 * n) == 1;
}

bool name_constraints_write(const char *constraints, X509 *x509)
{
	if (constraints[0] == '\0')
		return true;
	SCOPED_PTR(NAME_CONSTRAINTS_free) NAME_CONSTRAINTS *all = NAME_CONSTRAINTS_new();
	if (all == nullptr)
		return false;
	all->permittedSubtrees = sk_GENERAL_SUBTREE_new_null();
	for (struct list_reader l = { .rest = constraints }; list_next(&l);) {
		GENERAL_SUBTREE *subtree = GENERAL_SUBTREE_new();
		if (subtree == nullptr || !set_subtree(subtree, l.item) ||
		    sk_GENERAL_SUBTREE_push(all->permittedSubtrees, subtree) <= 0) {
			GENERAL_SUBTREE_free(subtree);
			return false;
		}
	}
	return X509_add1_ext_i2d(x509, NID_name_constraints, all, 1, X509V3_ADD_DEFAULT) == 1;
}

static bool format_subtree(const GENERAL_SUBTREE *subtree, char buf[SERVER_NAME_BYTES])
{
	int type;
	char address[INET6_ADDRSTRLEN];
	const ASN1_STRING *value = GENERAL_NAME_get0_value(subtree->base, &type);
	if (type != GEN_DNS && type != GEN_IPADD)
		return false;
	const uint8_t *bytes = ASN1_STRING_get0_data(value);
	const int n = ASN1_STRING_length(value);
	if (type == GEN_DNS)
		return text_format(buf, SERVER_NAME_BYTES, "%.*s", n, (const char *)bytes);
	if ((n != 8 && n != 32) || inet_ntop(n == 8 ? AF_INET : AF_INET6, bytes, address, sizeof address) == nullptr)
		return false;
	int bits = 0;
	for (int i = n / 2; i < n; i++)
		bits += __builtin_popcount(bytes[i]);
	return text_format(buf, SERVER_NAME_BYTES, "%s/%d", address, bits);
}

const char *name_constraints_read(const char *pem, char buf[NAME_CONSTRAINTS_BYTES])
{
	char item[SERVER_NAME_BYTES];
	BIO *in = BIO_new_mem_buf(pem, -1);
	X509 *x509 = in != nullptr ? PEM_read_bio_X509(in, nullptr, nullptr, (void *)"") : nullptr;
	SCOPED_PTR(NAME_CONSTRAINTS_free)
	NAME_CONSTRAINTS *all = x509 != nullptr ? X509_get_ext_d2i(x509, NID_name_constraints, nullptr, nullptr) : nullptr;
	X509_free(x509);
	BIO_free(in);
	ERR_clear_error();
	buf[0] = '\0';
	for (int i = 0; all != nullptr && i < sk_GENERAL_SUBTREE_num(all->permittedSubtrees); i++)
		if (format_subtree(sk_GENERAL_SUBTREE_value(all->permittedSubtrees, i), item))
			append_constraint(buf, item);
	if (strncmp(buf, NAME_CONSTRAINTS_PRIVATE, strlen(NAME_CONSTRAINTS_PRIVATE)) != 0)
		buf[0] = '\0';
	return buf;
}
