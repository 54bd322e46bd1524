// The gateway that VMs see. The agent plays it.
#pragma once

// What every VM sees as its gateway, on every host, so that a VM that moves finds the same one. Locally administered;
// the rest spells "anant".
#define AGENT_GATEWAY_MAC_BYTES 0x02, 0x61, 0x6e, 0x61, 0x6e, 0x74
#define AGENT_GATEWAY_MAC           \
	{                               \
		{                           \
			AGENT_GATEWAY_MAC_BYTES \
		}                           \
	}

// fe80::1, on every host, as AGENT_GATEWAY_MAC is.
#define AGENT_GATEWAY_IP6                                    \
	{                                                        \
		0xfe, 0x80, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1 \
	}

#define AGENT_DHCP_SERVER 0xa9fe0001u // 169.254.0.1
