# SPDX-License-Identifier: Apache-2.0
"""./run test: runs parts of the test suite and reports the totals. README.md has an overview."""
