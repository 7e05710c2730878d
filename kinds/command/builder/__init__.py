# SPDX-License-Identifier: Apache-2.0
"""The only program that the builder runs: turns a list of requirements into an archive of packages.

run/build.c starts it in the sandbox, with the interpreter that the packages are for. It needs Python 3.9 and only the
standard library. It has a network and the credentials of the indexes, so it keeps two rules:

- uv installs only from lines that requirements.py has validated, and only wheels.
- No code of a package runs. uv installs into a plain folder, which no interpreter has on its path.
"""
