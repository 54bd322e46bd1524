// The rows of access.h.
#include "common/model/field_rows.h"
#include "common/wire/access.h"
#include "common/wire/records.h"

static const struct field bearer_fields[] = {
	{ .type = FIELD_TEXT, AT(bearer, secret) },
	{ .type = FIELD_ADDR, AT(bearer, client) },
};
const struct record bearer_record = { "a bearer", RECORD(bearer_fields) };

static const struct field request_fields[] = {
	{ NUMBER(access_request, step), .most = ACCESS_ROTATE, .is_closed = true },
	{ .type = FIELD_TEXT, AT(access_request, id) },
	{ .type = FIELD_TEXT, AT(access_request, secret) },
	{ NUMBER(access_request, kind), .most = ACCESS_CODE, .is_closed = true },
	{ .type = FIELD_TEXT, AT(access_request, name) },
	{ NUMBER(access_request, role), .most = IDENTITY_ROLES - 1, .is_closed = true },
	{ .type = FIELD_TEXT, AT(access_request, tenant) },
	{ NUMBER(access_request, ttl_s) },
	{ NUMBER(access_request, overlap_s) },
	{ NUMBER(access_request, limit) },
	{ .type = FIELD_FLAG, AT(access_request, is_dry_run) },
	{ .type = FIELD_TEXT, AT(access_request, person) },
};
const struct record access_request_record = { "a request about access", RECORD(request_fields) };

static const struct field reply_fields[] = {
	{ LIST(FIELD_LIST, access_reply, tokens), .most = ACCESS_PER_REPLY, .is_closed = true,
	  .record = &access_token_record },
	{ .type = FIELD_TEXT, AT(access_reply, next) },
	{ LIST(FIELD_LIST, access_reply, gateways), .most = LIMIT_GATEWAYS, .record = &http_gateway_record },
	{ LIST(FIELD_LIST, access_reply, tenants), .most = LIMIT_GRANT_TENANTS, .record = &grant_tenant_record },
	{ NUMBER(access_reply, verbs) },
	{ .type = FIELD_TEXT, AT(access_reply, sight) },
};
const struct record access_reply_record = { "an answer about access", RECORD(reply_fields) };
