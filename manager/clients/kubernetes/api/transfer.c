#include "manager/clients/kubernetes/api/transfer.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/model/ip_addr.h"
#include "manager/clients/kubernetes/api/answer.h"

SCOPED_PTR_DEFINE(char *, curl_free)
SCOPED_PTR_DEFINE(CURLU *, curl_url_cleanup)

enum {
	CONNECT_TIMEOUT_MS = 10000,
	KEEPALIVE_S = 5,
	DEAD_AFTER_MS = 15000, // without an acknowledgement of data or of a keepalive
	QUOTED_BYTES_MAX = 120,
};

static size_t on_received(char *bytes, size_t size, size_t n, void *user)
{
	struct kube_transfer *t = user;
	return kube_text_append(&t->received, bytes, n, &t->error) == 0 ? n : 0;
}

static int on_socket(void *user, curl_socket_t fd, curlsocktype purpose)
{
	(void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &(unsigned){ DEAD_AFTER_MS }, sizeof(unsigned));
	return CURL_SOCKOPT_OK;
}

__attribute__((format(printf, 2, 3))) static bool append_line(struct curl_slist **list, const char *format, ...)
{
	char *line;
	va_list args;
	va_start(args, format);
	const int n = vasprintf(&line, format, args);
	va_end(args);
	if (n < 0)
		return false;
	struct curl_slist *longer = curl_slist_append(*list, line);
	free(line);
	*list = longer != nullptr ? longer : *list;
	return longer != nullptr;
}

static bool is_loopback(const char *host)
{
	struct ip_addr addr;
	return strcmp(host, "localhost") == 0 || strcmp(host, "[::1]") == 0 ||
	       (strncmp(host, "127.", 4) == 0 && ip_addr_parse(host, &addr, nullptr) == 0);
}

// libcurl verifies the certificate against the host of the URL. So the URL gets the certificate's name, while the
// connection still goes to the real host.
static bool rename_host(struct kube_transfer *t, CURLU *url, const char *host, const char *name)
{
	char text[256];
	SCOPED_PTR(curl_free) char *port = nullptr;
	return text_format(text, sizeof text, strchr(name, ':') != nullptr ? "[%s]" : "%s", name) &&
	       curl_url_get(url, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) == CURLUE_OK &&
	       curl_url_set(url, CURLUPART_HOST, text, 0) == CURLUE_OK &&
	       append_line(&t->connect_to, "::%s:%s", host, port) && append_line(&t->headers, "Host: %s:%s", host, port);
}

// Sets the URL, the proxy and the token. The token never leaves the machine in the clear.
static bool set_target(struct kube_transfer *t, const struct kube_access *access, const char *path)
{
	char *text;
	if (asprintf(&text, "%s%s", access->server, path) < 0)
		return false;
	const char *token = access->credentials[KUBE_TOKEN].text;
	const bool has_tls = strncmp(text, "https:", 6) == 0;
	SCOPED_PTR(curl_url_cleanup) CURLU *url = curl_url();
	const CURLUcode parsed = curl_url_set(url, CURLUPART_URL, text, 0);
	free(text);
	SCOPED_PTR(curl_free) char *host = nullptr;
	if (parsed != CURLUE_OK || curl_url_get(url, CURLUPART_HOST, &host, 0) != CURLUE_OK)
		return false;
	const bool is_local = access->proxy == nullptr && is_loopback(host);
	if (token != nullptr && (has_tls || is_local) && !append_line(&t->headers, "Authorization: Bearer %s", token))
		return false;
	if (has_tls && access->server_name != nullptr && !rename_host(t, url, host, access->server_name))
		return false;
	if (is_local || access->proxy != nullptr) { // otherwise the environment decides
		if (curl_easy_setopt(t->easy, CURLOPT_PROXY, is_local ? "" : access->proxy) != CURLE_OK)
			return false;
		if (curl_easy_setopt(t->easy, CURLOPT_NOPROXY, "") != CURLE_OK)
			return false;
	}
	SCOPED_PTR(curl_free) char *target = nullptr;
	if (curl_url_get(url, CURLUPART_URL, &target, 0) != CURLUE_OK)
		return false;
	return curl_easy_setopt(t->easy, CURLOPT_URL, target) == CURLE_OK;
}

