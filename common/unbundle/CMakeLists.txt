# For gateways and workers: republishes the jobs of a bundle as single messages.
add_library(unbundle STATIC unbundle.c)
target_link_libraries(unbundle PUBLIC store broker ground)
