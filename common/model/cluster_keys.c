#include "common/model/cluster_keys.h"

#include <string.h>

#include "common/base/bytes.h"
#include "common/base/siphash.h"
#include "common/model/fields.h"

static uint16_t id_after(uint16_t id)
{
	return id == UINT16_MAX ? 1 : (uint16_t)(id + 1);
}

static struct cluster_key make_key(uint16_t id, const struct cluster_key *fresh)
{
	struct cluster_key key = *fresh;
	key.id = id;
	return key;
}

static bool has_next(const struct cluster_keys *k)
{
	return k->other.id == id_after(k->signing.id);
}

struct cluster_keys cluster_keys_begin(const struct cluster_key fresh[2])
{
	return (struct cluster_keys){ .signing = make_key(1, &fresh[0]), .other = make_key(2, &fresh[1]) };
}

struct cluster_keys cluster_keys_step(const struct cluster_keys *k, const struct cluster_key *fresh)
{
	struct cluster_keys next = *k;
	if (has_next(k)) {
		next.signing = k->other;
		next.other = k->signing;
	} else {
		next.other = make_key(id_after(k->signing.id), fresh);
	}
	next.n_hasty = k->n_hasty > 0 ? k->n_hasty - 1 : 0;
	return next;
}

// Until both valid keys are new: with a next one that is turn, renew, turn, renew; else the first turn was made already.
struct cluster_keys cluster_keys_hurry(const struct cluster_keys *k)
{
	struct cluster_keys hasty = *k;
	hasty.n_hasty = has_next(k) ? 4 : 3;
	return hasty;
}

bool cluster_keys_are_due(const struct cluster_keys *k, uint32_t rotate_s, uint64_t now_ms)
{
	if (k->n_hasty > 0)
		return true;
	return rotate_s != 0 && now_ms >= k->since_ms + rotate_s * 500ULL;
}

bool cluster_keys_equal(const struct cluster_keys *a, const struct cluster_keys *b)
{
	return fields_equal(&keys_record, a, b);
}

uint64_t cluster_keys_host_id(const char *host)
{
	[[gnu::nonstring]] static const uint8_t no_secret[SIPHASH_KEY_BYTES] = "ananta host name";
	return siphash24(no_secret, host, strlen(host)) | 1;
}

struct cluster_key cluster_key_for_host(const struct cluster_key *key, uint64_t host_id)
{
	struct cluster_key of_host = *key;
	for (uint64_t half = 0; key->node.is_set && half < 2; half++) {
		const uint64_t input[2] = { host_id, half };
		store64(of_host.node.bytes + 8 * half, siphash24(key->node.bytes, input, sizeof input));
	}
	return of_host;
}
