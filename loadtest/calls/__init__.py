# SPDX-License-Identifier: Apache-2.0
"""./run bench python: the same Python calls on Millrace, a local process pool, Ray and Dask."""
