#include "manager/clients/kubernetes/core/watch/follower.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/base/text.h"

enum {
	PAGE_TIMEOUT_MS = 90000, // the server gives up after 60 s
	PAGE_SILENCE_MAX_S = 60,
	PAGE_RETRIES_MAX = 4,
};

// Appends a parameter, percent-encoded as in RFC 3986, section 2.1.
static void append_escaped(struct kube_query *query, const char *name, const char *value)
{
	size_t n = strlen(query->text);
	text_format(query->text + n, sizeof query->text - n, "&%s=", name);
	for (const char *c = value; *c != '\0'; c++) {
		const bool is_plain = (*c >= '0' && *c <= '9') || (*c >= 'a' && *c <= 'z') || (*c >= 'A' && *c <= 'Z');
		n += strlen(query->text + n);
		text_format(query->text + n, sizeof query->text - n, is_plain ? "%c" : "%%%02X", (unsigned char)*c);
	}
}

void kube_follower_ask(struct kube_follower *f, struct mono_time now, uint64_t dice, struct kube_query *ret_query)
{
	if (f->step == KUBE_STEP_WATCH) {
		const uint32_t lasts_s = f->watch_s + (uint32_t)(dice % (f->watch_s / 2 + 1));
		f->is_watch_healthy = false;
		f->watch_ends = mono_add_us(now, lasts_s * 1000000ULL);
		*ret_query = (struct kube_query){ .timeout_ms = lasts_s * 1000 + f->watch_s * 500 };
		text_format(ret_query->text, sizeof ret_query->text, "watch=1&allowWatchBookmarks=true&timeoutSeconds=%u",
		            lasts_s);
		append_escaped(ret_query, "resourceVersion", f->version);
		return;
	}
	// A list without a version is consistent: it reflects all earlier writes. A server that keeps failing may only
	// be slow.
	const uint32_t limit = f->step == KUBE_STEP_CHECK ? 1 : f->is_unpaged ? 0 : f->page_items;
	*ret_query = (struct kube_query){ .timeout_ms = PAGE_TIMEOUT_MS,
		                              .silence_s = f->n_failures % 4 == 3 ? PAGE_SILENCE_MAX_S : f->watch_s };
	text_format(ret_query->text, sizeof ret_query->text, "limit=%u", limit);
	if (f->n_pages > 0)
		append_escaped(ret_query, "continue", f->next_page);
}

// A watch from "" or "0" would start anywhere.
static int set_version(struct kube_follower *f, const char *version, struct error *err)
{
	if (version[0] == '\0' || strcmp(version, "0") == 0 || !text_copy(f->version, sizeof f->version, version))
		return error_set(err, ERR_MALFORMED, "the answer has no valid resourceVersion");
	return 0;
}

static int check_version(struct kube_follower *f, const char *version, struct error *err)
{
	uint64_t ours;
	uint64_t theirs;
	if (text_parse_u64(f->version, 0, UINT64_MAX, &ours) && text_parse_u64(version, 0, UINT64_MAX, &theirs) &&
	    theirs < ours)
		return error_set(err, ERR_VERSION, "the server has gone back from version %s to %s", f->version, version);
	f->step = KUBE_STEP_WATCH;
	return 0;
}

int kube_follower_on_page(struct kube_follower *f, const char *version, const char *next_page, struct error *err)
{
	if (f->step == KUBE_STEP_CHECK)
		return check_version(f, version, err);
	if (f->n_pages > 0 && strcmp(version, f->version) != 0)
		return error_set(err, ERR_MALFORMED, "the pages of the list have different versions");
	TRY(set_version(f, version, err));
	f->n_page_failures = 0;
	if (next_page[0] == '\0') {
		f->step = KUBE_STEP_WATCH;
		f->n_pages = 0;
		f->is_current = true;
		f->is_unpaged = false;
		return 0;
	}
	if ((f->n_pages > 0 && strcmp(next_page, f->next_page) == 0) ||
	    !text_copy(f->next_page, sizeof f->next_page, next_page))
		return error_set(err, ERR_MALFORMED, "the list's continue token is repeated or too long");
	return ++f->n_pages < KUBE_PAGES_MAX ? 0
	                                     : error_set(err, ERR_LIMIT, "the list has more than %u pages", KUBE_PAGES_MAX);
}

int kube_follower_on_event(struct kube_follower *f, const char *version, struct error *err)
{
	const bool is_new_version = strcmp(version, f->version) != 0;
	TRY(set_version(f, version, err));
	if (is_new_version)
		kube_follower_on_watch_healthy(f);
	return 0;
}

void kube_follower_on_watch_healthy(struct kube_follower *f)
{
	f->is_watch_healthy = true;
	f->is_current = true;
	f->n_failures = 0;
}

int kube_follower_on_watch_end(struct kube_follower *f, struct mono_time now, struct error *err)
{
	if (!f->is_watch_healthy)
		return error_set(err, ERR_UNAVAILABLE, "the server ended the watch at once");
	if (mono_is_before(now, f->watch_ends))
		f->step = KUBE_STEP_CHECK;
	return 0;
}

void kube_follower_restart(struct kube_follower *f)
{
	f->step = KUBE_STEP_LIST;
	f->n_pages = 0;
	f->n_page_failures = 0;
	f->is_current = false;
}

uint32_t kube_follower_on_failure(struct kube_follower *f, enum kube_failure failure, uint32_t retry_after_ms,
                                  uint64_t dice)
{
	f->is_current = false;
	if (f->step == KUBE_STEP_LIST) {
		f->is_unpaged = failure == KUBE_FAILURE_GONE && f->n_pages > 0;
		if (failure != KUBE_FAILURE_REFUSED || ++f->n_page_failures > PAGE_RETRIES_MAX)
			kube_follower_restart(f);
	} else if (failure == KUBE_FAILURE_GONE || failure == KUBE_FAILURE_UNUSABLE) {
		kube_follower_restart(f);
	} else {
		f->step = KUBE_STEP_CHECK;
	}
	const uint32_t doubled_ms = KUBE_BACKOFF_MIN_MS << (f->n_failures < 16 ? f->n_failures : 16);
	const uint32_t half_ms = (doubled_ms < KUBE_BACKOFF_MAX_MS ? doubled_ms : KUBE_BACKOFF_MAX_MS) / 2;
	f->n_failures++;
	return (retry_after_ms > half_ms ? retry_after_ms : half_ms) + (uint32_t)(dice % (half_ms + 1));
}
