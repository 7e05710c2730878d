# SPDX-License-Identifier: Apache-2.0
# The settings of a single Redis, which each of three nodes also has.

- name: Redis's certificate
  ansible.builtin.copy:
    content: "{{ servers_pem }}"
    dest: "{{ redis_certificate_file }}"
    mode: "0640"
    group: redis
  when: tls | bool
  notify: Restart Redis
  no_log: true
- name: No line overrides the password # CONFIG REWRITE writes one, which may say nopass
  ansible.builtin.lineinfile:
    path: /etc/redis/redis.conf
    regexp: "^user default "
    state: absent
  notify: Restart Redis
  no_log: true
- name: Redis's settings
  ansible.builtin.blockinfile:
    path: /etc/redis/redis.conf
    marker: "# {mark} millrace"
    block: "{{ lookup('ansible.builtin.template', 'redis.conf.j2') }}"
  notify: Restart Redis
  no_log: true
- name: The folder for drop-ins of Redis's unit
  ansible.builtin.file:
    path: /etc/systemd/system/redis-server.service.d
    state: directory
    mode: "0755"
- name: The script that repairs Redis's file after a power cut
  ansible.builtin.copy:
    src: "{{ repository }}/deploy/helm/millrace/files/redis/redis-repair"
    dest: /usr/local/libexec/
    mode: "0755"
    directory_mode: "0755"
- name: Redis waits for its address when the host starts, and runs that script
  ansible.builtin.template:
    src: redis.unit.j2
    dest: /etc/systemd/system/redis-server.service.d/millrace.conf
    mode: "0644"
  notify: Restart Redis
