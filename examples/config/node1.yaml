# Node 1 of three on this machine:  npm run cluster  starts them all.
node:
  id: 1
  role: "leader"   # this node campaigns first when the cluster begins; later any node can be elected
server:
  host: "127.0.0.1"
  port: 9000
replication:
  port: 9100
peers:
  - { host: "127.0.0.1", port: 9101 }
  - { host: "127.0.0.1", port: 9102 }
storage:
  data_dir: "./data/node1"
