# The settings of one node (docs/reference/settings.md). Only 'node' differs between the machines.
node: 1
cluster: 1=10.0.0.1:7100,2=10.0.0.2:7100,3=10.0.0.3:7100
data: /var/lib/millrace
http: 127.0.0.1:8080
resp: 127.0.0.1:6380
