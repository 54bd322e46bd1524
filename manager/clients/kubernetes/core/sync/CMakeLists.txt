ananta_pure_library(kube_sync SOURCES checks.c claims.c gap_text.c groups.c health.c loop.c objects.c plan.c requests.c sharing.c status.c
                    swaps.c writes.c DEPENDS kube_mapping manager_core)
