// Base64 (RFC 4648 section 4), as Kubernetes uses it for texts in Secrets and kubeconfigs.
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

// Decodes in place. False: it is not base64, and the text is spoiled.
static inline bool base64_decode(char *text)
{
	static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
	char *to = text;
	uint32_t bits = 0;
	uint32_t n_bits = 0;
	for (const char *c = text; *c != '\0'; c++) {
		if (strchr(" \t\r\n=", *c) != NULL)
			continue;
		const char *digit = strchr(digits, *c);
		if (digit == NULL)
			return false;
		bits = bits << 6 | (uint32_t)(digit - digits);
		n_bits += 6;
		if (n_bits >= 8) {
			n_bits -= 8;
			*to++ = (char)(bits >> n_bits);
		}
	}
	*to = '\0';
	return true;
}
