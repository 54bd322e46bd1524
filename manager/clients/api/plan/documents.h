// The operations that all documents share: an edit by paths, the history, and a rollback. One row describes a kind of
// documents to them, and the row of an operation names that kind.
#pragma once

#include "manager/clients/api/plan/edit.h"
#include "manager/clients/api/plan/versions.h"
#include "manager/clients/documents/document_edit.h"

struct document_place {
	struct object_key key;
	char name[2 * NAME_BYTES]; // as commands take it
};

struct document_kind {
	enum object_kind kind;
	// Finds the object that the arguments of the path name. It need not exist.
	int (*locate)(struct api_call *call, const json_t *args, struct document_place *ret_place);
	edit_fn *show; // returns the present document and sets its ETag
	edit_fn *put; // takes the argument "document"
	json_t *(*make)(struct api_call *call, const void *object); // returns a stored object's document, or NULL
	json_t *(*make_item)(const char *field, const json_t *items, const char *text, struct error *err); // may be NULL
	json_t *(*make_removal)(const char *field); // as in struct document_editor; may be NULL
};

// Changes a document. call->state is as the kind's `show` has left it.
typedef int document_edit_fn(struct api_call *call, const json_t *args, json_t *document, json_t *warnings);

// Reads, edits and stores a document of the kind call->documents. It starts again if another writer comes in between.
int documents_edit(struct api_call *call, json_t *args, document_edit_fn *edit, json_t **ret_result);
// Edits a document by the argument "assignments" (document_edit.h).
int documents_assign(struct api_call *call, json_t *args, json_t **ret_result);
int documents_list_versions(struct api_call *call, json_t *args, json_t **ret_result);
int documents_show_version(struct api_call *call, json_t *args, json_t **ret_result);
int documents_roll_back(struct api_call *call, json_t *args, json_t **ret_result);

// The rows of these operations. `a` is the noun with its article, `name` begins the names of its shapes, and the
// further arguments are those of its path.
// clang-format off
#define DOCUMENT_ASSIGN(noun, a, name, path, row, ...) \
	{ noun ".assign", "POST", path "/assignments", "Change single values of " a, \
	  "All other values stay. A path is written like `endpoints[http].probe.port` or `labels.env`.", \
	  ARGUMENTS(__VA_ARGS__, \
	            ARG("assignments", ARG_JSON, IN_BODY, "Each is PATH=VALUE, PATH=-, PATH+=ITEM or PATH-=ITEM.", \
	                .is_required = true, .shape = "[string]"), \
	            ARGS_CHANGE), \
	  name "Change", .has_etag = true, .documents = &(row), .run = documents_assign }
#define DOCUMENT_HISTORY(noun, a, name, path, row, ...) \
	{ noun ".versions", "GET", path "/versions", "List " a "'s versions, newest first", nullptr, \
	  ARGUMENTS(__VA_ARGS__, ARG("changes", ARG_FLAG, IN_QUERY, "Add what each version has changed."), ARGS_PAGE), \
	  "Page<Version>", .is_shared = true, .documents = &(row), .run = documents_list_versions }, \
	{ noun ".version", "GET", path "/versions/{version}", "Show " a " as it was at a version", nullptr, \
	  ARGUMENTS(__VA_ARGS__, ARG_VERSION), name "Document", .is_shared = true, .documents = &(row), \
	  .run = documents_show_version }
#define DOCUMENT_ROLLBACK(noun, a, name, path, row, ...) \
	{ noun ".rollback", "POST", path "/rollback", "Restore an earlier version of " a, nullptr, \
	  ARGUMENTS(__VA_ARGS__, ARG_ROLLBACK_TO, ARGS_CHANGE), name "Change", .has_etag = true, .documents = &(row), \
	  .run = documents_roll_back }
// clang-format on
