"""One tenant's load is not another's fault."""

import concurrent.futures
import itertools
import threading

from api.test_gateway import GatewayTest
from harness import document, endpoint


class Transactions(GatewayTest):
    def test_pruning_is_bound_to_what_it_has_read(self):
        owner = self.tenant()
        foreign = [document(self.vip6, endpoint([], port, family=6), tenant="other") for port in (80, 81)]
        stop = threading.Event()

        def change_foreign():
            for body in itertools.takewhile(lambda _: not stop.is_set(), itertools.cycle(foreign)):
                self.operator.put(f"/v1/vips/{self.vip6}", body)

        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            busy = [pool.submit(change_foreign) for _ in range(2)]
            try:
                for port, caller in enumerate([owner, self.operator] * 5, 80):
                    made = caller.post("/v1/transactions", {"vips": [document(self.vip, endpoint(["vm1-1"], port))], "tenant": "test", "prune": True,
                                                            "if_versions": {"vips": {"absent": 0}}})
            finally:
                stop.set()
        self.assertEqual([future.result() for future in busy], [None, None])

        self.put_foreign()
        nothing = {"vips": [], "prune": True}
        self.operator.post("/v1/transactions", nothing | {"tenant": "test"}, if_match=made["version"], expect=412)
        self.put(79)
        owner.post("/v1/transactions", nothing, if_match=made["version"], expect=412)
        version = self.put(78)["version"]
        self.operator.delete(f"/v1/vips/{self.vip6}")
        self.assertEqual(owner.post("/v1/transactions", nothing, if_match=version)["deleted"], [self.vip])