static bool set_pem(CURL *easy, CURLoption option, const struct kube_credential *c)
{
	if (c->text == nullptr)
		return true;
	struct curl_blob blob = { .data = c->text, .len = strlen(c->text), .flags = CURL_BLOB_COPY };
	return curl_easy_setopt(easy, option, &blob) == CURLE_OK;
}

static bool set_tls(CURL *easy, const struct kube_access *access)
{
	curl_easy_setopt(easy, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
	curl_easy_setopt(easy, CURLOPT_SSL_VERIFYPEER, access->skips_verification ? 0L : 1L);
	curl_easy_setopt(easy, CURLOPT_SSL_VERIFYHOST, access->skips_verification ? 0L : 2L);
	if (access->credentials[KUBE_AUTHORITY].text != nullptr) { // the cluster's authority replaces the system's
		curl_easy_setopt(easy, CURLOPT_CAINFO, (char *)nullptr);
		curl_easy_setopt(easy, CURLOPT_CAPATH, (char *)nullptr);
	}
	return set_pem(easy, CURLOPT_CAINFO_BLOB, &access->credentials[KUBE_AUTHORITY]) &&
	       set_pem(easy, CURLOPT_SSLCERT_BLOB, &access->credentials[KUBE_CERTIFICATE]) &&
	       set_pem(easy, CURLOPT_SSLKEY_BLOB, &access->credentials[KUBE_KEY]);
}

static void set_times(CURL *easy, const struct kube_request *request, long trusted_s)
{
	curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS,
	                 (long)(request->timeout_ms != 0 ? request->timeout_ms : KUBE_TIMEOUT_MS));
	curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT_MS, (long)CONNECT_TIMEOUT_MS);
	curl_easy_setopt(easy, CURLOPT_LOW_SPEED_LIMIT, (long)(request->silence_s != 0));
	curl_easy_setopt(easy, CURLOPT_LOW_SPEED_TIME, (long)request->silence_s);
	curl_easy_setopt(easy, CURLOPT_TCP_KEEPALIVE, 1L);
	curl_easy_setopt(easy, CURLOPT_TCP_KEEPIDLE, (long)KEEPALIVE_S);
	curl_easy_setopt(easy, CURLOPT_TCP_KEEPINTVL, (long)KEEPALIVE_S);
	curl_easy_setopt(easy, CURLOPT_SOCKOPTFUNCTION, on_socket);
	curl_easy_setopt(easy, CURLOPT_QUICK_EXIT,
	                 1L); // otherwise a timeout blocks the loop until the resolver's thread ends
	if (trusted_s > 1) // libcurl rounds ages down
		curl_easy_setopt(easy, CURLOPT_MAXLIFETIME_CONN, trusted_s - 1);
	else
		curl_easy_setopt(easy, CURLOPT_FRESH_CONNECT, 1L);
}

