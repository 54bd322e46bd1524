// Linked into a manager with --wrap, this makes the Raft library compact its log after a few entries.

enum { SHORT_LOG_ENTRIES = 8 };

void set_real_threshold(void *raft, unsigned n) __asm__("__real_raft_set_snapshot_threshold");
void set_real_trailing(void *raft, unsigned n) __asm__("__real_raft_set_snapshot_trailing");
void set_short_threshold(void *raft, unsigned n) __asm__("__wrap_raft_set_snapshot_threshold");
void set_short_trailing(void *raft, unsigned n) __asm__("__wrap_raft_set_snapshot_trailing");

void set_short_threshold(void *raft, unsigned n)
{
	set_real_threshold(raft, SHORT_LOG_ENTRIES);
}

void set_short_trailing(void *raft, unsigned n)
{
	set_real_trailing(raft, SHORT_LOG_ENTRIES);
}
