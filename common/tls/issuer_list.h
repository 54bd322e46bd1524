// The issuers that a cluster accepts below its CAs. The list is part of ca.crt, as comments, so it goes wherever that
// file goes, and other software ignores it:
//
//   # ananta-issuer FINGERPRINT FROM_S DEPARTED
//   # ananta-outgoing FINGERPRINT FROM_S CA        only during a replacement; "-" stands for no fingerprint
//
//   no list --begin--> replacing --finish--> settled --begin--> replacing ...
//
// Without a list every issuer is accepted. With one, the named issuer is, and so is any that a CA has made later:
// only the CA's key can make those, and a restored site or an expiring issuer needs one.
// Pure. Fuzz target: tests/fuzz/issuer_list.
#pragma once

#include "common/model/trust/revocation.h"

#define ISSUER_LIST_TEXT_BYTES 320
#define ISSUER_LIST_NO_GENERATION 1 // without a list. In a message, 0 means that the program knows no lists

struct named_issuer {
	char fingerprint[FINGERPRINT_BYTES]; // "": every issuer
	uint64_t from_s;
};

struct issuer_list {
	struct named_issuer current;
	uint64_t n_departed; // managers that had left the cluster when `current` was made, and so never had its key
	bool is_replacing;
	struct named_issuer outgoing;
	char outgoing_ca[FINGERPRINT_BYTES]; // "": the CA stays
};

// What stands behind a certificate that has passed the usual verification.
struct chain_summary {
	char root[FINGERPRINT_BYTES];
	struct named_issuer signer;
	uint32_t n_intermediates;
};

enum issuer_status { ISSUER_ACCEPTED, ISSUER_OUTGOING, ISSUER_RETIRED };

enum issuer_status issuer_list_evaluate(const struct issuer_list *list, const struct chain_summary *chain);

// Returns a number that rises with each step of a replacement, so a program can tell which of two lists is newer.
uint64_t issuer_list_generation(const struct issuer_list *list);

// Begins to replace the current issuer with `next`. An unfinished replacement keeps its outgoing issuer and CA.
// `outgoing_ca` may be "". Returns ERR_INVALID if `next` is not newer than the current issuer.
NODISCARD int issuer_list_begin(struct issuer_list *list, const struct named_issuer *next, const char *outgoing_ca,
                                uint64_t n_departed, struct error *err);
void issuer_list_finish(struct issuer_list *list);

// Reads the list from the text of a ca.crt, which may be NULL. Returns ERR_INVALID if the list's lines are damaged.
NODISCARD int issuer_list_parse(const char *text, struct issuer_list *ret_list, struct error *err);

// Returns the list's lines followed by `certificates`, or NULL if out of memory. The caller frees the result with
// memory_free.
char *issuer_list_format(const struct issuer_list *list, const char *certificates);