bool kube_transfer_init(struct kube_transfer *t, const struct kube_access *access, const struct kube_request *request,
                        const char *body, long trusted_s)
{
	t->easy = curl_easy_init();
	if (t->easy == nullptr || !set_target(t, access, request->path) || !set_tls(t->easy, access) ||
	    curl_easy_setopt(t->easy, CURLOPT_CUSTOMREQUEST, request->method) != CURLE_OK ||
	    !append_line(&t->headers, "User-Agent: ananta-kubernetes/%s", ANANTA_VERSION) ||
	    !append_line(&t->headers, "Accept: application/json") || !append_line(&t->headers, "Expect:") ||
	    (body != nullptr && !append_line(&t->headers, "Content-Type: %s", request->content_type))) {
		error_set(&t->error, ERR_UNAVAILABLE,
		          "the URL or the server's name is invalid, or the controller is out of memory");
		return false;
	}
	set_times(t->easy, request, trusted_s);
	if (body != nullptr)
		curl_easy_setopt(t->easy, CURLOPT_POSTFIELDS, body);
	curl_easy_setopt(t->easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
	curl_easy_setopt(t->easy, CURLOPT_HTTPHEADER, t->headers);
	curl_easy_setopt(t->easy, CURLOPT_CONNECT_TO, t->connect_to);
	curl_easy_setopt(t->easy, CURLOPT_NOSIGNAL, 1L);
	curl_easy_setopt(t->easy, CURLOPT_ERRORBUFFER, t->curl_error);
	curl_easy_setopt(t->easy, CURLOPT_WRITEFUNCTION, on_received);
	curl_easy_setopt(t->easy, CURLOPT_WRITEDATA, t);
	return true;
}

void kube_transfer_fini(struct kube_transfer *t)
{
	curl_easy_cleanup(t->easy);
	curl_slist_free_all(t->headers);
	curl_slist_free_all(t->connect_to);
	memory_free(t->received.bytes);
}

static unsigned status_of(const struct kube_transfer *t)
{
	long status = 0;
	curl_easy_getinfo(t->easy, CURLINFO_RESPONSE_CODE, &status);
	return (unsigned)status;
}

bool kube_transfer_is_accepted(const struct kube_transfer *t)
{
	return status_of(t) / 100 == 2;
}

static enum error_code code_of(unsigned status)
{
	switch (status) {
	case 400:
	case 422: return ERR_INVALID;
	case 401:
	case 403: return ERR_DENIED;
	case 404: return ERR_NOT_FOUND;
	case 409: return ERR_CONFLICT;
	default: return ERR_UNAVAILABLE;
	}
}

// The API server explains itself in a Status, which for 403 names the user, verb and resource. Proxies send plain text.
static void describe_refusal(const struct kube_text *text, struct kube_reply *reply)
{
	const char *message = kube_answer_text(reply->body, "message");
	size_t n = strlen(message);
	if (n == 0 && text->n > 0) {
		message = text->bytes;
		while (n < text->n && n < QUOTED_BYTES_MAX && message[n] >= ' ' && message[n] <= '~')
			n++;
	}
	error_set(
		&reply->error, code_of(reply->status), "status %u%s%.*s%s", reply->status, n > 0 ? ": " : "", (int)n, message,
		reply->status == 401 ? "; the token or client certificate is missing, expired or of another cluster" : "");
}

void kube_transfer_conclude(struct kube_transfer *t, CURLcode result, bool is_streamed, struct kube_reply *ret_reply)
{
	*ret_reply = (struct kube_reply){ .error = t->error };
	if (t->error.code != ERR_OK)
		return;
	if (result != CURLE_OK) {
		error_set(&ret_reply->error, result == CURLE_OPERATION_TIMEDOUT ? ERR_TIMEOUT : ERR_UNAVAILABLE, "%s",
		          t->curl_error[0] != '\0' ? t->curl_error : curl_easy_strerror(result));
	} else if (kube_transfer_is_accepted(t)) {
		ret_reply->body = is_streamed ? nullptr : kube_answer_parse(&t->received, &ret_reply->error);
		ret_reply->status = ret_reply->error.code == ERR_OK ? status_of(t) : 0;
	} else {
		curl_off_t wait_s = 0;
		curl_easy_getinfo(t->easy, CURLINFO_RETRY_AFTER, &wait_s);
		ret_reply->retry_after_ms = kube_answer_retry_ms(wait_s);
		ret_reply->status = status_of(t);
		ret_reply->body = kube_answer_parse(&t->received, nullptr);
		describe_refusal(&t->received, ret_reply);
	}
}
