# For gateways and workers: room for a blob, at the cost of fetched results.
add_library(reclaim STATIC reclaim.c)
target_link_libraries(reclaim PUBLIC store blob ground)
