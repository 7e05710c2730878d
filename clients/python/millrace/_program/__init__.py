# SPDX-License-Identifier: Apache-2.0
"""Selects and sends the files and packages that the calls need."""
