# Scrapes the nodes of docker-compose.yml. For other deployments, replace the targets with the HTTP port of each node.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: varve
    static_configs:
      - targets: [varve1:9080, varve2:9080, varve3:9080]
    # compose.shards.yml adds such a file.
    file_sd_configs:
      - files: [targets-*.yml]
