"""The class of a lab test, declared by a decorator on its method or its TestCase. A test without one is steady (docs/internals/testing.md)."""


def _declaring(test_class):
    def declare(test):
        test.test_class = test_class
        return test
    return declare


steady = _declaring("steady")  # for a method whose TestCase has another class
sharp = _declaring("sharp")  # tests a failure detector or a bound on time: runs alone, with the timers of production
lengthy = _declaring("lengthy")  # steady, but too long for every tests/run
in_ci = _declaring("ci")  # the same, and left out of the group `lab` and of the noisy suites. tests/suites/gate.py says which of both CI runs
long_tier = _declaring("long")  # in the campaign "machines"
every_pair = _declaring("pairs")  # a pair of surroundings, in a campaign
from_paper = _declaring("paper")  # an experiment of the paper's evaluation, in a campaign
closing = _declaring("closing")  # judges all tests of its folder: runs after them, and only without a filter


def elects(test):
    """The test causes an election in the shared lab. In a steady lab any other test fails when one takes place."""
    test.elects = True
    return test


def on_shared_uplink(test):
    """The test's muxes and agents share the uplinks of servers, so it can hold a promise of the README about servers."""
    test.has_shared_uplink = True
    return test


def needs_dedicated_uplinks(test):
    """The test relies on the paths or the output of nodes with dedicated uplinks, so the suite lab-shared leaves it out."""
    test.needs_dedicated_uplinks = True
    return test


def _declared(test, name, otherwise):
    method = getattr(test, test.id().rpartition(".")[2], None)
    return getattr(method, name, getattr(test, name, otherwise))


def class_of(test):
    if getattr(test, "is_long", False):  # of a data path
        return "long"
    return _declared(test, "test_class", "steady")


def may_elect(test):
    return _declared(test, "elects", False)


def suits_shared_hosts(test):
    return not has_shared_uplink(test) and not _declared(test, "needs_dedicated_uplinks", False)


def has_shared_uplink(test):
    return _declared(test, "has_shared_uplink", False)
