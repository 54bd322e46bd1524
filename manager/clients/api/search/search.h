// Search across all kinds of objects. Whole names and addresses use the leader's indexes. Parts of them take a scan of bounded length.
#pragma once

#include "manager/clients/api/base/operation.h"

struct search_words {
	char text[VIP_NAME_BYTES];
	bool is_addr;
	struct ip_addr addr;
};

// Parses a search text, and extracts the address if the text is a URL, ADDRESS:PORT or a prefix. Fuzz target:
// tests/fuzz/vip_words.
struct search_words search_words_parse(const char *typed);

NODISCARD int search_run(struct api_call *call, json_t *args, json_t **ret_result);
