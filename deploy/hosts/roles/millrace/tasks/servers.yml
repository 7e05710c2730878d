# SPDX-License-Identifier: Apache-2.0
# RabbitMQ and Redis, from Debian, for others than this host to reach with a password.

- name: Packages
  ansible.builtin.apt:
    name: [rabbitmq-server, redis-server]
    install_recommends: false
    update_cache: "{{ refresh_packages }}"
    cache_valid_time: "{{ 86400 if refresh_packages | bool else 0 }}" # any other value than 0 implies update_cache
- name: Room for RabbitMQ's settings
  ansible.builtin.file:
    path: /etc/rabbitmq/conf.d
    state: directory
    mode: "0755"
- name: RabbitMQ's certificate
  ansible.builtin.copy:
    content: "{{ servers_pem }}"
    dest: /etc/rabbitmq/millrace.pem
    mode: "0640"
    group: rabbitmq
  when: tls | bool
  notify: Restart RabbitMQ
  no_log: true
- name: RabbitMQ's settings
  ansible.builtin.template:
    src: rabbitmq.conf.j2
    dest: /etc/rabbitmq/conf.d/20-millrace.conf
    mode: "0644"
  notify: Restart RabbitMQ
- name: RabbitMQ's advanced settings, unless the host has its own
  ansible.builtin.copy:
    content: |
      %% How soon (ms) a delayed message is tried again if it expired while the broker was booting.
      [{rabbit, [{dead_letter_worker_publisher_confirm_timeout, 5000}]}].
    dest: /etc/rabbitmq/advanced.config
    force: false
    mode: "0644"
  notify: Restart RabbitMQ
- name: An existing Redis keeps its data
  ansible.builtin.import_tasks: redis_append.yml
  when: redis_is_single
- name: A single Redis
  ansible.builtin.import_tasks: redis_settings.yml
  when: redis_is_single
- name: Both run with them
  ansible.builtin.meta: flush_handlers
- name: Both start with the host
  ansible.builtin.systemd:
    name: "{{ item }}"
    enabled: true
    state: started
  loop: [rabbitmq-server, redis-server]
  when: item != 'redis-server' or redis_is_single
- name: RabbitMQ answers
  ansible.builtin.command: rabbitmqctl await_startup --timeout 120
  changed_when: false

- name: RabbitMQ's users
  ansible.builtin.command: rabbitmqctl --silent list_users
  register: users
  changed_when: false
- name: The user millrace
  ansible.builtin.command:
    cmd: rabbitmqctl add_user millrace
    stdin: "{{ amqp_password }}"
  when: users.stdout is not search('(?m)^millrace\s')
  no_log: true
- name: Its password is known
  ansible.builtin.command:
    cmd: rabbitmqctl authenticate_user millrace
    stdin: "{{ amqp_password }}"
  register: login
  changed_when: false
  failed_when: false
  no_log: true
- name: Its password
  ansible.builtin.command:
    cmd: rabbitmqctl change_password millrace
    stdin: "{{ amqp_password }}"
  when: login.rc != 0
  no_log: true
- name: What it may do
  ansible.builtin.command: rabbitmqctl --silent list_user_permissions millrace
  register: permissions
  changed_when: false
- name: It may do everything on the vhost /
  ansible.builtin.command: rabbitmqctl set_permissions millrace .* .* .*
  when: permissions.stdout is not search('(?m)^/\s')
- name: Nobody needs the guest, whose password everybody knows
  ansible.builtin.command: rabbitmqctl delete_user guest
  when: users.stdout is search('(?m)^guest\s')
