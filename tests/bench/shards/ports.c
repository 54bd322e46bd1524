#include "tests/bench/shards/ports.h"

#include <string.h>

static uint16_t receive(struct frame_port *port, struct rte_mbuf **frames, uint16_t n)
{
	struct tape_port *p = (struct tape_port *)port;
	if (p->tape == NULL || (p->is_vm && p->n_sent - p->n_received < n) ||
	    (p->next != NULL && inbox_is_behind(p->next, p->shard)) || rte_pktmbuf_alloc_bulk(port->pool, frames, n) != 0)
		return 0;
	if (p->at + n > p->tape->n)
		p->at = 0;
	for (uint16_t i = 0; i < n; i++) {
		const struct tape_frame *f = &p->tape->frames[p->at++];
		memcpy(rte_pktmbuf_mtod(frames[i], void *), f, sizeof *f);
		frames[i]->pkt_len = frames[i]->data_len = f->len;
	}
	p->n_received += n;
	return n;
}

static uint16_t send_frames(struct frame_port *port, struct rte_mbuf **frames, uint16_t n)
{
	((struct tape_port *)port)->n_sent += n;
	rte_pktmbuf_free_bulk(frames, n);
	return n;
}

static bool may_sleep(struct frame_port *port)
{
	return false;
}

const struct frame_port_ops tape_port_ops = { .receive = receive, .send = send_frames, .sleep = may_sleep };
