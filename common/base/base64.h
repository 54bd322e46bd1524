// Base64 (RFC 4648 section 4) of texts.
#pragma once

#include <stdint.h>
#include <string.h>

#define BASE64_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"

// Encodes `text` as Base64 without padding. `to` needs four bytes for every three of the text, and a terminator.
static inline void base64_encode_unpadded(const char *text, char *to)
{
	uint32_t bits = 0;
	uint32_t n_bits = 0;
	for (; *text != '\0'; text++) {
		bits = bits << 8 | (uint8_t)*text;
		for (n_bits += 8; n_bits >= 6; n_bits -= 6)
			*to++ = BASE64_DIGITS[bits >> (n_bits - 6) & 63];
	}
	if (n_bits > 0)
		*to++ = BASE64_DIGITS[bits << (6 - n_bits) & 63];
	*to = '\0';
}

// Decodes Base64 in place. Returns false if the text is not Base64, and may then have overwritten part of it.
static inline bool base64_decode(char *text)
{
	static const char digits[] = BASE64_DIGITS;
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
