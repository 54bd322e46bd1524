// Base64 (RFC 4648, section 4), by OpenSSL.
#pragma once

// Encodes `text` with padding. `to` needs four bytes for every three of the text, rounded up, and a terminator.
void base64_encode(const char *text, char *to);

// Decodes padded Base64 in place, and skips white space. Returns false if the text is not Base64 or if out of memory,
// and may then have overwritten part of the text.
bool base64_decode(char *text);
