# SPDX-License-Identifier: Apache-2.0
"""tools/release.py keeps this equal to the version of the programs."""
__version__ = "0.7.0"
