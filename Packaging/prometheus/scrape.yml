# Tells Prometheus how to monitor a shardkv cluster and its proxies. Put this file next to
# prometheus.yml, with alerts.yml, and name both there:
#
#   scrape_config_files: [scrape.yml]
#   rule_files: [alerts.yml]
#
# Prometheus before 2.43 does not support scrape_config_files: copy the jobs into prometheus.yml.
#
# Lines that begin with '#:' are for clusters with TLS or logins. Remove these two characters
# where you need them.
scrape_configs:
  # Alerts and the dashboard need this name.
  - job_name: shardkv
    scrape_interval: 15s
    static_configs:
      # Port 7200 of every machine, such as 10.0.0.1:7200. These are the ports of scripts/cluster.sh.
      # Names work, too: db1.example.org:7200. If the cluster knows the node by another name or by
      # its IP address, the node's settings need http.hosts = "db1.example.org".
      - targets:
          - 127.0.0.1:7201
          - 127.0.0.1:7202
          - 127.0.0.1:7203
          - 127.0.0.1:7211
          - 127.0.0.1:7212
          - 127.0.0.1:7213
          - 127.0.0.1:7221
          - 127.0.0.1:7222
          - 127.0.0.1:7223
        labels:
          # Distinguishes clusters. The metrics of each node name its group.
          cluster: local
    # Nodes with [tls]. The certificate must contain each target as it is written above.
    #:scheme: https
    #:tls_config:
    #:  ca_file: /etc/prometheus/shardkv-ca.pem
    # If tls.http is 'mutual', Prometheus needs its own certificate.
    #:  cert_file: /etc/prometheus/shardkv-client.pem
    #:  key_file: /etc/prometheus/shardkv-client.key
    # Nodes with users or a password: a user with the right to read is enough.
    #:basic_auth:
    #:  username: prometheus
    #:  password_file: /etc/prometheus/shardkv-password

  # Alerts need this name, too.
  - job_name: shardkv-proxy
    scrape_interval: 15s
    static_configs:
      # The admin port of every proxy, such as 10.0.0.9:7900. If you use names, its
      # settings need admin.hosts.
      - targets: []
        labels:
          cluster: local
