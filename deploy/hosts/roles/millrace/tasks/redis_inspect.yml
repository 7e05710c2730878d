# SPDX-License-Identifier: Apache-2.0
# Finds what Redis each host runs, and refuses an inventory that would lose data. Changes nothing.

- name: The state of Redis # node, single, foreign (in use, but not set up by this playbook) or unused
  ansible.builtin.shell: |
    if [ -e {{ redis_node_drop_in }} ]; then echo node
    elif grep -qsx '# BEGIN millrace' /etc/redis/redis.conf; then echo single
    elif grep -Eqs '^(requirepass|appendonly yes)' /etc/redis/redis.conf; then echo foreign
    elif timeout 10 redis-cli info keyspace | grep -Eq '^db|NOAUTH'; then echo foreign
    else echo unused
    fi
  register: redis_found
  changed_when: false
  check_mode: false
- name: The inventory names the nodes that run
  ansible.builtin.fail:
    msg: >-
      {{ redis_first_host }} is one of three Redis nodes, and another may have newer data. Put the group millrace_redis back.
      For a single Redis, run with it and redis_replicas=1 first.
  when: not redis_node_hosts and redis_first_state == 'node'
  run_once: true
- name: The group millrace_redis is valid
  ansible.builtin.fail:
    msg: "{{ item.error }}"
  when: not item.valid
  loop: "{{ rules if redis_node_hosts else [] }}"
  loop_control: {label: ""}
  run_once: true
  vars:
    rules:
      - valid: "{{ redis_other_hosts | length == 2 and redis_first_host in groups['millrace_redis'] }}"
        error: The group millrace_redis must have three hosts, and {{ redis_first_host }} must be one of them.
      - valid: >-
          {{ redis_node_addresses | select('match', '(?!127[.])[0-9.]+$|[0-9a-f]+:[0-9a-f:]+$') | unique | list
             == redis_node_addresses }}
        error: Give each host of millrace_redis its own address=IP, at which the other hosts reach it.
      - valid: "{{ redis_replicas | string in ['1', '3'] }}"
        error: redis_replicas must be 1 or 3.
      - valid: "{{ not redis_node_states[1:] | intersect(['single', 'foreign']) }}"
        error: >-
          {{ redis_other_hosts | join(' or ') }} has a Redis in use, whose data a replica would overwrite.
          Choose another host, or purge its redis-server and delete /var/lib/redis.
- name: What this run does to the nodes # keep also installs three new ones
  ansible.builtin.set_fact:
    redis_step: >-
      {{ 'nothing' if not redis_node_hosts or not redis_first_state else
         ('shrink' if 'node' in redis_node_states else 'nothing') if redis_replicas | int == 1 else
         'grow' if redis_first_state == 'single' else 'keep' }}
