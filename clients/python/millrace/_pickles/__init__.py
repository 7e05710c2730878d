# SPDX-License-Identifier: Apache-2.0
"""Pickles calls and results, in the client and on workers."""
