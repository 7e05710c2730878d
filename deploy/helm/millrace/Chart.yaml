# SPDX-License-Identifier: Apache-2.0
apiVersion: v2
name: millrace
description: A fleet for CPU-bound jobs, with workers that scale from zero
type: application
version: 0.7.0
appVersion: 0.7.0
kubeVersion: ">=1.30.0-0"
