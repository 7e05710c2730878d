# SPDX-License-Identifier: Apache-2.0
"""The local fleet: RabbitMQ, Redis, the gateway and the workers of one machine.

    cli         the command line of `./run` and `millrace`
    up, down    these verbs
    flags       the flags that verbs share, and the types of their values
    layout      where programs, servers and the Python client are, in a checkout or a prefix
    machine     the CPUs and the memory of the machine, cgroup or Slurm allocation
    settings    the daemons' settings in the user's environment
    supervisor  keeps the programs of one fleet alive, and takes them down
    daemons     the settings of that fleet's gateway and workers
    scaler      how many workers there should be
    keys        the gateway's copy of the user's key file, kept up to date
    buckets     the workers' environment, if the fleet uses buckets
    builder     the entry that lets the fleet build packages with the user's uv
    share       `up --share`; token_file is its token, and exposure keeps that from jobs
    join        `join`, with reach (finds the fleet), lists (environments), join_time, join_folder and joined_worker
    servers     how a private RabbitMQ and Redis are started
    relocation  RabbitMQ's files in a data folder that was moved or copied
    folder      the data folder: lock, ports and names that survive a restart
    host_file   the host that uses a data folder, if hosts share it
    process     one child process, from fork to the last signal
    demo        what a stranger sees first

Standard library only: it runs on a fresh Debian before any package is there.
"""
