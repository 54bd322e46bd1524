#include "manager/clients/kubernetes/identity/record.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/tls/base64.h"

static json_t *decode_keys(const json_t *secret, const char *const *keys, size_t n)
{
	json_t *record = json_object();
	for (size_t i = 0; i < n; i++) {
		const char *encoded = kube_record_text(json_object_get(secret, "data"), keys[i]);
		const size_t size = strlen(encoded) + 1;
		SCOPED_MEMORY char *text = memory_array(size, 1);
		if (text != nullptr && text_copy(text, size, encoded) && base64_decode(text) && text[0] != '\0')
			json_object_set_new(record, keys[i], json_string(text));
	}
	return record;
}

json_t *kube_record_decode(const json_t *secret)
{
	static const char *const keys[] = { KUBE_RECORD_AUTHORITIES, KUBE_RECORD_CERTIFICATE, KUBE_RECORD_KEY,
		                                KUBE_RECORD_MANAGERS };
	return decode_keys(secret, keys, countof(keys));
}

bool kube_record_read_token(const json_t *secret, struct token_text *token, struct kube_managers *managers)
{
	static const char *const keys[] = { KUBE_SECRET_CONTROLLER_TOKEN, KUBE_IDENTITY_TOKEN_MANAGERS };
	json_auto_t *texts = decode_keys(secret, keys, countof(keys));
	struct token_text parsed;
	struct kube_managers listed = {};
	const bool has_token = token_text_parse(kube_record_text(texts, keys[0]), &parsed, &(struct error){}) == 0 &&
	                       kube_managers_parse(kube_record_text(texts, keys[1]), &listed, nullptr) == 0;
	if (has_token) {
		*token = parsed;
		*managers = listed;
	}
	return has_token;
}

const char *kube_record_text(const json_t *record, const char *key)
{
	const char *text = json_string_value(json_object_get(record, key));
	return text != nullptr ? text : "";
}

void kube_record_update(json_t *record, const struct join_reply *reply, const char *key)
{
	struct kube_managers managers = {};
	for (uint32_t i = 0; i < reply->n_managers; i++)
		kube_managers_add(&managers, reply->managers[i].api);
	json_object_update_new(record, json_pack("{s:s, s:s*, s:s*, s:s*}", KUBE_RECORD_MANAGERS,
	                                         KUBE_MANAGERS_TEXT(&managers), KUBE_RECORD_AUTHORITIES, reply->authorities,
	                                         KUBE_RECORD_CERTIFICATE, reply->tenant_chain, KUBE_RECORD_KEY,
	                                         reply->tenant_chain != nullptr ? key : nullptr));
}

int kube_record_open(const json_t *record, const char *tenant, struct credentials **ret_credentials, struct error *err)
{
	char owner[CERTIFICATE_OWNER_BYTES];
	struct certificate c;
	const struct credentials_pem pem = { kube_record_text(record, KUBE_RECORD_AUTHORITIES),
		                                 kube_record_text(record, KUBE_RECORD_CERTIFICATE),
		                                 kube_record_text(record, KUBE_RECORD_KEY) };
	if (certificate_parse(pem.certificate, &c, nullptr) != 0)
		return error_set(err, ERR_INVALID, "the controller has no certificate");
	if (c.identity.role != IDENTITY_TENANT || strcmp(c.identity.name, tenant) != 0)
		return error_set(err, ERR_INVALID, "the certificate is that of %s, but the cluster is \"%s\"",
		                 certificate_format_owner(&c, owner), tenant);
	return credentials_create(&pem, ret_credentials, err);
}
