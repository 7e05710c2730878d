# SPDX-License-Identifier: Apache-2.0
"""Who may use a fleet, and what it may run: keys, certificates, environments and the token."""
