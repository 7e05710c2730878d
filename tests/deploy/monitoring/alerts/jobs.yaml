# SPDX-License-Identifier: Apache-2.0
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: a backlog that gets old, of one kind
    interval: 1m
    input_series:
      - {series: 'millrace_oldest_pending_seconds{kind="hash", pod="a"}', values: '540+60x20'}
      - {series: 'millrace_oldest_pending_seconds{kind="hash", pod="b"}', values: '540+60x20'}
      - {series: 'millrace_oldest_pending_seconds{kind="spin", pod="a"}', values: '0x20'}
    alert_rule_test:
      - {alertname: MillraceBacklogOld, eval_time: 6m, exp_alerts: []} # not for five minutes yet
      - {alertname: MillraceBacklogOld, eval_time: 8m, exp_alerts: [{exp_labels: {severity: warning, kind: hash}}]}
  - name: a burst that nodes are started for
    interval: 1m
    input_series:
      - {series: 'millrace_oldest_pending_seconds{kind="hash", pod="a"}', values: '0+60x9 0x20'}
    alert_rule_test:
      - {alertname: MillraceBacklogOld, eval_time: 15m, exp_alerts: []}

  - name: a message that no worker could take, as workers count it
    interval: 1m
    input_series:
      - {series: 'millrace_dead_messages_total{pod="a"}', values: '3x5 4x30'}
      - {series: 'rabbitmq_detailed_queue_messages_ready{queue="millrace.hash"}', values: '0+10x40'}
    alert_rule_test:
      - {alertname: MillraceDeadQueueGrows, eval_time: 5m, exp_alerts: []}
      - {alertname: MillraceDeadQueueGrows, eval_time: 10m, exp_alerts: [{exp_labels: {severity: warning}}]}
      - {alertname: MillraceDeadQueueGrows, eval_time: 25m, exp_alerts: []} # it grows no more
  - name: one that RabbitMQ itself moved there
    interval: 1m
    input_series:
      - {series: 'millrace_dead_messages_total{pod="a"}', values: '3x20'}
      - {series: 'rabbitmq_detailed_queue_messages_ready{queue="millrace.dead"}', values: '7x5 8x15'}
    alert_rule_test:
      - {alertname: MillraceDeadQueueGrows, eval_time: 5m, exp_alerts: []}
      - {alertname: MillraceDeadQueueGrows, eval_time: 10m, exp_alerts: [{exp_labels: {severity: warning}}]}
  - name: a dead queue that is emptied
    interval: 1m
    input_series:
      - {series: 'rabbitmq_detailed_queue_messages_ready{queue="millrace.dead"}', values: '8x5 0x15'}
    alert_rule_test:
      - {alertname: MillraceDeadQueueGrows, eval_time: 10m, exp_alerts: []}

  - name: a job too few in the books
    interval: 1m
    input_series:
      - {series: 'millrace_books_difference{pod="a"}', values: '0 -1x10'}
      - {series: 'millrace_audits_total{pod="a", result="wrong"}', values: '0x11'}
    alert_rule_test:
      - {alertname: MillraceAuditMismatch, eval_time: 0m, exp_alerts: []}
      - {alertname: MillraceAuditMismatch, eval_time: 2m, exp_alerts: [{exp_labels: {severity: critical}}]}
  - name: an audit that found something
    interval: 1m
    input_series:
      - {series: 'millrace_books_difference{pod="a"}', values: '0x100'}
      - {series: 'millrace_audits_total{pod="a", result="ok"}', values: '0+1x100'}
      - {series: 'millrace_audits_total{pod="a", result="wrong"}', values: '0x5 1x100'}
    alert_rule_test:
      - {alertname: MillraceAuditMismatch, eval_time: 5m, exp_alerts: []}
      - {alertname: MillraceAuditMismatch, eval_time: 10m, exp_alerts: [{exp_labels: {severity: critical}}]}
      - {alertname: MillraceAuditMismatch, eval_time: 70m, exp_alerts: []}

  - name: a product that did not stand its check
    interval: 1m
    input_series:
      - {series: 'millrace_unverified_products_total{pod="a"}', values: '2x5 3x10'}
    alert_rule_test:
      - {alertname: MillraceProductWrong, eval_time: 5m, exp_alerts: []}
      - {alertname: MillraceProductWrong, eval_time: 10m, exp_alerts: [{exp_labels: {severity: critical}}]}
