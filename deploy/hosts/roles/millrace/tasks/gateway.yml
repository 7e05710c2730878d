# SPDX-License-Identifier: Apache-2.0
# A gateway.

- name: Its certificate # the gateway reads a changed file without a restart
  ansible.builtin.copy:
    content: "{{ gateway_pem }}"
    dest: /etc/millrace/gateway/tls.pem
    mode: "0640"
    group: millrace
  when: tls | bool
  no_log: true
- name: Settings
  ansible.builtin.template:
    src: api.env.j2
    dest: /etc/millrace/api.env
    mode: "0600" # systemd reads it; a worker on this host must not
  register: settings
  no_log: true
- name: The prefixes that jobs may use # the gateway reads a changed file without a restart
  ansible.builtin.copy:
    src: "{{ buckets_file }}"
    dest: /etc/millrace/buckets.json
    mode: "0640"
    group: millrace
  when: buckets_file != ""
- name: Keys, of which it knows the checksums
  ansible.builtin.template:
    src: keys.j2
    dest: /etc/millrace/keys
    mode: "0640"
    group: millrace
  register: keys
- name: What an interrupted run has left
  ansible.builtin.import_tasks: outdated.yml
  vars: {unit: millrace-api, own_files: api.env}
- name: It runs, and starts with the host
  ansible.builtin.systemd:
    name: millrace-api
    daemon_reload: true
    enabled: true
    state: >-
      {{ 'restarted' if must_restart or settings.changed or keys.changed or newer.stdout | default('') else 'started' }}
- name: It accepts jobs
  ansible.builtin.uri:
    url: "{{ 'https' if tls | bool else 'http' }}://127.0.0.1:{{ gateway_port }}/readyz"
    validate_certs: false # gateway_settings may name a certificate that is not for this address
  register: ready
  until: ready.status == 200
  retries: 30
  delay: 1
