# SPDX-License-Identifier: Apache-2.0
# A worker.

- name: Settings
  ansible.builtin.template:
    src: worker.env.j2
    dest: /etc/millrace/worker.env
    mode: "0644"
  register: settings
- name: The key with which it fetches blobs
  ansible.builtin.copy:
    content: "{{ worker_key }}\n"
    dest: /etc/millrace/worker.key
    mode: "0640"
    group: millrace
  register: key
  no_log: true
- name: Room beside its unit
  ansible.builtin.file:
    path: /etc/systemd/system/millrace-worker.service.d
    state: directory
    mode: "0755"
- name: The time that its jobs have to finish
  ansible.builtin.template:
    src: grace.conf.j2
    dest: /etc/systemd/system/millrace-worker.service.d/grace.conf
    mode: "0644"
- name: Its commands cannot read the key of a gateway on this host, which has the same user
  ansible.builtin.copy:
    content: |
      # Written by deploy/hosts/site.yml.
      [Service]
      InaccessiblePaths=-/etc/millrace/gateway
    dest: /etc/systemd/system/millrace-worker.service.d/gateway-key.conf
    mode: "0644"
- name: The packages of the environments
  ansible.builtin.apt:
    name: "{{ environment_packages }}"
    install_recommends: false
  when: sent_programs | bool
  register: interpreters
- name: Namespaces for sent programs # under another name than a copy by hand, which must stay
  ansible.builtin.file:
    src: "{{ '/usr/local/share/doc/millrace/examples/programs.conf' if sent_programs | bool else omit }}"
    path: /etc/systemd/system/millrace-worker.service.d/sent-programs.conf
    state: "{{ 'link' if sent_programs | bool else 'absent' }}"
- name: What an interrupted run has left
  ansible.builtin.import_tasks: outdated.yml
  vars: {unit: millrace-worker, own_files: worker.env worker.key}
- name: It runs, and starts with the host
  ansible.builtin.systemd:
    name: millrace-worker
    daemon_reload: true
    enabled: true
    state: >-
      {{ 'restarted' if must_restart or settings.changed or key.changed or interpreters.changed
      or newer.stdout | default('') else 'started' }}
