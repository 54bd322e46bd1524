// How a log begins: with the members of a new cluster, or anew with the only replica that is left.
#include <time.h>

#include "manager/raft/data_dir.h"
#include "manager/raft/replica_parts.h"

// Terms begin with the tenths of seconds since 1970, and elections are rarer than these: so whoever leads a cluster that was made anew,
// from a backup or by the only one left, is never taken for an old leader of the one before it. But they never fall, whatever the clock says.
static int begin_terms(struct replica *r, const char *data_dir, struct error *err)
{
	struct timespec now;
	clock_gettime(CLOCK_REALTIME, &now);
	raft_term term = (raft_term)now.tv_sec * 10 + (raft_term)now.tv_nsec / 100000000;
	raft_term last = data_dir_term(data_dir);
	int status = r->guard.set_term(&r->io, term > last ? term : last + 1);
	return status == 0 ? 0 : replica_set_error("data_dir: the term cannot be written", status, r->io.errmsg, err);
}

static int set_members(const struct replica_config *config, bool is_alone, struct raft_configuration *ret_members)
{
	int status = 0;
	raft_configuration_init(ret_members);
	for (uint32_t i = 0; status == 0 && i < config->n_members; i++)
		if (!is_alone || config->members[i].id == config->id)
			status = raft_configuration_add(ret_members, config->members[i].id, config->members[i].address, RAFT_VOTER);
	return status;
}

// Writes the members as the first entry of an empty log; every replica writes the same one.
static int form_cluster(struct replica *r, const struct replica_config *config, struct error *err)
{
	struct raft_configuration members;
	int status = set_members(config, config->birth == REPLICA_FOUNDS, &members);
	if (status == 0)
		status = raft_bootstrap(&r->raft, &members);
	raft_configuration_close(&members);
	if (status == RAFT_CANTBOOTSTRAP) // there is a log already
		return 0;
	if (status != 0)
		return replica_set_error("data_dir: the first entry cannot be written", status, r->io.errmsg, err);
	return begin_terms(r, config->data_dir, err);
}

// Appends an entry that makes this replica the only member. Whatever else is in its log counts as committed.
static int begin_alone(struct replica *r, const struct replica_config *config, struct error *err)
{
	struct raft_configuration members;
	int status = set_members(config, true, &members);
	if (status == 0)
		status = raft_recover(&r->raft, &members);
	raft_configuration_close(&members);
	if (status != 0)
		return replica_set_error("data_dir: the members cannot be written", status, r->io.errmsg, err);
	return begin_terms(r, config->data_dir, err);
}

int birth_write(struct replica *r, const struct replica_config *config, struct error *err)
{
	if (config->is_alone)
		return begin_alone(r, config, err);
	return config->birth != REPLICA_JOINS ? form_cluster(r, config, err) : 0;
}
