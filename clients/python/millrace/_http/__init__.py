# SPDX-License-Identifier: Apache-2.0
"""Sends requests to the gateways."""
