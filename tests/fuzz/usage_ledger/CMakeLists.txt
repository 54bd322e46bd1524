ananta_fuzz_target(usage-ledger SOURCES fuzz_usage_ledger.c DEPENDS agent_core wire)
