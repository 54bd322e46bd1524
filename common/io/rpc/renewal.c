#include "common/io/rpc/renewal.h"

#include "common/io/os/log.h"
#include "common/tls/certificate_text.h"

void renewal_fini(struct renewal *r)
{
	pki_pair_fini(&r->request);
}

static void report_failure(struct conn *c, struct error *err)
{
	log_error("certificate-not-renewed", "text=\"%s\"", err->text);
	err->code = ERR_IO; // the leader recognizes a failed renewal by this code
	(void)conn_send_error(c, 0, err);
}

bool renewal_on_message(struct renewal *r, struct conn *c, struct credentials *credentials, const struct message *m)
{
	struct error err = {};
	if (m->type == MESSAGE_RENEW_ASK) {
		renewal_fini(r);
		if (pki_make_request(&r->request, &err) == 0)
			(void)conn_send(c, &(struct message){ .type = MESSAGE_RENEW_REQUEST, .pem = r->request.certificate });
		else
			report_failure(c, &err);
		return false;
	}
	if (r->request.key == nullptr || m->pem == nullptr)
		return false;
	const struct credentials_pem pem = { m->authorities, m->pem, r->request.key };
	const int code = credentials_install(credentials, &pem, &err);
	renewal_fini(r);
	if (code != 0) {
		report_failure(c, &err);
		return false;
	}
	log_info("certificate-renewed", "until=\"%s\"",
	         CERTIFICATE_TIME_TEXT(credentials_certificate(credentials)->until_s));
	(void)conn_send(c, &(struct message){ .type = MESSAGE_RENEW_REPLY });
	return true;
}
