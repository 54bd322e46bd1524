#include "manager/clients/cli/metrics/metrics_server.h"

#include <malloc.h>
#include <stdlib.h>

#include "common/base/error.h"
#include "common/io/os/program.h"
#include "manager/clients/api/metrics/cluster_metrics.h"
#include "manager/clients/http/page_server.h"

// If managers are gone, a gathering takes two request timeouts. Prometheus waits for 10 s.
enum { REQUEST_MS = 3000, READ_MS = 5000 };

struct metrics_server {
	struct page_server *page;
	struct options options;
	uv_loop_t loop;
	uv_work_t work;
	bool was_up;
	// The results of the thread:
	bool is_up; // is there a leader, and has it answered?
	bool has_no_leader;
	char *text; // NULL: there was no memory
	size_t n_text;
};

// ---- on a thread, which may wait for answers ----

static void gather_metrics(uv_work_t *work)
{
	struct metrics_server *s = work->data;
	struct cli cli = { .options = &s->options };
	struct metrics *m = metrics_create();
	FILE *to = open_memstream(&s->text, &s->n_text);
	bool is_whole = false;
	if (m != nullptr && to != nullptr) {
		s->is_up = cluster_metrics_add(&cli, m, &s->has_no_leader) == STATUS_DONE;
		is_whole = metrics_write(m, to) == 0;
	}
	if (to != nullptr && fclose(to) != 0)
		is_whole = false;
	if (!is_whole) {
		free(s->text); // the C library's
		s->text = nullptr;
	}
	metrics_destroy(m);
	cli_fini(&cli);
	malloc_trim(0); // the next gathering is seconds away
}

// ---- on the loop's thread ----

static void on_gathered(uv_work_t *work, int code)
{
	struct metrics_server *s = work->data;
	if (s->was_up && s->has_no_leader)
		cli_complain("the managers have no leader: muxes, hosts and VIPs are left out");
	else if (s->is_up && !s->was_up)
		cli_complain("the leader answers again");
	s->was_up = s->is_up;
	page_server_publish(s->page, s->text, s->n_text);
	s->text = nullptr;
}

static void on_wanted(struct page_server *page, void *user)
{
	struct metrics_server *s = user;
	(void)uv_queue_work(&s->loop, &s->work, gather_metrics, on_gathered); // fails only without a function
}

enum status metrics_server_run(struct cli *cli, const char *address)
{
	static struct metrics_server server;
	struct metrics_server *s = &server;
	struct page_server_config config = { .path = "/metrics",
		                                 .type = METRICS_CONTENT_TYPE,
		                                 .shared_ms = METRICS_SHARED_MS,
		                                 .read_ms = READ_MS,
		                                 .on_wanted = on_wanted,
		                                 .user = s };
	struct error err = {};
	enum status status = cli_read_managers(cli);
	if (status != STATUS_DONE)
		return status;
	s->options = *cli->options;
	if (s->options.timeout_ms > REQUEST_MS)
		s->options.timeout_ms = REQUEST_MS;
	s->was_up = true;
	mallopt(M_ARENA_MAX, 1); // an arena for each of libuv's threads would keep a gathering's peak memory
	mallopt(M_MMAP_THRESHOLD, 1 << 20);
	s->work.data = s;
	if (uv_loop_init(&s->loop) != 0 || http_listen_parse(address, METRICS_PORT, &config.listen, &err) != 0 ||
	    page_server_create(&s->loop, &config, &s->page, &err) != 0) {
		cli_complain("--listen: %s", err.code != 0 ? err.text : "out of memory");
		return STATUS_USAGE;
	}
	program_tell_ready();
	(void)uv_run(&s->loop, UV_RUN_DEFAULT);
	return STATUS_DONE;
}
