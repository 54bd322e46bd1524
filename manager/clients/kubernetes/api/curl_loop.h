// Runs libcurl's multi interface on a libuv loop.
#pragma once

#include <curl/curl.h>
#include <uv.h>

struct curl_loop;

// Creates a multi handle that runs on the loop, or returns NULL if out of memory. `on_progress` is called after each
// piece of libcurl's work, outside libcurl's own callbacks.
struct curl_loop *curl_loop_create(uv_loop_t *loop, void (*on_progress)(void *user), void *user);

// Destroys the multi handle. Remove all transfers first. The next loop iteration frees the memory.
void curl_loop_destroy(struct curl_loop *c);

CURLM *curl_loop_multi(const struct curl_loop *c);
