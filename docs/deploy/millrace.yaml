# The settings of one node (docs/reference/settings.md). Only 'node' differs between the machines.
node: 1
cluster: 1=10.0.0.1:7100,2=10.0.0.2:7100,3=10.0.0.3:7100
data: /var/lib/millrace
# Prometheus reads the metrics here, from another machine.
http: 0.0.0.0:8080
resp: 127.0.0.1:6380
# From 'millrace secret new', the same on all machines. The unit gives the node a copy.
secret-file: /etc/millrace/secret
# From 'millrace token new'. Every caller needs a token.
tokens: /etc/millrace/tokens
# Callers talk to the node in the clear. If the network is not yours alone, replace this with 'tls-cert' and 'tls-key'
# (docs/operating/security.md, "Certificates").
insecure: true
