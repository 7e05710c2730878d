# SPDX-License-Identifier: Apache-2.0
# What gateways and workers have in common: programs, libraries, the user, where the servers are.

- name: One name for the Redis nodes
  ansible.builtin.import_tasks: redis_name.yml
  when: redis_node_hosts | length > 0
- name: Libraries
  ansible.builtin.apt:
    name: "{{ libraries }}"
    install_recommends: false
    update_cache: "{{ refresh_packages }}"
    cache_valid_time: "{{ 86400 if refresh_packages | bool else 0 }}" # any other value than 0 implies update_cache
- name: Programs, units, manual
  ansible.builtin.unarchive: # one step for all files; a copy takes half a second for each
    src: "{{ staging }}.tar"
    dest: /usr/local
  register: programs
- name: The user and the folder of settings
  ansible.builtin.shell: systemd-sysusers millrace.conf && systemd-tmpfiles --create millrace.conf
  changed_when: false
- name: The folder for a gateway's key # on every host, because a worker's unit can hide only what exists at its start
  ansible.builtin.file:
    path: /etc/millrace/gateway
    state: directory
    mode: "0750"
    group: millrace
- name: Where the servers are
  ansible.builtin.template:
    src: common.env.j2
    dest: /etc/millrace/common.env
    mode: "0600"
  register: common
  no_log: true
- name: Programs that jobs of kind command may run
  ansible.builtin.copy:
    src: "{{ commands_file }}"
    dest: /etc/millrace/commands.json
    mode: "0640"
    group: millrace
  when: commands_file != ""
  register: commands
- name: The environments of sent programs
  ansible.builtin.copy:
    src: "{{ environments_file }}"
    dest: /etc/millrace/environments.json
    mode: "0640"
    group: millrace
    backup: true # an administrator may have written one
  when: sent_programs | bool
  register: environments
- name: What runs is no longer what should
  ansible.builtin.set_fact:
    must_restart: "{{ programs.changed or common.changed or commands.changed or environments.changed }}"
