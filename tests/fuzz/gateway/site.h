// A gateway in this process and a real manager, with two tenants and a token of each role.
#pragma once

#include "manager/clients/gateway/context.h"

#define SITE_FOREIGN_WORD "kept-from-shop" // only the objects of the tenant bank have it

enum site_role { AS_OPERATOR, AS_VIEWER, AS_PLACER, AS_TENANT, AS_READER, AS_PROXY, SITE_ROLES };

extern char site_tokens[SITE_ROLES][ACCESS_SECRET_BYTES];

void site_begin(void);
void site_end(void);

// Sends the bytes on a new connection, and returns all that the gateway answers before it waits for more. It checks
// that the gateway holds nothing afterwards. The answer is the caller's, and NULL if it is empty.
struct http_body *site_send(const char *bytes, size_t n);

// Puts back the objects and tokens if anything has changed. Returns whether bank's VIP had stayed as it was.
bool site_repair(void);
