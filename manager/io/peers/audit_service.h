// Writes and serves the audit record.
#pragma once

#include "manager/audit/audit.h"
#include "manager/io/service.h"

void audit_service_on_command(const struct authored_command *done, void *user); // of a machine
void audit_service_note(struct server *s, enum audit_series_kind series, const char *who, const char *from,
                        const char *what, const char *object, const char *text);

// False: there are too many, and it is only counted.
bool audit_service_refusal(struct server *s, const char *who, const char *from, const char *object,
                           const struct error *err);
void audit_service_peer_refusal(const struct peer *p, const char *object, const struct error *err);
void audit_service_on_request(struct peer *p, uint64_t request_id, const struct audit_page *request);

extern const struct service audit_service_hooks;
