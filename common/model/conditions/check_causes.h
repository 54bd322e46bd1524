// The rows of the causes that `anantactl check` gives for a failed connection: X(NAME, word, text, advice).
// Those ON_SEGMENT and AT_SERVER reword an earlier cause for another kind of site.
#pragma once

#define SEGMENT_ADVICE \
	"Check that the switches let the muxes answer ARP and ND for the VIP, and that this machine reaches its subnet."

// clang-format off
#define CHECK_CAUSES(X) \
	X(NOT_SENT, "not-sent", "this machine cannot send to the VIP", "Check its routes and its firewall.") \
	X(VIP_WITHDRAWN, "vip-withdrawn", "all backends of the VIP are down, so no mux announces it", \
	  "`anantactl vip show VIP` says what is wrong with each.") \
	X(BLACKHOLED, "blackholed", "the VIP is black-holed, so no mux announces it", \
	  "`anantactl vip restore VIP` ends that.") \
	X(DIVERTED, "diverted", "the VIP is diverted, and its packets did not come back from the scrubber", \
	  "Check the scrubber, or end the diversion with `anantactl vip restore VIP`.") \
	X(NOT_ANNOUNCED, "not-announced", "no mux announces the VIP's route", \
	  "`anantactl status` and `anantactl mux list` say why.") \
	X(ROUTE_NOT_ACCEPTED, "route-not-accepted", \
	  "no packet reached a mux, and the muxes have never counted one for this VIP", \
	  "The routers probably have no route to it. Check that their prefix list accepts the VIP.") \
	X(ROUTE_LOST, "route-lost", "no packet reached the site", \
	  "The route is gone, or a filter drops the packets. Check the routers' routes and prefix lists, and `anantactl " \
	  "status`.") \
	X(NOT_SEEN, "not-seen", "the muxes saw no packet from this machine's address, although the VIP is busy", \
	  "Behind NAT, repeat with --client and the public address. Otherwise check the routes and filters on the way.") \
	X(NO_ENDPOINT, "no-endpoint", "the VIP has no endpoint for this protocol and port", \
	  "`anantactl vip show VIP` lists its endpoints.") \
	X(ENDPOINT_DOWN, "endpoint-down", "the endpoint has no backend that can take new connections", \
	  "`anantactl vip show VIP` says why.") \
	X(ACCESS_LIST, "access-list", "the endpoint's access list denies this client", \
	  "Check `allow` and `deny` in the VIP's document.") \
	X(LIMIT, "limit", "the VIP's limits drop packets", \
	  "Raise `limits` in the VIP's document. `anantactl top` shows its rates.") \
	X(EGRESS_LIMIT, "egress-limit", "the DIP's egress limit drops its replies", \
	  "Raise it with `anantactl dip set DIP --egress-pps N` or `--egress-bps N`.") \
	X(SECURITY_GROUP, "security-group", "no rule of the backend's security groups admits the connection", \
	  "A rule must admit this client at the backend's port, not the VIP's. See `anantactl dip show DIP`.") \
	X(VM_CLOSED, "vm-closed", "the VM is closed, as a tenant's VM is by default", \
	  "Open the port with `anantactl vip give VIP DIP --open PORT`, or with a security group.") \
	X(DROPPED, "dropped", "a mux or agent drops the packets", "`anantactl status` and `anantactl explain` say more.") \
	X(HOST_NOT_REACHED, "host-not-reached", "a mux forwarded the packets, but the backend's host did not report them", \
	  "Check the host's agent, and the routes and filters between muxes and hosts. See `anantactl status`.") \
	X(PORT_CLOSED, "port-closed", "the VM refuses the connection: nothing listens on that port", \
	  "Correct the backend's port in the VIP's document, or start the service.") \
	X(VM_SILENT, "vm-silent", "the packets were delivered to the VM, which did not answer", \
	  "Check the VM's firewall, its default route and the service.") \
	X(UDP_UNANSWERED, "udp-unanswered", \
	  "the datagrams were delivered to the backend, which neither answered nor refused them", \
	  "The way in works. Many UDP services ignore unknown requests, so test the way back with a real client.") \
	X(NO_WAY_BACK, "no-way-back", "the backend answered and the host sent the reply, but it did not arrive", \
	  "Replies leave the host with the VIP as their source. Check the network's source filters (uRPF, ACLs, port " \
	  "security).") \
	X(REFUSED, "refused", "the connections were refused, most likely by a backend on whose port nothing listens", \
	  "Check the backends' ports with `anantactl vip show VIP`. A firewall on the way can also refuse connections.") \
	X(UNKNOWN, "unknown", "the connections failed, and could not be followed through the site", \
	  "Following them needs a complete capture; the note below says what prevented it.") \
	X(NOT_ANNOUNCED_ON_SEGMENT, "not-announced", "no mux answers ARP or ND for the VIP", \
	  "Another machine may have the address, or it is outside the muxes' subnet. `anantactl status` says why.") \
	X(ROUTE_NOT_ACCEPTED_ON_SEGMENT, "route-not-accepted", \
	  "no packet reached a mux, and the muxes have never counted one for this VIP", SEGMENT_ADVICE) \
	X(ROUTE_LOST_ON_SEGMENT, "route-lost", "no packet reached the site", SEGMENT_ADVICE) \
	X(PORT_CLOSED_AT_SERVER, "port-closed", "the server refuses the connection", \
	  "Run `ss -lntu` there: the service must listen on that port, and not only on 127.0.0.1. A firewall can also " \
	  "refuse.") \
	X(VM_SILENT_AT_SERVER, "vm-silent", "the packets were delivered to the server, which did not answer", \
	  "Open that port in the server's firewall, on all interfaces. `anantactl doctor --local` there checks its " \
	  "routes.")
// clang-format on
