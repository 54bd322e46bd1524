#include "manager/clients/api/facts/host_reach.h"

#include "common/io/os/utc_text.h"
#include "manager/clients/rpc/client.h"
#include "manager/clients/documents/json_values.h"
#include "common/io/os/utc.h"
#include "common/model/stored_causes.h"
#include "manager/clients/api/facts/dip_health.h"
#include "manager/core/joining/dormant.h"

static const struct store_mark *find_gone(const struct store *state, const struct node_status *host)
{
	struct object_key key = object_key_of_name(OBJECT_HOST_GONE, host->name);
	return store_lookup_mark(state, &key);
}

const char *host_reach_word(const struct store *state, const struct node_status *host)
{
	const struct store_mark *gone = find_gone(state, host);
	if (store_mark_is_awaited(gone))
		return "never-connected";
	if (host_is_dormant(state, host->name))
		return "dormant";
	if (gone != nullptr && gone->info.family != 0)
		return gone->info.family == 4 ? "ipv4-unreached" : "ipv6-unreached";
	if (gone != nullptr && gone->info.silence >= HOST_DEAD)
		return "dead";
	if (gone != nullptr && gone->info.silence == HOST_SILENT)
		return "silent";
	if (gone != nullptr && host->reach.n_reaching > 0)
		return "managers-cut-off";
	if (host->reach.n_small_only > 0)
		return "large-packets-lost";
	if (host->reach.n_reaching > 0)
		return host->reach.n_failing > 0 ? "partly-reached" : "reached";
	return host->reach.n_failing > 0 || gone != nullptr ? "unreached" : nullptr;
}

const char *host_reach_format(const struct store *state, const struct node_status *host, char *buf)
{
	const struct store_mark *gone = find_gone(state, host);
	const struct path_sum *paths = &host->reach;
	uint32_t n_muxes = paths->n_reaching + paths->n_failing;
	char muxes[96] = "no mux has reported on it";
	char large[96] = "";
	if (gone != nullptr && gone->info.family != 0) {
		text_format(buf, HOST_REACH_TEXT_BYTES, "no mux reaches it over IPv%u since %s%s", gone->info.family,
		            UTC_TEXT(gone->info.since_ms),
		            gone->info.silence >= HOST_DEAD ? "; connections over it are given up" : "");
		return buf;
	}
	if (gone == nullptr ? n_muxes == 0 : store_mark_is_awaited(gone)) {
		text_copy(buf, HOST_REACH_TEXT_BYTES, gone != nullptr ? HOST_AWAITED : "");
		return buf;
	}
	if (gone != nullptr && gone->info.since_ms == 0) { // from a live view
		text_format(buf, HOST_REACH_TEXT_BYTES, "gone: %s", gone->info.cause);
		return buf;
	}
	if (n_muxes > 0)
		text_format(muxes, sizeof muxes, "%u of %u muxes reach it", paths->n_reaching, n_muxes);
	if (paths->n_small_only > 0)
		text_format(large, sizeof large, "; %u of them lose large packets on the way", paths->n_small_only);
	text_format(buf, HOST_REACH_TEXT_BYTES, "%s%s%s%s%s%s", gone != nullptr ? "gone since " : "",
	            gone != nullptr ? UTC_TEXT(gone->info.since_ms) : "", gone != nullptr ? ": " : "", muxes, large,
	            gone != nullptr && gone->info.silence >= HOST_DEAD ? "; its connections are given up" : "");
	return buf;
}

void host_reach_put(json_t *document, const struct store *state, const struct node_status *host)
{
	const char *word = host_reach_word(state, host);
	json_object_set_new(document, "reach", word != nullptr ? json_string(word) : json_null());
	json_object_set_new(document, "muxes",
	                    json_pack("{s:i, s:i, s:i}", "reaching", (int)host->reach.n_reaching, "small_packets_only",
	                              (int)host->reach.n_small_only, "not_reaching", (int)host->reach.n_failing));
	json_object_set_new(document, "gone", dip_health_make_mark(find_gone(state, host)));
}
