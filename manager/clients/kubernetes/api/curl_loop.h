// Runs libcurl's multi interface on a libuv loop.
#pragma once

#include <curl/curl.h>
#include <uv.h>

struct curl_loop;

// `on_progress` follows each piece of libcurl's work, outside libcurl's own callbacks. NULL if memory is short.
struct curl_loop *curl_loop_create(uv_loop_t *loop, void (*on_progress)(void *user), void *user);

// Remove all transfers first. The loop's next turn frees the memory.
void curl_loop_destroy(struct curl_loop *c);

CURLM *curl_loop_multi(const struct curl_loop *c);
