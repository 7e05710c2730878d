# SPDX-License-Identifier: Apache-2.0
"""./run test: runs parts of the test suite and reports their sum. README.md has an overview."""
