# SPDX-License-Identifier: Apache-2.0
"""`up`, `down`, `join` and `demo`. README.md has an overview."""
