# SPDX-License-Identifier: Apache-2.0
# Derived from the inventory and from tasks/redis_inspect.yml. An inventory cannot override these.

redis_shared_name: millrace-redis
redis_node_drop_in: /etc/systemd/system/redis-server.service.d/millrace-node.conf

# The host of a single Redis comes first, because a primary that stops prefers the first node as its successor.
redis_first_host: "{{ groups['servers'][0] }}"
redis_other_hosts: "{{ groups.get('millrace_redis', []) | difference([redis_first_host]) | sort }}"
redis_node_hosts: "{{ [redis_first_host] + redis_other_hosts if groups.get('millrace_redis') else [] }}"
redis_node_addresses: "{{ redis_node_hosts | map('extract', hostvars) | map(attribute='address', default='') | list }}"
redis_bind_address: "{{ address if redis_node_hosts else server_address }}"

redis_first_state: "{{ hostvars[redis_first_host].redis_found.stdout | default('') }}"
redis_node_states: "{{ redis_node_hosts | map('extract', hostvars) | map(attribute='redis_found.stdout', default='') | list }}"
# A reinstalled first host must not start as a single Redis: programs would use it, although it is empty.
redis_is_single: "{{ inventory_hostname in groups['servers'] and redis_step != 'keep' }}"
