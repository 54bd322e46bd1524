// Packets as a pcapng file (draft-ietf-opsawg-pcapng), which Wireshark reads: Ethernet, times in microseconds, a comment with each packet.
//
// The writer appends blocks to a buffer, which its user writes away and sets back to n = 0 whenever it likes. If it
// runs out of memory, it sets is_short, which its user checks once at the end.
#pragma once

#include <stddef.h>
#include <stdint.h>

struct pcapng {
	size_t n;
	size_t capacity;
	uint8_t *bytes;
	uint32_t n_interfaces;
	bool is_short; // something was left out
};

struct pcapng_packet {
	uint32_t interface; // that pcapng_add_interface gave
	uint64_t time_us; // since 1970
	uint32_t length; // of the packet on the wire
	uint32_t n_bytes; // that were kept
	const uint8_t *bytes;
	const char *comment; // "": none
};

void pcapng_fini(struct pcapng *w);

// Appends the section header, which must be the first block. `comment` describes the whole file.
void pcapng_begin(struct pcapng *w, const char *program, const char *comment);

// Appends an interface description and returns the interface's number. Call it before adding that interface's packets.
uint32_t pcapng_add_interface(struct pcapng *w, const char *name, uint32_t snaplen);

void pcapng_add_packet(struct pcapng *w, const struct pcapng_packet *p);

// Appends a statistics block with the number of packets that the interface lost, and a comment. Call it at the end of
// the capture.
void pcapng_add_losses(struct pcapng *w, uint32_t interface, uint64_t time_us, uint64_t n_lost, const char *comment);
