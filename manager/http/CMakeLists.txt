ananta_library(metrics_page SOURCES http_request.c page_server.c DEPENDS io metrics_text)
