// Collects the violations of all forked processes, and prints the shortest sequences of each kind.
#pragma once

enum { SEQUENCE_BYTES = 120 };

void report_create(void);

// Later violations belong to this sequence, which is borrowed. Those that its prefix had, too, are not reported again.
void report_begin_sequence(const char *sequence);

// Both texts are constants. The subject is a VIP or a server.
void report_violation(const char *rule, const char *subject);
void report_crash(const char *sequence);

// `command` replays a sequence that is appended to it. False: there are violations.
bool report_print(const char *command, unsigned n_shown);
