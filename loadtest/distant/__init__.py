# SPDX-License-Identifier: Apache-2.0
"""The cases of the benchmark `network`, and the delaying proxy that they share."""
