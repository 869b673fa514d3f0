global: {scrape_interval: 2s, evaluation_interval: 2s}
rule_files: [alerts.yml]
alerting:
  alertmanagers: [{static_configs: [{targets: ["alertmanager:9093"]}]}]
scrape_configs:
  - {job_name: web, static_configs: [{targets: ["web:8000"]}]}
