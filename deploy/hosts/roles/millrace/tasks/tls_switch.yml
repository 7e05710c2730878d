# SPDX-License-Identifier: Apache-2.0
# Stops what has another protocol or authority than the fleet after this run. Later plays start it again.
# The patterns match nothing on a host that lacks the unit.

- name: Gateways and workers stop
  when: tls_is_switched or tls_found.stdout_lines | difference(['servers ' ~ tls_wanted, 'programs ' ~ tls_wanted]) | length > 0
  block:
    - name: Workers stop first # they need the others to finish their jobs or to hand them back
      ansible.builtin.command: systemctl stop millrace-worker.*
    - name: Gateways stop
      ansible.builtin.command: systemctl stop millrace-api.*
# A restart by a handler would be forgotten if this run is interrupted.
- name: RabbitMQ stops
  ansible.builtin.command: systemctl stop rabbitmq-server.*
  when: tls_is_switched and inventory_hostname in groups['servers']
- name: Redis stops
  ansible.builtin.command: systemctl stop redis-server.*
  when: tls_is_switched and redis_found.stdout | default('') in ['single', 'node']
- name: The authority's certificate
  ansible.builtin.copy:
    src: "{{ certificates.folder }}/authority.pem"
    dest: "{{ authority_file }}"
    mode: "0644"
  when: tls | bool
