# SPDX-License-Identifier: Apache-2.0
# Three Redis nodes with Sentinel. The chart's script redis-node decides the roles; no file and no task here names one.

- name: Redis's package
  ansible.builtin.apt:
    name: redis-server
    install_recommends: false
    update_cache: "{{ refresh_packages }}"
    cache_valid_time: "{{ 86400 if refresh_packages | bool else 0 }}"
  when: inventory_hostname != redis_first_host and redis_found.stdout != 'node'
- name: An existing Redis keeps its data
  ansible.builtin.import_tasks: redis_append.yml
- name: The folders for the script and the drop-in
  ansible.builtin.file:
    path: "{{ item }}"
    state: directory
    mode: u+rwx,go+rx
  loop: [/usr/local/libexec, "{{ redis_node_drop_in | dirname }}"]
- name: The script that runs a node
  ansible.builtin.copy:
    src: "{{ repository }}/deploy/helm/millrace/files/redis/redis-node"
    dest: /usr/local/libexec/redis-node
    mode: "0755"
- name: The command that calls it with this node's settings
  ansible.builtin.template:
    src: redis_node.sh.j2
    dest: /usr/local/sbin/redis-node
    mode: "0750"
    group: redis
  no_log: true
# Before the settings: with those alone, a reboot would start an empty primary that programs can reach.
- name: Redis's unit runs that command
  ansible.builtin.template:
    src: redis_node.unit.j2
    dest: "{{ redis_node_drop_in }}"
    mode: "0644"
- name: Redis's settings
  ansible.builtin.import_tasks: redis_settings.yml

# Asks the running node, so that a run completes what an interrupted one began.
- name: Whether the node must restart # absent: it is stopped, listens only on loopback, or has another password or protocol
  ansible.builtin.shell:
    cmd: |
      if REDISCLI_AUTH=$(cat) timeout 10 redis-cli -h {{ address }} {{ '--tls --cacert ' ~ authority_file if tls | bool else '' }} ping 2>&1 |
          grep -Eq 'refused|WRONGPASS|SSL_connect|reset by peer'; then echo absent
      elif sha256sum --check --status /run/redis/started-with; then echo current
      else echo outdated
      fi
    stdin: "{{ redis_password }}"
  register: redis_running
  changed_when: false
  no_log: true
- name: Absent nodes start together # without a primary, each waits for the other two
  ansible.builtin.systemd:
    name: redis-server
    daemon_reload: true
    enabled: true
    state: "{{ 'restarted' if redis_running.stdout == 'absent' else 'started' }}"
- name: Gateways and workers reach the node, before it can become the primary
  ansible.builtin.wait_for:
    host: "{{ node_address }}"
    port: 6379
    timeout: 60
    msg: "{{ item }} cannot reach {{ node_address }}:6379. Check the firewall and Redis's log, and run again."
  vars:
    node_address: "{{ hostvars[inventory_hostname].address }}"
  delegate_to: "{{ item }}"
  ignore_unreachable: true
  loop: "{{ groups['gateways'] | union(groups.get('workers', [])) }}"
- name: Outdated nodes restart in turn
  ansible.builtin.include_tasks: redis_restart.yml
  loop: "{{ redis_node_hosts }}" # a former single Redis is first, since it is ready only after its restart
  loop_control: {loop_var: restarting}
  when: hostvars[restarting].redis_running.stdout | default('') == 'outdated'
- name: All nodes are ready
  ansible.builtin.import_tasks: redis_ready.yml
- name: All Sentinels reach each other
  ansible.builtin.import_tasks: redis_sentinels.yml
  vars: {sentinel_hosts: "{{ redis_node_hosts }}"}
