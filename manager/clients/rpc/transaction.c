#include "manager/clients/rpc/transaction.h"

#include <uv.h>

#include "common/base/check.h"
#include "common/wire/changes.h"

#define PART_BYTES (MESSAGE_MAX_BYTES - 4096) // what is left for changes beside the envelope and the terms
#define EXPECT_BYTES 32
#define ID_BYTES 18
#define MS_PER_CHANGE 1 // that a busy manager may need, and in which it sends no ping

// How many of the changes from i on fit into a part: at least one.
static uint32_t count_part(const struct change_list *changes, uint32_t i, const struct command_terms *terms)
{
	uint32_t n = 0;
	size_t n_bytes = (size_t)terms->expects.n * EXPECT_BYTES +
	                 (size_t)(terms->reads.n_ids + terms->reads.n_free_names) * ID_BYTES +
	                 terms->reads.n_selector * sizeof *terms->reads.selector;
	for (; i + n < changes->n; n++) {
		n_bytes += change_encoded_bytes(&changes->items[i + n]);
		if (n > 0 && n_bytes > PART_BYTES)
			break;
	}
	return n;
}

bool transaction_needs_parts(const struct change_list *changes, const struct command_terms *terms)
{
	return count_part(changes, 0, terms) < changes->n;
}

// Sends the n changes from the first on. A refusal counts them as changes of the whole transaction.
static int submit_part(struct client *c, const struct change_list *changes, uint32_t first, uint32_t n,
                       const struct command_terms *terms, uint64_t *ret_version, bool *ret_is_unchanged,
                       struct error *err)
{
	const struct change_list part = { .n = n, .capacity = n, .items = changes->items + first };
	const int code = client_submit(c, &part, terms, ret_version, ret_is_unchanged, err);
	if (code != 0 && err->n_changes == n)
		return error_set_change(err, first + err->change_idx, changes->n);
	return code;
}

int transaction_submit(struct client *c, const struct change_list *changes, const struct command_terms *whole,
                       uint64_t *ret_version, bool *ret_is_unchanged, struct error *err)
{
	client_allow_delay(c, changes->n * MS_PER_CHANGE);
	struct command_terms terms = *whole;
	uint32_t n = count_part(changes, 0, whole);
	if (n < changes->n) {
		terms.since_version = 0; // that is the commit's
		terms.reads = (struct read_set){ 0 };
		while (terms.stage.id == 0)
			CHECK(uv_random(NULL, NULL, &terms.stage.id, sizeof terms.stage.id, 0, NULL) == 0);
	}
	uint32_t i = 0;
	for (; i + n < changes->n; terms.stage.part++) {
		int code = submit_part(c, changes, i, n, &terms, ret_version, ret_is_unchanged, err);
		if (code != 0)
			return code;
		i += n;
		n = count_part(changes, i, whole);
	}
	terms.since_version = whole->since_version;
	terms.reads = whole->reads;
	terms.stage.is_commit = terms.stage.id != 0;
	return submit_part(c, changes, i, n, &terms, ret_version, ret_is_unchanged, err);
}

const struct change *transaction_find_refused(const struct change_list *changes, const struct error *err)
{
	if (changes->n > 1 && err->n_changes == changes->n)
		return &changes->items[err->change_idx];
	return changes->n == 1 && err->field[0] != '\0' && err->code != ERR_VERSION ? changes->items : NULL;
}
