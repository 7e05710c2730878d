# SPDX-License-Identifier: Apache-2.0
# Prints how to reach a fleet with TLS.

- name: The settings for millrace, Python and curl
  ansible.builtin.debug:
    msg:
      - export MILLRACE_URL=https://{{ gateway_address }}:{{ gateway_port }} MILLRACE_API_KEY=@{{ client_key_file | quote }}
      - export MILLRACE_TLS_GATEWAY_CA_FILE={{ authority | quote }}
      - curl --cacert {{ authority | quote }} https://{{ gateway_address }}:{{ gateway_port }}/readyz
      - The authority is valid until {{ certificates.end }}.
  vars:
    authority: "{{ certificates.folder }}/authority.pem"
    client_key_file: "{{ certificates.folder | dirname }}/client.key"
  when: tls | bool
