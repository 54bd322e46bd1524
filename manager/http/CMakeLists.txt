ananta_library(metrics_page SOURCES ../cli/metrics/http_request.c ../cli/metrics/page_server.c DEPENDS io metrics_text)
