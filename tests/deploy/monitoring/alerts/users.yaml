# SPDX-License-Identifier: Apache-2.0
# The limits and waiting times of the alarms on refusals, space, failed jobs and lost messages.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: all submits are refused for eleven minutes
    interval: 1m
    input_series:
      - {series: 'millrace_submits_refused_total{error="store-full"}', values: '0x5 20+20x10 220x10'}
      - {series: 'millrace_jobs_accepted_total{kind="hash"}', values: '0+20x5 100x10 120+20x10'}
    alert_rule_test:
      - {alertname: MillraceSubmitsRefused, eval_time: 10m, exp_alerts: []}
      - {alertname: MillraceSubmitsRefused, eval_time: 11m, exp_alerts: [{exp_labels: {severity: critical}}]}
      - {alertname: MillraceSubmitsRefused, eval_time: 20m, exp_alerts: []}
  - name: refusals for one minute, in an otherwise idle fleet
    interval: 1m
    input_series:
      - {series: 'millrace_submits_refused_total{error="store-down"}', values: '0x5 900x20'}
      - {series: 'millrace_jobs_accepted_total{kind="hash"}', values: '0x25'}
    alert_rule_test:
      - {alertname: MillraceSubmitsRefused, eval_time: 11m, exp_alerts: []}
  - name: 4 % are refused, and later 6 %
    interval: 1m
    input_series:
      - {series: 'millrace_submits_refused_total{error="busy"}', values: '0+4x10 46+6x10'}
      - {series: 'millrace_jobs_accepted_total{kind="hash"}', values: '0+95x21'}
    alert_rule_test:
      - {alertname: MillraceSubmitsRefused, eval_time: 10m, exp_alerts: []}
      - {alertname: MillraceSubmitsRefused, eval_time: 20m, exp_alerts: [{exp_labels: {severity: critical}}]}

  - name: Redis stays where results are dropped, and then fills
    interval: 1m
    input_series:
      - {series: 'millrace_store_used_ratio{pod="a"}', values: '0.9x9 0.91x4 0.5x5'}
    alert_rule_test:
      - {alertname: MillraceRedisNearlyFull, eval_time: 11m, exp_alerts: []}
      - {alertname: MillraceRedisNearlyFull, eval_time: 12m, exp_alerts: [{exp_labels: {severity: warning}}]}
      - {alertname: MillraceRedisNearlyFull, eval_time: 15m, exp_alerts: []}
  - name: the disk for blobs fills
    interval: 1m
    input_series:
      - {series: 'millrace_blob_used_ratio{limit="disk"}', values: '0.89x9 0.91x10'}
      - {series: 'millrace_blob_used_ratio{limit="quota"}', values: '0x20'}
    alert_rule_test:
      - {alertname: MillraceBlobsNearlyFull, eval_time: 14m, exp_alerts: []}
      - {alertname: MillraceBlobsNearlyFull, eval_time: 15m, exp_alerts: [{exp_labels: {severity: warning, limit: disk}}]}
  - name: the blob directory of one gateway hangs
    interval: 1m
    input_series:
      - {series: 'millrace_blob_dir_hangs{pod="a"}', values: '0x4 1x2 0x5'}
      - {series: 'millrace_blob_dir_hangs{pod="b"}', values: '0x13'}
    alert_rule_test:
      - {alertname: MillraceBlobDirectoryHangs, eval_time: 5m, exp_alerts: []}
      - {alertname: MillraceBlobDirectoryHangs, eval_time: 6m, exp_alerts: [{exp_labels: {severity: critical}}]}
      - {alertname: MillraceBlobDirectoryHangs, eval_time: 8m, exp_alerts: []}

  - name: of run 30 % fail, of hash 20 %, and of image all nine, which two gateways report
    interval: 1m
    input_series:
      - {series: 'millrace_jobs_ended_total{kind="run", state="failed"}', values: '0x4 30x30'}
      - {series: 'millrace_jobs_ended_total{kind="run", state="completed"}', values: '5000x4 5070x30'}
      - {series: 'millrace_jobs_ended_total{kind="run", state="cancelled"}', values: '0x4 900x30'}
      - {series: 'millrace_jobs_ended_total{kind="hash", state="failed"}', values: '0+20x35'}
      - {series: 'millrace_jobs_ended_total{kind="hash", state="completed"}', values: '0+80x35'}
      - {series: 'millrace_jobs_ended_total{kind="image", state="failed", pod="a"}', values: '0x4 9x30'}
      - {series: 'millrace_jobs_ended_total{kind="image", state="failed", pod="b"}', values: '0x4 9x30'}
    alert_rule_test:
      - {alertname: MillraceJobsFailing, eval_time: 9m, exp_alerts: []}
      - {alertname: MillraceJobsFailing, eval_time: 10m, exp_alerts: [{exp_labels: {severity: warning, kind: run}}]}
      - {alertname: MillraceJobsFailing, eval_time: 21m, exp_alerts: []}
  - name: Redis loses the last of many old failures
    interval: 1m
    input_series:
      - {series: 'millrace_jobs_ended_total{kind="run", state="failed"}', values: '500x4 499x20'}
      - {series: 'millrace_jobs_ended_total{kind="run", state="completed"}', values: '9000+1x25'}
    alert_rule_test:
      - {alertname: MillraceJobsFailing, eval_time: 12m, exp_alerts: []}

  - name: a queue is purged
    interval: 1m
    input_series:
      - {series: 'millrace_messages_lost_total{outcome="again"}', values: '0x4 276x30'}
      - {series: 'millrace_messages_lost_total{outcome="failed"}', values: '0x35'}
    alert_rule_test:
      - {alertname: MillraceMessagesLost, eval_time: 4m, exp_alerts: []}
      - {alertname: MillraceMessagesLost, eval_time: 5m, exp_alerts: [{exp_labels: {severity: warning, outcome: again}}]}
      - {alertname: MillraceMessagesLost, eval_time: 21m, exp_alerts: []}
