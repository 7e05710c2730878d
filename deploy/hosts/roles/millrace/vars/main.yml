# SPDX-License-Identifier: Apache-2.0
# Derived from the inventory and from tasks/*_inspect.yml. An inventory cannot override these.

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

fleet_hosts: "{{ (groups['servers'] + redis_node_hosts + groups['gateways'] + groups.get('workers', [])) | unique }}"
# hostvars lacks the role's defaults, so '' means that the inventory is silent.
tls_choices: >-
  {{ fleet_hosts | map('extract', hostvars) | map(attribute='tls', default='') | map('lower') | unique | list }}
tls_wanted: "{{ certificates.checksum if tls | bool else 'plain' }}"
authority_file: /etc/ssl/millrace-authority.pem
redis_certificate_file: /etc/redis/millrace.pem

certificates: "{{ certificates_made.stdout | from_json }}"
# A certificate and its key are installed as one file, so that they change together.
gateway_pem: "{{ query('file', certificates.folder ~ '/gateway.pem', certificates.folder ~ '/gateway.key') | join('\n') }}\n"
servers_pem: "{{ query('file', certificates.folder ~ '/servers.pem', certificates.folder ~ '/servers.key') | join('\n') }}\n"
gateway_certificate_names: >-
  {{ ['localhost', '127.0.0.1'] + groups['gateways']
     + groups['gateways'] | map('extract', hostvars) | map(attribute='gateway_names', default='') | flatten
     + groups['gateways'] | map('extract', hostvars) | map(attribute='address', default='') | list
     + groups['gateways'] | map('extract', hostvars) | map(attribute='ansible_host', default='') | list
     + fleet_hosts | map('extract', hostvars) | map(attribute='gateway_address', default='') | list }}
# The nodes' shared name is always there, so that the step to three nodes needs no new certificate.
server_certificate_names: >-
  {{ [redis_shared_name, hostvars[redis_first_host].address | default(redis_first_host)]
     + fleet_hosts | map('extract', hostvars) | map(attribute='server_address', default='') | list }}
