// A real client, and an HTTP server on loopback whose every answer the test writes. Texts use ' in place of ".
#pragma once

#include "manager/clients/kubernetes/api/client.h"

struct visitor { // a connection
	uv_tcp_t tcp;
	char request[4096];
	size_t n;
	bool is_waiting; // its request is complete, and the test has not taken it yet
	bool has_left;
};

extern struct kube_client *client;

// `token_file` may be NULL.
void stage_open(const char *token_file);

// Also asserts that the client leaves no handle behind.
void stage_close(void);

uint64_t stage_now_ms(void);
void stage_run(uint64_t ms);
uint32_t stage_count_waiting(void);

// Runs the loop until a request has arrived, and asserts that it contains `part`.
struct visitor *stage_expect(const char *part);

void stage_write(struct visitor *v, const char *text);
void stage_hang_up(struct visitor *v);

// `status` may go on with header lines. The connection stays open.
void stage_answer(struct visitor *v, const char *status, const char *body);

// Begins an answer of status 200 that lasts until stage_hang_up.
struct visitor *stage_stream(struct visitor *v, const char *text);
