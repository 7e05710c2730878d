# SPDX-License-Identifier: Apache-2.0
# What an inventory may say otherwise, at all hosts, a group or one.

# Where the others reach the servers and the first gateway: at the host's `address`, or its name in the inventory.
server_address: "{{ hostvars[groups['servers'][0]].address | default(groups['servers'][0]) }}"
gateway_address: "{{ hostvars[groups['gateways'][0]].address | default(groups['gateways'][0]) }}"
gateway_port: 8080
# For all hosts. false: keys and passwords travel in clear. A fleet that runs without TLS must say true or false.
tls: true
# Further names or addresses by which clients reach the gateways, separated by blanks.
gateway_names: ""
# Only with the group millrace_redis, and for all hosts: 1 turns its three nodes back into a single Redis.
redis_replicas: 3

# Lines for the environment of the daemons, as in docs/reference/settings.md; millrace_settings may stand at a host or a group.
millrace_settings: {}
# Variables that only gateways get, such as MILLRACE_BLOB_BUCKET and AWS_SECRET_ACCESS_KEY.
gateway_settings: {}
# The gateways' MILLRACE_BUCKETS_FILE, a file of this machine.
buckets_file: ""
grace_seconds: 30
# The list of docs/guide/commands.md, a file of this machine. Its programs must be on the worker hosts.
commands_file: ""
# true, for all hosts: clients may send programs and Python functions, which run in the environments of this list.
sent_programs: false
environments_file: "{{ repository }}/deploy/python/environments.json"
# Debian's packages that these environments need on the workers.
environment_packages: [locales-all, python3, python3-cloudpickle, python3-numpy, tzdata]
# false: workers reach large inputs and results through the gateway. true: one directory is mounted as
# /var/lib/millrace/blobs on all gateways and workers; the playbook does not mount it. List it in /etc/fstab, so that
# the units wait for it; for NFS with the options hard,lookupcache=positive.
shares_directory: false

repository: "{{ playbook_dir | dirname | dirname }}"
build: "{{ repository }}/build/release"
# false: what is to be copied to /usr/local lies in usr/local of the staging folder already.
build_here: true
staging: "{{ repository }}/build/staging"
# false: apt uses the package lists that a host has, however old they are.
refresh_packages: true

# Made when they are missing; they stay on this machine and on the hosts.
secrets: "{{ lookup('ansible.builtin.env', 'HOME') }}/.millrace/secrets"
amqp_password: "{{ lookup('ansible.builtin.password', secrets ~ '/amqp', length=32, chars=['ascii_letters', 'digits']) }}"
redis_password: "{{ lookup('ansible.builtin.password', secrets ~ '/redis', length=32, chars=['ascii_letters', 'digits']) }}"
worker_key: "{{ lookup('ansible.builtin.password', secrets ~ '/worker.key', length=40, chars=['ascii_letters', 'digits']) }}"
client_key: "{{ lookup('ansible.builtin.password', secrets ~ '/client.key', length=40, chars=['ascii_letters', 'digits']) }}"

# Debian 12's, of what the programs are linked with.
libraries:
  - libcurl4
  - libexpat1
  - libglib2.0-0
  - libgnutls30
  - libhiredis0.14
  - libjansson4
  - libmicrohttpd12
  - libopenblas0-pthread
  - librabbitmq4
  - libseccomp2
  - libssl3
  - libturbojpeg0
  - libuv1
  - libvips42
  - libxxhash0
  - zlib1g
