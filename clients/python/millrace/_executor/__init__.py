# SPDX-License-Identifier: Apache-2.0
"""Turns calls into jobs, and their results into outcomes."""
