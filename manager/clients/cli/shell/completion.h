// What the scripts of deploy/completion ask for: `anantactl __complete WORD...`, where the last word is the one being typed.
#pragma once

#define COMPLETION_COMMAND "__complete"

// Prints the candidates for the last word, one a line, or nothing where the shell should offer files. VIPs, muxes,
// hosts and DIPs come from the managers, within a second.
void completion_print(int n_words, char **words);
