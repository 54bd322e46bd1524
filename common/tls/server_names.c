#include "common/tls/server_names.h"

#include <arpa/inet.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "common/base/list_reader.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/model/ip_addr.h"
#include "common/model/typed_addr.h"
#include "common/model/typed_port.h"

#define DIGITS "0123456789"
#define LABEL_CHARACTERS DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_"

enum { LABEL_MAX = 63 };

SCOPED_PTR_DEFINE(GENERAL_NAMES *, GENERAL_NAMES_free)

// A last label of digits marks a mistyped address.
static bool is_dns_name(const char *name)
{
	for (const char *label = strncmp(name, "*.", 2) == 0 ? name + 2 : name;;) {
		const size_t n = strspn(label, LABEL_CHARACTERS);
		if (n == 0 || n > LABEL_MAX || label[0] == '-' || label[n - 1] == '-')
			return false;
		if (label[n] != '.')
			return label[n] == '\0' && strspn(label, DIGITS) < n;
		label += n + 1;
	}
}

static int refuse_count(struct error *err)
{
	return error_set(err, ERR_LIMIT, "a certificate takes at most %d addresses and names", LIMIT_SERVER_NAMES);
}

int server_names_spell(const char *names, char buf[SERVER_NAMES_SPELLED_BYTES], struct error *err)
{
	buf[0] = '\0';
	if (list_check_complete(names, err) != 0)
		return ERR_INVALID;
	for (struct list_reader l = { .rest = names }; list_next(&l);) {
		struct ip_addr addr;
		if (l.n_items > LIMIT_SERVER_NAMES)
			return refuse_count(err);
		const bool is_address = typed_addr_parse(l.item, &addr, nullptr) == 0;
		if (is_address)
			ip_addr_format(&addr, l.item);
		const bool is_any = l.item[strspn(l.item, "0.:")] == '\0';
		if (is_any || strlen(l.item) >= SERVER_NAME_BYTES || (!is_address && !is_dns_name(l.item)))
			return error_set(err, ERR_INVALID,
			                 "must be a machine's addresses or DNS names, with commas and without ports, got \"%.70s\"",
			                 l.item);
		text_format(buf + strlen(buf), SERVER_NAMES_SPELLED_BYTES - strlen(buf), ",%s:%s", is_address ? "IP" : "DNS",
		            l.item);
	}
	return 0;
}

const char *server_names_of_url(const char *url, char buf[SERVER_NAME_BYTES])
{
	struct typed_host host = {};
	if (typed_host_parse(url, &host, nullptr) == 0 && host.has_addr)
		ip_addr_format(&host.addr, host.name);
	if (server_names_spell(host.name, (char[SERVER_NAMES_SPELLED_BYTES]){}, nullptr) != 0 ||
	    !text_copy(buf, SERVER_NAME_BYTES, host.name))
		buf[0] = '\0';
	return buf;
}

static bool format_name(int type, const ASN1_STRING *value, char *buf)
{
	const char *bytes = (const char *)ASN1_STRING_get0_data(value);
	const int n = ASN1_STRING_length(value);
	if (type == GEN_IPADD)
		return (n == 4 || n == 16) && inet_ntop(n == 4 ? AF_INET : AF_INET6, bytes, buf, SERVER_NAME_BYTES) != nullptr;
	return text_format(buf, SERVER_NAME_BYTES, "%.*s", n, bytes) && strlen(buf) == (size_t)n && is_dns_name(buf);
}

int server_names_read(const X509 *x509, char buf[SERVER_NAMES_BYTES], struct error *err)
{
	SCOPED_PTR(GENERAL_NAMES_free) GENERAL_NAMES *all = X509_get_ext_d2i(x509, NID_subject_alt_name, nullptr, nullptr);
	uint32_t n = 0;
	buf[0] = '\0';
	for (int i = 0; i < sk_GENERAL_NAME_num(all); i++) {
		char name[SERVER_NAME_BYTES];
		int type;
		const ASN1_STRING *value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(all, i), &type);
		if (type != GEN_IPADD && type != GEN_DNS)
			continue;
		if (++n > LIMIT_SERVER_NAMES)
			return refuse_count(err);
		if (!format_name(type, value, name))
			return error_set(err, ERR_INVALID, "the certificate has a malformed address or DNS name");
		text_format(buf + strlen(buf), SERVER_NAMES_BYTES - strlen(buf), "%s%s", n > 1 ? "," : "", name);
	}
	return 0;
}
