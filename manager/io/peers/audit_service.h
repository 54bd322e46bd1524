// Writes and serves the audit record and the archive.
#pragma once

#include "manager/audit/audit.h"
#include "manager/io/service.h"

// Writes an applied command to the audit record. It is a callback of the state machine, and `user` is the server.
void audit_service_on_command(const struct authored_command *done, void *user);
// Archives the events and ports of the entry that has just been applied. `result` may be NULL (archive_feed.h).
void audit_service_on_entry(struct server *s, const struct apply_result *result);
// Tells the archive that a snapshot or a backup has replaced the state.
void audit_service_on_restored(struct server *s);
struct archive *audit_service_archive(const struct server *s);
// Notes that the archive is complete up to the present state.
void audit_service_checkpoint(struct server *s);
// Adds one line with the present time to a series of the audit record.
void audit_service_note(struct server *s, enum audit_series_kind series, const char *who, const char *from,
                        const char *what, const char *object, const char *text);
// Adds a peer's request to the audit record, with its caller.
void audit_service_peer_note(const struct peer *p, const char *what, const char *object, const char *text);

// Adds a refusal to the audit record. Returns false if there are too many refusals, so that this one is only counted.
bool audit_service_refusal(struct server *s, const char *who, const char *from, const char *object,
                           const struct error *err);
// Adds the refusal of a peer's request to the audit record, with its caller, unless there are too many refusals.
void audit_service_peer_refusal(const struct peer *p, const char *object, const struct error *err);
// Handles a request for a page of the audit record.
void audit_service_on_request(struct peer *p, uint64_t request_id, const struct audit_page *request);
// Handles a request for a page of the archive.
void audit_service_on_archive_request(struct peer *p, uint64_t request_id, const struct audit_page *request);

extern const struct service audit_service_hooks;
