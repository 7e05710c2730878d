# For gateways and workers: frees disk space by deleting fetched results.
add_library(reclaim STATIC reclaim.c)
target_link_libraries(reclaim PUBLIC store blob ground)
