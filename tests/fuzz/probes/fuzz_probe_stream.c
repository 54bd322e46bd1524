// Any bytes as what a server says on a probe's connection. The first byte chooses the type, the second the size of the pieces.
#include "hostagent/io/health/probe_stream.h"
#include "tests/fuzz/probes/objection.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const enum probe_type types[] = { PROBE_GRPC, PROBE_HTTP, PROBE_GRPC, PROBE_GRPCS };
	static struct probe_clients *clients;
	if (clients == NULL)
		clients = probe_clients_create();
	if (size < 2)
		return 0;
	const struct probe_what what = { .type = types[data[0] % 4], .port = 1, .path = "/", .expect_max = 399 };
	const size_t n_piece = (size_t)data[1] + 1;
	struct probe_stream *s = probe_stream_create(&what, clients);
	CHECK(s != NULL);
	for (size_t at = 2; at < size && probe_stream_objection(s) == NULL; at += n_piece) {
		size_t n_output;
		(void)probe_stream_output(s, &n_output);
		probe_stream_on_sent(s, n_output / 2);
		CHECK(probe_stream_receive(s, data + at, size - at < n_piece ? size - at : n_piece) == 0);
	}
	const char *objection = probe_stream_objection(s);
	if (objection != NULL && objection[0] != '\0') {
		REACHED("a failure");
		check_objection(false, objection);
	} else if (objection != NULL && what.type == PROBE_GRPC) {
		REACHED("a healthy gRPC server");
	} else if (objection != NULL) {
		REACHED("a healthy web server");
		CHECK(what.type == PROBE_HTTP); // no recording completes a handshake
	}
	probe_stream_destroy(s);
	return 0;
}
