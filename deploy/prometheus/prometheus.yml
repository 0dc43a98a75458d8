# For the two nodes of deploy/compose. Scrape every node by itself, never through a balancer.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files:
  - rules.yml
scrape_configs:
  - job_name: belfry
    static_configs:
      - targets: ["belfry-1:8090", "belfry-2:8090"]
