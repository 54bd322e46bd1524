"""Which steps an episode has, and in which order."""

from behaviour.api_steps import ApiSteps
from behaviour.cli_steps import CliSteps
from behaviour.episode import OPERATOR
from behaviour.values import Values

# An episode has so many steps of each operation.
N_COMMANDS, N_READS, N_CHANGES = 2, 3, 7
# The operations that create objects: how often they come, so that the others find some, and the kinds of those objects.
CREATING = {
    "anantactl vip apply": (16, "vip"), "anantactl apply": (14, "vip group"), "anantactl vip create": (5, ""), "anantactl host attach": (6, "dip"),
    "anantactl vm start": (4, "dip"), "anantactl group apply": (4, "group"), "anantactl pool create": (3, "pool"), "anantactl vip give": (3, "vip"),
    "PUT /v1/vips/{vip}": (60, "vip"), "POST /v1/vips": (25, "vip"), "POST /v1/transactions": (50, "vip group"), "PUT /v1/vips/{vip}/vm": (8, "vip"),
    "PUT /v1/addresses/{dip}/attachment": (30, "dip"), "PUT /v1/groups/{tenant}/{name}": (25, "group"), "PUT /v1/pools/{name}": (12, "pool"),
    "PATCH /v1/hosts/{name}": (15, "host"), "PATCH /v1/muxes/{name}": (8, "mux"),
    "PUT /v1/networks/{tenant}/{network}": (15, "network"), "anantactl network apply": (4, "network"), "anantactl network create": (3, "network"),
}
# An operator mostly does the first before one of the others, with the same objects.
PREPARING = {
    "PUT /v1/addresses/{dip}/drain": ("GET /v1/addresses/{dip}/drain", "DELETE /v1/addresses/{dip}/drain", "anantactl dip undrain"),
    "PUT /v1/hosts/{name}/drain": ("GET /v1/hosts/{name}/drain", "DELETE /v1/hosts/{name}/drain", "anantactl host undrain"),
    "PUT /v1/muxes/{name}/drain": ("GET /v1/muxes/{name}/drain", "DELETE /v1/muxes/{name}/drain", "anantactl mux undrain"),
    "PUT /v1/servers/{name}/drain": ("GET /v1/servers/{name}/drain", "DELETE /v1/servers/{name}/drain", "anantactl server undrain"),
    "PUT /v1/moves/{dip}": ("GET /v1/moves", "GET /v1/moves/{dip}", "DELETE /v1/moves/{dip}"),
    "PUT /v1/vips/{vip}/vm": ("DELETE /v1/vips/{vip}/vm", "anantactl vip take"),
    "POST /v1/vips/{vip}/blackhole": ("POST /v1/vips/{vip}/restore", "anantactl vip restore"),
    "POST /v1/tokens": ("DELETE /v1/tokens/{id}", "DELETE /v1/session", "anantactl access revoke", "GET /v1/tokens/{id}", "POST /v1/tokens/{id}/rotate",
                        "anantactl access rotate"),
    "POST /v1/join-tokens": ("GET /v1/join-tokens/{id}", "DELETE /v1/join-tokens/{id}"),
    "POST /v1/codes": ("POST /v1/session",),
    "PATCH /v1/hosts/{name}": ("DELETE /v1/hosts/{name}", "anantactl host remove"),
    "anantactl token create": ("anantactl token revoke",),
    "anantactl pki revoke": ("anantactl pki admit", "anantactl pki forget"),
    "anantactl grant set": ("anantactl grant delete",),
    "anantactl gateway set": ("anantactl gateway remove",),
    "anantactl kubernetes add": ("anantactl kubernetes prune", "anantactl kubernetes remove"),
}
REBUILD_EVERY = 250


class Plan:
    def __init__(self, release, description):
        self.makers = {name: maker for maker in (CliSteps(release, description), ApiSteps(description)) for name in maker.operations}
        self.prepared_by = {name: first for first, names in PREPARING.items() for name in names}

    def shuffle(self, chance):
        """The operations of an episode's steps."""
        names = [name for name in self.makers for _ in range(count_of(name))]
        chance.shuffle(names)
        return names

    def steps(self, names, chance, episode):
        """Uses up the names. Each step is made when the one before has been carried out.

        If the clusters diverge before a step's turn, its name stays for the next pair of clusters.
        """
        n_at_start = len(names)
        while names:
            name = names[-1]
            if len(names) < n_at_start and len(names) % REBUILD_EVERY == 1:
                episode.rebuild()
            maker = self.makers[name]
            caller = chance.choices(list(maker.callers), list(maker.callers.values()))[0]
            first = self.prepared_by.get(name)
            values = Values(chance, episode, caller, CREATING.get(first or name, (0, ""))[1].split())
            if name == "anantactl vm move" or "/v1/moves" in name:
                values.choose_other_host()
            if first and values.happens(0.8):
                yield self.makers[first].make(first, values, OPERATOR)
            yield maker.make(names.pop(), values, caller)


def count_of(name):
    if name in CREATING:
        return CREATING[name][0]
    if name.startswith("anantactl"):
        return N_COMMANDS
    return N_READS if name.startswith("GET") else N_CHANGES
